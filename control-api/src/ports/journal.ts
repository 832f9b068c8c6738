/** The journal holds each cluster's events in the order in which `Store.commit` appended them. */
import type { ClusterEvent } from '@skep/contract';

/** Number of events kept per cluster. Older events are deleted, so that an agent cannot fill the disk. */
export const JOURNAL_CAPACITY = 100_000;

export interface JournalHead {
  /** Sequence number of the newest event, or 0 if there are no events. */
  readonly sequence: number;
  /** Highest Lamport timestamp of the stored events, or 0 if there are no events. */
  readonly lamport: number;
}

export interface Journal {
  head(clusterUid: string): Promise<JournalHead>;
  /** Returns up to `limit` events after sequence number `after`, oldest first. The numbers have no gaps. */
  read(clusterUid: string, after: number, limit: number): Promise<readonly ClusterEvent[]>;
  /**
   * Calls `onAppended` after each commit by this process that adds events. To see events from other
   * processes, poll `read`. Returns a function that unsubscribes.
   */
  subscribe(clusterUid: string, onAppended: () => void): () => void;
  /** Permanently deletes a cluster's events. Idempotent. */
  forget(clusterUid: string): Promise<void>;
}
