/** Hides secrets in all answers to viewers and operators, so that no handler has to remember it. */
import { type EndpointName, endpoints, isTokenRole, StudyRefusal } from '@skep/contract';
import { METRICS_CONTENT_TYPE } from '@skep/contract/api/metrics-text';
import { type KnownSecrets, mapTexts } from '@skep/contract/cluster/known-secrets';
import { ProblemError } from '../decisions/problem-error.ts';
import { inChunks } from '../page/pages.ts';
import type { Call, Handlers } from './handler-types.ts';
import type { SecretCollector } from './secret-collector.ts';
import { hideUrlSecrets } from './url-secrets.ts';

type Handler = (call: Call) => Promise<unknown>;

/**
 * These answers quote no program and no URL. The first two must not wait for a store of secrets. The audit record repeats what an
 * operator has sent, so hiding a value there would confirm a guess.
 */
const withoutQuotes: readonly EndpointName[] = ['getMetrics', 'getSession', 'listAudit'];
/** Clients rely on states, ids and names. Those must stay, even if a group has the same name as its database's user. */
const namePattern = /^[\w.@:/-]*$/;
/** The parts of Prometheus's format that can change without breaking it: help texts and the values of labels. */
const metricsTexts = /(?<=^# HELP \S+ ).*|"(?:[^"\\\n]|\\.)*"/gm;

/** The folder of a run spells its variant without punctuation, and may cut it. */
const variantInFolder = /(?<=\bruns\/\d+-)[\w.-]{1,61}(?=-seed-)/g;

const hideInText = (known: KnownSecrets, text: string) => hideUrlSecrets(known.hide(text));

function hideInData<T>(known: KnownSecrets, data: T): T {
  return mapTexts(data, (text, isQuote) => {
    const isName = !isQuote && !text.includes('://') && namePattern.test(text);
    return isName ? text : hideInText(known, text);
  });
}

/** Each chunk of an event stream has whole events. */
function hideInEvents(collector: SecretCollector): TransformStream<Uint8Array, Uint8Array> {
  return new TransformStream({
    transform(chunk, controller) {
      collector.learnEnv();
      const text = new TextDecoder()
        .decode(chunk)
        .replace(/(?<=(?:^|\n)data: )[^\n]+/g, (json) =>
          JSON.stringify(hideInData(collector.known, JSON.parse(json))),
        );
      controller.enqueue(new TextEncoder().encode(text));
    },
  });
}

async function hideInResponse(collector: SecretCollector, response: Response): Promise<Response> {
  const { known } = collector;
  const type = response.headers.get('content-type');
  if (type === 'text/event-stream')
    return new Response(response.body!.pipeThrough(hideInEvents(collector)), response);
  const text = await response.text();
  // Alerts select by labels, such as the name of a database. Hiding every value of `env` would silence them.
  const hidden =
    type === METRICS_CONTENT_TYPE
      ? text.replace(metricsTexts, (part) => hideUrlSecrets(known.hide(part, 'passwords')))
      : hideInText(known, text).replace(variantInFolder, 'variant');
  return new Response(inChunks(new TextEncoder().encode(hidden)), response);
}

function hideInError(known: KnownSecrets, error: unknown): unknown {
  const refusal =
    error instanceof StudyRefusal ? error.problem : error instanceof ProblemError && error.refusal;
  // These errors repeat the request. Hiding a value there would confirm the caller's guess.
  if (!refusal || /not-found|bad-request/.test(refusal.code)) return error;
  return new ProblemError(hideInData(known, refusal), error instanceof ProblemError ? error : {});
}

export function hideSecrets(handlers: Handlers, collector: SecretCollector): Handlers {
  const { known } = collector;
  async function answerWithoutSecrets(handler: Handler, call: Call): Promise<unknown> {
    await collector.learnSecrets();
    const answer = await handler(call)
      .finally(() => collector.learnEnv())
      .catch((error) => Promise.reject(hideInError(known, error)));
    return answer instanceof Response ? hideInResponse(collector, answer) : hideInData(known, answer);
  }
  const guard = (handler: Handler) => (call: Call) => {
    if (!call.isAdmin) return answerWithoutSecrets(handler, call);
    // An admin's call may replace a spec, whose values remain in logs and events.
    collector.learnEnv();
    return handler(call);
  };
  const entries = Object.entries(handlers) as [EndpointName, Handler][];
  const isGuarded = (name: EndpointName) =>
    isTokenRole(endpoints[name].access) && !withoutQuotes.includes(name);
  const guarded = entries.map(([name, handler]) => [name, isGuarded(name) ? guard(handler) : handler]);
  return Object.fromEntries(guarded);
}
