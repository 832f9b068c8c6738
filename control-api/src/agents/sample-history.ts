/** Keeps the history of one cluster's byte counters in memory. */
import { compactSamples, type Report, type Sample, type TorrentHolding, thinSamples } from '@skep/contract';

/** About 10 MB. */
const KEPT_SAMPLES = 50_000;
const MIN_COMPACTION_GAP = 10_000;
/** A node that reports more often than this gets no extra samples, so it cannot push out the others' history. */
export const MIN_STEP_MS = 200;
const counterNames = ['haveBytes', 'downloadedBytes', 'uploadedBytes'] as const;

export class SampleHistory {
  #samples: Sample[] = [];
  #compactAt = MIN_COMPACTION_GAP;
  /** By slot: the last report that was compared with the one before it. */
  readonly #compared = new Map<string, { readonly atMs: number; readonly torrents: Report['torrents'] }>();

  /** Adds a sample for each torrent whose counters have changed, or that the node has dropped. */
  record({ machine: { slot }, state, torrents }: Report, nowMs: number): void {
    const previous = this.#compared.get(slot);
    // A new machine gets its torrents only after its first report.
    if (state === 'joined' || (previous !== undefined && nowMs - previous.atMs < MIN_STEP_MS)) return;
    this.#compared.set(slot, { atMs: nowMs, torrents });
    const add = ({ infoHash, haveBytes, downloadedBytes, uploadedBytes }: TorrentHolding, more = {}) => {
      // Distinct times let a caller continue after any sample.
      const atMs = Math.max(nowMs, (this.#samples.at(-1)?.atMs ?? 0) + 1 / 1_024);
      const sinceMs = previous?.atMs ?? nowMs;
      this.#samples.push({
        slot,
        infoHash,
        sinceMs,
        atMs,
        haveBytes,
        downloadedBytes,
        uploadedBytes,
        ...more,
      });
    };
    const known = new Map(previous?.torrents.map((torrent) => [torrent.infoHash, torrent]));
    for (const torrent of torrents) {
      const old = known.get(torrent.infoHash);
      known.delete(torrent.infoHash);
      if (counterNames.some((name) => old?.[name] !== torrent[name])) add(torrent);
    }
    for (const torrent of known.values()) add(torrent, { dropped: true });
    if (this.#samples.length < this.#compactAt) return;
    this.#samples = compactSamples(this.#samples, nowMs, KEPT_SAMPLES);
    this.#compactAt = Math.max(1.5 * this.#samples.length, this.#samples.length + MIN_COMPACTION_GAP);
  }

  /** Returns up to `limit` samples after the time `afterMs`, oldest first. */
  after(afterMs: number, limit: number, stepMs = 0): Sample[] {
    const first = this.#samples.findLastIndex(({ atMs }) => atMs <= afterMs) + 1;
    if (stepMs === 0) return this.#samples.slice(first, first + limit);
    return thinSamples(this.#samples.slice(first), () => stepMs).slice(0, limit);
  }
}
