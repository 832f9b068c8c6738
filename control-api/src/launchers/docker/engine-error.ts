/** Docker errors have their own file so that callers can handle them without loading the Docker client. */
import { LaunchError } from '../../ports/launcher.ts';

/** The Docker engine rejected a request or was unreachable. */
export class EngineError extends Error {
  override readonly name = 'EngineError';
  /** HTTP status, or undefined if there was no response. */
  readonly status: number | undefined;
  constructor(message: string, status: number | undefined, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}

/** Runs `action` and converts an `EngineError` to a `LaunchError` that can be retried. */
export async function asLaunch<T>(action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    throw new LaunchError('not-launched', error.message, { cause: error });
  }
}
