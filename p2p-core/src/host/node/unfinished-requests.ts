/**
 * Limits the requests whose body has not fully arrived. Each takes about 100 kB, however short its body is.
 * At a limit, the oldest request loses its connection, because a correct client sends its body at once.
 */
import type { IncomingMessage } from 'node:http';

/** The limit for one token in one lane. The lane's requests without a token count together. */
const MAX_PER_TOKEN = 64;
/** The limit for all lanes together. Without it, each invented token would get its own 64 requests. */
const MAX_TOTAL = 512;

interface Entry {
  readonly request: IncomingMessage;
  readonly lane: string;
}

export class UnfinishedRequests {
  /** Oldest first. */
  readonly #entries = new Set<Entry>();

  /**
   * Tracks a request with a body. `lane` names a known caller or an address. May close the connection of an older
   * request.
   */
  add(request: IncomingMessage, lane: string): void {
    for (const old of this.#entries)
      if (old.request.complete || old.request.socket.destroyed) this.#entries.delete(old);
    const entry = { request, lane };
    this.#entries.add(entry);
    request.once('close', () => this.#entries.delete(entry));
    if (this.#entries.size > MAX_PER_TOKEN) this.#surplus(entry)?.request.socket.destroy();
  }

  #surplus(newest: Entry): Entry | undefined {
    const byLane = Map.groupBy(this.#entries, ({ lane }) => lane);
    const token = newest.request.headers.authorization;
    const ofToken = byLane.get(newest.lane)!.filter(({ request }) => request.headers.authorization === token);
    if (ofToken.length > MAX_PER_TOKEN) return ofToken[0];
    if (this.#entries.size <= MAX_TOTAL) return undefined;
    return [...byLane.values()].reduce((most, each) => (each.length > most.length ? each : most))[0];
  }
}
