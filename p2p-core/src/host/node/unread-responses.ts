/**
 * Tracks HTTP responses that clients do not read. Each one uses a connection and memory. The server drops
 * them after a timeout, or earlier if it runs out of either resource.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

const CHECK_INTERVAL_MS = 1_000;
/** A response is dropped after this many consecutive checks without progress. */
const MAX_STALLED_CHECKS = 30;
/** Memory limit for all unread responses together. */
const MAX_UNREAD_BYTES = 128 * 2 ** 20;
/** Limit for the unknown callers of one address. A response takes about three times its size in memory. */
const MAX_STRANGER_BYTES = 16 * 2 ** 20;
/** One response counts as at most this many bytes, so that a browser can download several large pieces. */
const MAX_COUNTED_BYTES = 2 ** 20;

interface Entry {
  readonly response: ServerResponse;
  readonly socket: Socket;
  /** The address of an unknown caller. */
  readonly stranger: string | undefined;
  writtenBytes: number;
  unreadBytes: number;
  /** Number of consecutive checks with unread bytes and no progress. */
  stalledChecks: number;
}

export class UnreadResponses {
  readonly #entries = new Map<ServerResponse, Entry>();
  #timer: NodeJS.Timeout | undefined;

  add(response: ServerResponse, socket: Socket, stranger?: string): void {
    const progress = { writtenBytes: 0, unreadBytes: 0, stalledChecks: 0 };
    this.#entries.set(response, { response, socket, stranger, ...progress });
    this.#timer ??= setInterval(() => this.#check(), CHECK_INTERVAL_MS).unref();
  }

  remove(response: ServerResponse): void {
    this.#entries.delete(response);
    if (this.#entries.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /**
   * Closes the oldest other connections of a stranger's address while it is over its limit. Unlike the regular
   * check, this acts at once, and a client cannot avoid it by reading slowly.
   */
  limitStranger(response: ServerResponse): void {
    const own = this.#entries.get(response);
    if (own?.stranger === undefined) return;
    const unread = [...this.#entries.values()].filter(
      ({ stranger, response }) => stranger === own.stranger && response.writableLength > 0,
    );
    const bytesOf = (entry: Entry) => Math.min(entry.response.writableLength, MAX_COUNTED_BYTES);
    let bytes = unread.reduce((sum, entry) => sum + bytesOf(entry), 0);
    for (const entry of unread) {
      if (bytes <= MAX_STRANGER_BYTES) break;
      if (entry.socket === own.socket) continue;
      bytes -= bytesOf(entry);
      this.#evict(entry);
    }
  }

  /** Closes one stalled connection. Returns false if there is none. */
  evictOne(): boolean {
    for (const entry of this.#entries.values()) {
      if (entry.stalledChecks === 0) continue;
      this.#evict(entry);
      return true;
    }
    return false;
  }

  #check(): void {
    let unreadBytes = 0;
    const stuck: Entry[] = [];
    for (const entry of this.#entries.values()) {
      const { response, socket } = entry;
      const now = { writtenBytes: socket.bytesWritten, unreadBytes: response.writableLength };
      const isRead = now.writtenBytes !== entry.writtenBytes || now.unreadBytes !== entry.unreadBytes;
      Object.assign(entry, now);
      entry.stalledChecks = isRead || now.unreadBytes === 0 ? 0 : entry.stalledChecks + 1;
      unreadBytes += now.unreadBytes;
      if (entry.stalledChecks > MAX_STALLED_CHECKS || socket.destroyed) this.#evict(entry);
      else if (entry.stalledChecks > 0) stuck.push(entry);
    }
    stuck.sort((one, other) => other.unreadBytes - one.unreadBytes);
    for (const entry of stuck) {
      if (unreadBytes <= MAX_UNREAD_BYTES) break;
      unreadBytes -= entry.unreadBytes;
      this.#evict(entry);
    }
  }

  #evict({ response, socket }: Entry): void {
    socket.destroy();
    this.remove(response);
  }
}
