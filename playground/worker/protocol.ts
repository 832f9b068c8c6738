/** The messages between the page and its worker. Each order gets one or more answers with its id. */
import type { ApiCall, Change, PlaygroundSetup } from '@skep/sim';

export type Order =
  | {
      readonly kind: 'open';
      readonly setup: PlaygroundSetup;
      readonly seed: string;
      readonly changes: readonly Change[];
      /** The page's address. SQLite is beside it. */
      readonly pageUrl: string;
    }
  | { readonly kind: 'advance'; readonly toMs: number }
  | { readonly kind: 'read'; readonly path: string }
  | { readonly kind: 'change'; readonly call: ApiCall }
  /** Ends the `read` with the same id. */
  | { readonly kind: 'cancel' };

/** The answer to `open` and `advance`. */
export interface Clock {
  readonly nowMs: number;
  readonly startWallTimeMs: number;
  readonly traceHash: string;
}

/** A call is answered with a status, any number of parts of the body, and an end. */
export type Answer =
  | { readonly kind: 'clock'; readonly clock: Clock }
  | { readonly kind: 'status'; readonly status: number }
  | { readonly kind: 'part'; readonly bytes: Uint8Array }
  | { readonly kind: 'end' }
  | { readonly kind: 'failure'; readonly message: string };

/** A message of the worker: an answer with the id of its order, or the start or the end of a strategy's call. */
export type Report = readonly [id: number, Answer] | 'strategy-called' | 'strategy-returned';
