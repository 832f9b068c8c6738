import { HostError } from '@skep/host';

/** The HTTP status of each error. */
export const errorStatus = {
  'bad-message': 400,
  private: 403,
  'too-large': 413,
  'bad-query': 422,
  'over-quota': 429,
  unavailable: 503,
  full: 507,
} as const;

export type IndexErrorCode = keyof typeof errorStatus;

/** A refused or failed index operation. Callers branch on `code`; `message` is for the user. */
export class IndexError extends Error {
  readonly code: IndexErrorCode;
  constructor(code: IndexErrorCode, message: string) {
    super(message);
    this.name = 'IndexError';
    this.code = code;
  }
}

/** Accepts failures of the network, the disk and other nodes. Rethrows anything else, because it is a bug. */
export function rethrowBugs(error: unknown): asserts error is IndexError | HostError {
  if (!(error instanceof IndexError || error instanceof HostError)) throw error;
}
