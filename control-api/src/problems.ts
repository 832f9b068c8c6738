/** Turns refusals into RFC 9457 problem documents. Each code has a fixed status and title. */
import type { MachineId, Problem, ProblemCode } from '@skep/contract';
import type { Refusal } from './decisions/decision.ts';

const titles: Record<ProblemCode, readonly [status: number, title: string]> = {
  'bad-request': [400, 'The request is malformed'],
  'bad-metainfo': [400, 'The torrent file is invalid'],
  unauthorized: [401, 'A token is needed'],
  forbidden: [403, 'The token does not allow this'],
  'join-refused': [403, 'The join was refused'],
  'not-found': [404, 'Not found'],
  'node-not-found': [404, 'No such node'],
  'method-not-allowed': [405, 'Method not allowed'],
  'cluster-exists': [409, 'The cluster exists'],
  'cluster-deleting': [409, 'The cluster is being deleted'],
  'fault-not-possible': [409, 'This fault is not possible here'],
  'torrent-exists': [409, 'The torrent exists'],
  'no-index': [409, 'The cluster has no index'],
  'files-not-possible': [409, 'This file operation is not possible here'],
  'clusters-not-possible': [409, 'Clusters are not possible here'],
  'runs-not-possible': [409, 'Runs are not possible here'],
  'study-exists': [409, 'The study exists'],
  'no-results': [409, 'There are no results'],
  'old-term': [409, 'The term is outdated'],
  'wrong-generation': [409, 'Another generation has the slot'],
  'not-healed': [409, 'This node cannot be redeployed'],
  'still-reporting': [409, 'This node is still reporting'],
  held: [409, 'An operator holds this slot'],
  'ring-changing': [409, 'The ring cannot change now'],
  'ring-size': [409, 'The ring cannot have this size'],
  'test-conflict': [409, 'The test conflicts with other tests'],
  'generation-over': [410, 'The machine has been replaced'],
  'too-large': [413, 'The request is too large'],
  'too-many-requests': [429, 'Too many requests'],
  'budget-exhausted': [429, 'Too many redeployments'],
  internal: [500, 'Internal error'],
  'store-unavailable': [503, 'The store is unavailable'],
  'node-silent': [504, 'The node did not answer'],
  'index-unavailable': [503, 'The index is unavailable'],
  'no-free-address': [503, 'No free address'],
};

/** A refusal as an exception. The routes turn it into a problem document. */
export class ProblemError extends Error {
  override readonly name = 'ProblemError';
  readonly refusal: Refusal & Pick<Problem, 'issues'>;
  /** Additional response headers. */
  readonly headers: Readonly<Record<string, string>>;
  constructor(
    refusal: Refusal & Pick<Problem, 'issues'>,
    { headers = {}, ...options }: ErrorOptions & { readonly headers?: Readonly<Record<string, string>> } = {},
  ) {
    super(refusal.detail, options);
    this.refusal = refusal;
    this.headers = headers;
  }
}

/** The error for a machine that exceeds its rate limit. `seconds` sets the Retry-After header. */
export function tooMany({ slot }: MachineId, seconds = 1): ProblemError {
  const waitSeconds = Math.ceil(seconds);
  const detail = `${slot} has sent too many requests. Wait ${waitSeconds} s.`;
  const headers = { 'retry-after': String(waitSeconds) };
  return new ProblemError({ code: 'too-many-requests', detail }, { headers });
}

export function problemResponse(
  refusal: Refusal & Pick<Problem, 'issues'>,
  headers: Readonly<Record<string, string>> = {},
): Response {
  const [status, title] = titles[refusal.code];
  const problem: Problem = { type: `urn:skep:problem:${refusal.code}`, title, status, ...refusal };
  return new Response(JSON.stringify(problem), {
    status,
    headers: {
      'content-type': 'application/problem+json',
      ...(refusal.code === 'unauthorized' ? { 'www-authenticate': 'Bearer' } : {}),
      ...headers,
    },
  });
}
