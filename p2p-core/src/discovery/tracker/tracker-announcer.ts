import type { Timer } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import type { AnnounceLimit } from './announce-limit.ts';
import { type Announce, AnnounceSchedule } from './announce-schedule.ts';
import { type AnnounceResponse, TrackerError } from './messages.ts';
import { redactUrl } from './redaction.ts';
import { announce, isSupportedTracker, type TrackerHost } from './trackers.ts';

/** The progress of a torrent that an announce reports (BEP 3). */
export interface TransferCounts {
  readonly uploadedBytes: number;
  readonly downloadedBytes: number;
  readonly leftBytes: number;
}

/** The torrent and the peer that a `TrackerAnnouncer` announces, and its callbacks. */
export interface TrackerAnnouncerOptions {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  /** TCP port that our peer listens on. */
  readonly port: number;
  /** Tiers of tracker URLs (BEP 12). Unsupported URLs are skipped. */
  readonly trackers: readonly (readonly string[])[];
  /** Called for each announce. */
  readonly counts: () => TransferCounts;
  /** Receives the peers from a tracker, which may include our own. */
  readonly onPeers: (peers: AnnounceResponse['peers'], trackerUrl: string) => void;
  /** The outcome of each announce, for logs and status. */
  readonly onOutcome?: (trackerUrl: string, outcome: AnnounceResponse | TrackerError) => void;
  /** See `CallOptions`. */
  readonly localHost?: string | undefined;
  /** Shared by the torrents of a node. @default no limit */
  readonly limit?: AnnounceLimit | undefined;
}

const PEERS_WANTED = 80;
const TIMEOUT_MS = 45_000;
/** Short, so that an unresponsive tracker does not delay shutdown. */
const STOP_TIMEOUT_MS = 3000;

/**
 * Announces one torrent to its trackers when AnnounceSchedule requires it, and reports the returned peers.
 */
export class TrackerAnnouncer {
  readonly #host: TrackerHost;
  readonly #options: TrackerAnnouncerOptions;
  readonly #schedule: AnnounceSchedule;
  readonly #key: string;
  readonly #trackerIds = new Map<string, Uint8Array>();
  readonly #abort = new AbortController();
  #timer: Timer | undefined;
  /** The announce that waits for the limit. */
  #queued: Announce | undefined;
  #stopped: Promise<void> | undefined;

  /** Schedules the `started` announce immediately. */
  constructor(host: TrackerHost, options: TrackerAnnouncerOptions) {
    this.#host = host;
    this.#options = options;
    this.#key = toHex(host.random.bytes(4));
    const tiers = options.trackers
      .map((tier) => tier.filter(isSupportedTracker))
      .filter((tier) => tier.length > 0);
    this.#schedule = new AnnounceSchedule(host, tiers, host.clock.now());
    this.#arm();
  }

  /** Notifies the trackers that the download has finished. */
  completed(): void {
    this.#schedule.completed(this.#host.clock.now());
    this.#arm();
  }

  /** Aborts any pending announce and sends `stopped`. Waits for responses or timeouts. Never rejects. */
  stop(): Promise<void> {
    this.#stopped ??= this.#leave();
    return this.#stopped;
  }

  #arm(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#stopped !== undefined) return;
    const { dueAt } = this.#schedule;
    if (dueAt === Number.POSITIVE_INFINITY) return;
    const delayMs = Math.max(0, dueAt - this.#host.clock.now());
    this.#timer = this.#host.clock.setTimer(delayMs, () => {
      const due = this.#schedule.next(this.#host.clock.now());
      if (due === undefined) this.#arm();
      else void this.#run(due);
    });
  }

  async #run(due: Announce): Promise<void> {
    const { signal } = this.#abort;
    const send = () => {
      this.#queued = undefined;
      return this.#announce(due, TIMEOUT_MS, signal);
    };
    this.#queued = due;
    const outcome = await (this.#options.limit?.run(this.#queueOf(due), () => !signal.aborted, send) ??
      send());
    if (outcome === undefined || this.#stopped !== undefined) return;
    const now = this.#host.clock.now();
    if (outcome instanceof TrackerError) this.#schedule.failed(due, now);
    else this.#schedule.succeeded(due, now, outcome);
    this.#arm();
    this.#options.onOutcome?.(due.url, outcome);
    if (!(outcome instanceof TrackerError) && outcome.peers.length > 0) {
      this.#options.onPeers(outcome.peers, due.url);
    }
  }

  async #leave(): Promise<void> {
    this.#timer?.cancel();
    this.#abort.abort();
    const now = this.#host.clock.now();
    // A tracker that has heard nothing from us needs no `stopped`.
    if (this.#queued !== undefined) this.#schedule.failed(this.#queued, now);
    this.#schedule.stop();
    const finalAnnounces = new Map<string, Announce[]>();
    for (let due = this.#schedule.next(now); due !== undefined; due = this.#schedule.next(now)) {
      finalAnnounces.set(due.url, [...(finalAnnounces.get(due.url) ?? []), due]);
      this.#schedule.succeeded(due, now);
    }
    await Promise.all([...finalAnnounces.values()].map((announces) => this.#sendFinalAnnounces(announces)));
  }

  /** Sends in order and stops when the tracker does not answer, because the next announce would probably fail too. */
  async #sendFinalAnnounces(announces: readonly Announce[]): Promise<void> {
    for (const due of announces) {
      const send = async () => {
        const outcome = await this.#announce(due, STOP_TIMEOUT_MS);
        return !(outcome instanceof TrackerError) || outcome.code === 'refused';
      };
      if (!(await (this.#options.limit?.runFinal(this.#queueOf(due), STOP_TIMEOUT_MS, send) ?? send())))
        return;
    }
  }

  /** Idle seeds have a queue of their own, so that thousands of them do not delay a download. */
  #queueOf({ url }: Announce): string {
    return `${redactUrl(url)} ${Object.values(this.#options.counts()).every((bytes) => bytes === 0)}`;
  }

  async #announce(
    due: Announce,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<AnnounceResponse | TrackerError> {
    const { infoHash, peerId, port, counts, localHost } = this.#options;
    const request = {
      ...counts(),
      infoHash,
      peerId,
      port,
      event: due.event,
      peersWanted: due.event === 'stopped' ? 0 : PEERS_WANTED,
      key: this.#key,
      trackerId: this.#trackerIds.get(due.url),
    };
    try {
      const response = await announce(this.#host, due.url, request, { timeoutMs, signal, localHost });
      if (response.trackerId !== undefined) this.#trackerIds.set(due.url, response.trackerId);
      return response;
    } catch (error) {
      if (error instanceof TrackerError) return error;
      return new TrackerError('unreachable', 'The announce failed.', { cause: error });
    }
  }
}
