/** Turns refusals into RFC 9457 problem documents. */
import type { Problem } from '@skep/contract';
import { problemType } from '@skep/contract/api/problem-types';
import type { Refusal } from '../decisions/decision.ts';

export function problemResponse(
  refusal: Refusal & Pick<Problem, 'issues'>,
  headers: Readonly<Record<string, string>> = {},
): Response {
  const problem: Problem = { ...problemType(refusal.code), ...refusal };
  return new Response(JSON.stringify(problem), {
    status: problem.status,
    headers: {
      'content-type': 'application/problem+json',
      ...(refusal.code === 'unauthorized' ? { 'www-authenticate': 'Bearer' } : {}),
      ...headers,
    },
  });
}
