/** Lets the requests of people through. It checks the role, writes the audit record, and ends a request together with its token. */
import { type Endpoint, type EndpointName, endpoints, hasRole, type TokenRole } from '@skep/contract';
import type { Compute } from '@skep/host';
import type { Audit } from '../access/audit.ts';
import { describeCall } from '../access/audit-entries.ts';
import { hashText } from '../access/credentials.ts';
import { responseUntilAborted, untilAborted } from '../access/revocable.ts';
import type { SignIns } from '../access/sign-ins.ts';
import type { Grant, Tokens } from '../access/tokens.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { CallRequest } from './handler-types.ts';
import { refusalOf } from './problems.ts';
import type { ParsedRequest } from './requests.ts';

export interface AccessComponents {
  readonly tokens: Tokens;
  readonly signIns: SignIns;
  readonly audit: Audit;
}

export interface GuardedRequest {
  readonly name: EndpointName;
  readonly token: string | undefined;
  readonly params: Readonly<Record<string, string>>;
  readonly request: CallRequest;
  parse(): ParsedRequest | Promise<ParsedRequest>;
  act(call: ParsedRequest & { caller: Grant; request: CallRequest }): Promise<unknown>;
}

export const noToken = () =>
  new ProblemError({
    code: 'unauthorized',
    detail: 'This needs a token. Send it as `authorization: Bearer …`, or give the command --token-file.',
  });

/** Returns a function that resolves with the answer of `act`. The endpoint's access must be a role. */
export function createGuard({ compute, tokens, signIns, audit }: AccessComponents & { compute: Compute }) {
  async function admit({ name, token, params, request, parse }: GuardedRequest) {
    const endpoint: Endpoint = endpoints[name];
    const hash = hashText(compute, token ?? '');
    const caller = tokens.grantOf(hash) ?? signIns.grantOf(hash);
    let parsed: ParsedRequest | undefined;
    try {
      if (caller === undefined) throw token === undefined ? noToken() : tokens.refusalOf(hash).error;
      caller.ended.throwIfAborted();
      requireRole(caller, endpoint.access as TokenRole, 'this');
      parsed = await parse();
      // The token may have been revoked while the body arrived.
      caller.ended.throwIfAborted();
      const { adminSwitch } = endpoint;
      if (adminSwitch && isSet(parsed, adminSwitch)) requireRole(caller, 'admin', adminSwitch);
      return { caller, parsed };
    } catch (error) {
      const { code } = refusalOf(error as Error);
      const unchecked = { query: Object.fromEntries(new URL(request.url).searchParams) };
      const by = caller?.name ?? tokens.refusalOf(hash).name;
      if (code === 'unauthorized' || code === 'forbidden' || isAudited(endpoint, caller))
        await audit.addRefusal({ ...describeCall(name, params, parsed ?? unchecked), by, refusal: code });
      throw error;
    }
  }

  return async (guarded: GuardedRequest): Promise<unknown> => {
    const { name, params, request, act } = guarded;
    const endpoint: Endpoint = endpoints[name];
    const { caller, parsed } = await admit(guarded);
    const markRefused =
      isAudited(endpoint, caller) && !isSet(parsed, 'dryRun')
        ? await audit.add({ ...describeCall(name, params, parsed), by: caller.name })
        : undefined;
    try {
      caller.ended.throwIfAborted();
      const answer = await act({ ...parsed, caller, request: revocable(request, caller.ended) });
      // A long poll must not outlast its token. A change has happened, so its caller still gets the answer.
      if (endpoint.method === 'GET' && !(answer instanceof Response)) caller.ended.throwIfAborted();
      return answer instanceof Response ? responseUntilAborted(answer, caller.ended) : answer;
    } catch (error) {
      await markRefused?.(refusalOf(error as Error).code);
      throw error;
    }
  };
}

const isAudited = (endpoint: Endpoint, caller: Grant | undefined) =>
  (endpoint.isAudited ?? endpoint.method !== 'GET') && caller?.isAudited;

const isSet = ({ query, body }: ParsedRequest, field: string) =>
  [query, body].some((part) => String(Object(part)[field]) === 'true');

function requireRole({ name, role }: Grant, needed: TokenRole, what: string): void {
  if (hasRole(role, needed)) return;
  const own = role === 'viewer' ? 'is read-only' : `has the role ${role}`;
  const detail = `The token ${name} ${own}, but ${what} needs the role ${needed}. Ask an admin.`;
  throw new ProblemError({ code: 'forbidden', detail });
}

/** Few handlers use the signal or the body, so these are made on demand. */
function revocable(request: CallRequest, ended: AbortSignal): CallRequest {
  let body: CallRequest['body'] | undefined;
  return {
    url: request.url,
    headers: request.headers,
    get signal() {
      return AbortSignal.any([request.signal, ended]);
    },
    get body() {
      body ??= request.body && untilAborted(request.body, ended);
      return body;
    },
  };
}
