/** Refusals that code can throw. */
import type { MachineId, Problem } from '@skep/contract';
import type { Refusal } from './decision.ts';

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
