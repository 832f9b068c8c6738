/** Promises that wait for a torrent to reach some status. */
import { TorrentError, type TorrentState, type TorrentStatus } from './status.ts';

export type Condition = TorrentState | ((status: TorrentStatus) => boolean);

interface Waiter {
  readonly condition: Condition;
  readonly resolve: (status: TorrentStatus) => void;
  readonly reject: (error: TorrentError) => void;
}

export class Waiters {
  readonly #status: () => TorrentStatus;
  readonly #waiting = new Set<Waiter>();

  constructor(status: () => TorrentStatus) {
    this.#status = status;
  }

  add(condition: Condition): Promise<TorrentStatus> {
    return new Promise((resolve, reject) => {
      this.#waiting.add({ condition, resolve, reject });
      this.notify();
    });
  }

  /** Like `notify`, but builds no status if all waiters only wait for a state. */
  notifyOfPiece(): void {
    if ([...this.#waiting].some(({ condition }) => typeof condition === 'function')) this.notify();
  }

  /** Resolves the waiters whose condition holds. Rejects the rest if the torrent has failed or stopped. */
  notify(): void {
    if (this.#waiting.size === 0) return;
    const status = this.#status();
    const hasStopped = status.state === 'error' || status.state === 'stopped';
    for (const waiter of this.#waiting) {
      const { condition } = waiter;
      if (typeof condition === 'function' ? condition(status) : condition === status.state)
        waiter.resolve({ ...status });
      else if (hasStopped) {
        const { code, message } = status.error ?? { code: 'stopped', message: 'The torrent was stopped.' };
        waiter.reject(new TorrentError(code, message));
      } else continue;
      this.#waiting.delete(waiter);
    }
  }
}
