/** Hides secrets in all answers to people, so that no handler has to remember it. */
import { type EndpointName, endpoints, isTokenRole, Report, rulesOf, StudyRefusal } from '@skep/contract';
import { VERBATIM_HEADER } from '@skep/contract/api/client';
import { METRICS_CONTENT_TYPE } from '@skep/contract/api/metrics-text';
import { type KnownSecrets, mapTexts } from '@skep/contract/cluster/known-secrets';
import type * as z from 'zod';
import { type ClusterState, currentMachine } from '../decisions/state/decision.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { inChunks } from '../page/pages.ts';
import type { Call, Handlers } from './handler-types.ts';
import { mayQuoteUnknownSecrets, type SecretCollector } from './secret-collector.ts';
import { hideUrlSecrets } from './url-secrets.ts';

type Handler = (call: Call) => Promise<unknown>;

/**
 * These answers quote no program and no URL. The first two must not wait for a store of secrets. The audit record repeats what an
 * operator has sent, so hiding a value there would confirm a guess. The last one is the list itself.
 */
const withoutQuotes: readonly EndpointName[] = ['getMetrics', 'getSession', 'listAudit', 'listKnownSecrets'];
/** Clients rely on states, ids and names. Those must stay, even if a group has the same name as its database's user. */
const namePattern = /^[\w.@:/-]*$/;
/** The parts of Prometheus's format that can change without breaking it: help texts and the values of labels. */
const metricsTexts = /(?<=^# HELP \S+ ).*|"(?:[^"\\\n]|\\.)*"/gm;

/** The folder of a run spells its variant without punctuation, and may cut it. */
const variantInFolder = /(?<=\bruns\/\d+-)[\w.-]{1,61}(?=-seed-)/g;

const hideInText = (known: KnownSecrets, text: string) => hideUrlSecrets(known.hide(text));

/** How to hide secrets from one role. */
interface Mask {
  data<T>(data: T, schema?: z.ZodType): T;
  /** For an answer that is neither JSON nor an event stream. */
  file(response: Response, endpoint: EndpointName): Promise<Response>;
}

const viewerMask = (known: KnownSecrets): Mask => ({
  data(data, schema) {
    const hide = (text: string, isQuote: boolean) => {
      const isName = !isQuote && !text.includes('://') && namePattern.test(text);
      return isName ? text : hideInText(known, text);
    };
    return mapTexts(data, hide, { schema });
  },
  async file(response) {
    const text = await response.text();
    // Alerts select by labels, such as the name of a database. Hiding every value of `env` would silence them.
    const hidden =
      response.headers.get('content-type') === METRICS_CONTENT_TYPE
        ? text.replace(metricsTexts, (part) => hideUrlSecrets(known.hide(part, 'passwords')))
        : hideInText(known, text).replace(variantInFolder, 'variant');
    return new Response(inChunks(new TextEncoder().encode(hidden)), response);
  },
});

/**
 * An admin may read everything, but the failure of a program often goes into the log of a CI job. Specs, metrics and tags
 * stay complete, because clients compute with them. So do files, copies and `skep exec`, whose content the admin has asked for.
 */
const adminMask = (known: KnownSecrets): Mask => ({
  data: (data, schema) =>
    known.hideIn(data, { scope: 'passwords', except: ['spec', 'metrics', 'tags'], schema }),
  async file(response, endpoint) {
    if (endpoint !== 'nodeLogs') return response;
    return new Response(known.hide(await response.text(), 'passwords'), response);
  },
});

/**
 * Keeps passwords out of the events and the rows of a lasting cluster. A later control API could not hide them, because it
 * does not know the earlier values of a secret. A run must judge the exact text, so its reports stay as they are.
 */
export async function hideInReport(
  collector: SecretCollector,
  state: ClusterState,
  report: Report,
  startedMs: number,
): Promise<Report> {
  const { about, slots } = state;
  const slot = slots.get(report.machine.slot);
  if (!rulesOf(about).raisesAlarms || about.runKey !== undefined || slot?.role !== 'program') return report;
  const except = ['metrics', 'tags', 'value', 'ending'];
  if (mayQuoteUnknownSecrets(state, slot, currentMachine(state, slot), startedMs)) {
    const note = `This text may have a secret that has been replaced. An admin can read \`skep logs ${slot.slot}\`.`;
    return mapTexts(report, (text, isQuote) => (isQuote ? note : text), {
      except: [...except, 'scripts'],
      schema: Report,
    });
  }
  if (report.events.length > 0) {
    collector.learnEnv();
    await collector.learnSecrets();
  }
  return collector.known.hideIn(report, { scope: 'passwords', except, schema: Report });
}

/** Each chunk of an event stream has whole events. */
function hideInEvents(collector: SecretCollector, mask: Mask, response: Response): Response {
  const hiding = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      collector.learnEnv();
      const text = new TextDecoder()
        .decode(chunk)
        .replace(/(?<=(?:^|\n)data: )[^\n]+/g, (json) => JSON.stringify(mask.data(JSON.parse(json))));
      controller.enqueue(new TextEncoder().encode(text));
    },
  });
  return new Response(response.body!.pipeThrough(hiding), response);
}

function hideInError(mask: Mask, error: unknown): unknown {
  const refusal =
    error instanceof StudyRefusal ? error.problem : error instanceof ProblemError && error.refusal;
  // These errors repeat the request. Hiding a value there would confirm the caller's guess.
  if (!refusal || /not-found|bad-request/.test(refusal.code)) return error;
  return new ProblemError(mask.data(refusal), error instanceof ProblemError ? error : {});
}

export function hideSecrets(handlers: Handlers, collector: SecretCollector): Handlers {
  const masks = { admin: adminMask(collector.known), viewer: viewerMask(collector.known) };
  const guard = (name: EndpointName, handler: Handler) => async (call: Call) => {
    // The call may replace a spec, whose values remain in logs and events.
    collector.learnEnv();
    if (call.isAdmin && call.request.headers.has(VERBATIM_HEADER)) return handler(call);
    const mask = call.isAdmin ? masks.admin : masks.viewer;
    await collector.learnSecrets();
    const answer = await handler(call)
      .finally(() => collector.learnEnv())
      .catch((error) => Promise.reject(hideInError(mask, error)));
    const { response } = endpoints[name];
    if (response === 'text/event-stream') return hideInEvents(collector, mask, answer as Response);
    if (answer instanceof Response) return mask.file(answer, name);
    return typeof response === 'string' ? answer : mask.data(answer, response);
  };
  const entries = Object.entries(handlers) as [EndpointName, Handler][];
  const isGuarded = (name: EndpointName) =>
    isTokenRole(endpoints[name].access) && !withoutQuotes.includes(name);
  const guarded = entries.map(([name, handler]) => [name, isGuarded(name) ? guard(name, handler) : handler]);
  return Object.fromEntries(guarded);
}
