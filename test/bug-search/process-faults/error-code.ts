import { ApiError } from '@skep/contract';

/** Returns the error code of a rejected request, or undefined if the request succeeded. */
export async function errorCodeOf(request: Promise<unknown>): Promise<string | undefined> {
  try {
    await request;
    return undefined;
  } catch (error) {
    if (error instanceof ApiError) return error.problem?.code;
    throw error;
  }
}
