/** Helpers shared by the Lambda handlers. */
import * as z from 'zod';

/** The part of Lambda's context that we use. */
export interface LambdaContext {
  getRemainingTimeInMillis(): number;
}

/** Creates a value on the first request and reuses it while the function stays warm. */
export function once<T>(make: () => T): () => T {
  let made: { readonly value: T } | undefined;
  return () => {
    made ??= { value: make() };
    return made.value;
  };
}

/** Time reserved for sending the response. */
const RESPONSE_RESERVE_MS = 10_000;

/** Shortens `waitMs` so that the function responds before Lambda's timeout. */
export function waitWithin(context: LambdaContext, waitMs: number): number {
  return Math.max(0, Math.min(waitMs, context.getRemainingTimeInMillis() - RESPONSE_RESERVE_MS));
}

/** Validates a request. The error omits the request's values, which may be secret. */
export function readRequest<T extends z.ZodType>(schema: T, event: unknown): z.infer<T> {
  const read = schema.safeParse(event);
  if (read.success) return read.data;
  throw new Error(`invalid request: ${z.prettifyError(read.error).replaceAll('\n', ' ')}`);
}
