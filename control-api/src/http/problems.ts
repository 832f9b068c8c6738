/** Turns refusals into RFC 9457 problem documents. */
import { DataLossRefused, type Problem, StudyRefusal, UnreadableData } from '@skep/contract';
import { problemType } from '@skep/contract/api/problem-types';
import type { Refusal } from '../decisions/state/decision.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { StoreError } from '../ports/store.ts';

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

/** The problem that an error of a handler stands for. */
export function refusalOf(error: Error): Refusal {
  if (error instanceof ProblemError) return error.refusal;
  if (error instanceof DataLossRefused) return { code: 'disk-protected', detail: error.message };
  if (error instanceof StudyRefusal) return error.problem;
  if (error instanceof UnreadableData) return { code: 'internal', detail: error.message };
  if (error instanceof StoreError)
    return {
      code: 'store-unavailable',
      detail: `The store failed (${error.message}). Check it, then try again.`,
    };
  return {
    code: 'internal',
    detail: 'The control API failed unexpectedly. Please report this with its log.',
  };
}
