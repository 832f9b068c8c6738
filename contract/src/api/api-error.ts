/** ApiError has its own module so that error-handling code can import it without loading schemas. */
import type { Problem } from './problem.ts';

/** The control API returned a problem document or an unexpected response. */
export class ApiError extends Error {
  readonly status: number;
  readonly problem: Problem | undefined;
  constructor(status: number, message: string, problem?: Problem) {
    super(message);
    this.name = 'ApiError';
    this.status = status;
    this.problem = problem;
  }
}
