/** Tracks the downloads of one file from the control API's node views. Does no I/O. */

import { type ContentPlan, type DownloadSummary, isTorrentPeer, type NodeView } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { ExperimentContent } from '../cluster/content.ts';

interface Leech {
  readonly slot: string;
  /** The slot's generation when it was first observed as a leech. */
  readonly generation: number;
  /** When the content was added, or when the slot appeared if that was later. */
  readonly sinceMs: number;
  /** The first complete download. */
  finished: { readonly generation: number; readonly tookMs: number } | undefined;
  /** Whether the latest report shows a verified copy. A leech can lose its copy with its disk. */
  hasCopy: boolean;
  isCorrupt: boolean;
  /** Share of the file in the leech's latest report, from 0 to 1. */
  progress: number;
  /** The last generation that the scenario removed for good, or 0. A restart can bring the slot back. */
  removedGeneration: number;
}

export interface DownloadStart {
  readonly plan: ContentPlan;
  readonly content: ExperimentContent;
  readonly seeders: readonly string[];
  /** `all`: every peer that is not a seeder, including peers added later. */
  readonly leeches: 'all' | readonly string[];
  readonly addedAtMs: number;
  /** The theoretical minimum distribution time. Undefined if the rates are unlimited. */
  readonly boundMs: number | undefined;
}

export class DownloadTracker {
  readonly start: DownloadStart;
  readonly #leeches = new Map<string, Leech>();
  /** When a leech last reported more progress than before. */
  progressedAtMs: number;

  constructor(start: DownloadStart) {
    this.start = start;
    this.progressedAtMs = start.addedAtMs;
  }

  /** The first call must have the time `addedAtMs`. */
  update(nodes: readonly NodeView[], nowMs: number): void {
    for (const node of nodes) {
      if (!this.#isLeech(node)) continue;
      let leech = this.#leeches.get(node.slot);
      if (leech === undefined) {
        leech = {
          slot: node.slot,
          generation: node.generation,
          sinceMs: nowMs,
          progress: 0,
          removedGeneration: 0,
          finished: undefined,
          hasCopy: false,
          isCorrupt: false,
        };
        this.#leeches.set(node.slot, leech);
      }
      this.#observeOne(leech, node, nowMs);
    }
  }

  /** Records that a leech left, or died without a replacement. Its unfinished download no longer counts. */
  remove(slot: string, generation: number): void {
    const leech = this.#leeches.get(slot);
    if (leech !== undefined) leech.removedGeneration = generation;
  }

  /** The downloads that count: all except those that the scenario cut short. */
  get leeches(): readonly Readonly<Leech>[] {
    return [...this.#leeches.values()].filter((leech) => !isAbandoned(leech));
  }

  leech(slot: string): Readonly<Leech> | undefined {
    return this.#leeches.get(slot);
  }

  get isComplete(): boolean {
    return this.leeches.length > 0 && this.leeches.every(({ finished }) => finished !== undefined);
  }

  summary(): DownloadSummary {
    const { plan, content, addedAtMs } = this.start;
    const abandoned = [...this.#leeches.values()].filter(isAbandoned);
    // The bound assumes that all of the first leeches get a copy.
    const boundMs = abandoned.some(({ sinceMs }) => sinceMs === addedAtMs) ? undefined : this.start.boundMs;
    const finished = this.leeches
      .flatMap(({ slot, finished }) => (finished === undefined ? [] : [{ slot, ...finished }]))
      .sort((one, other) => one.tookMs - other.tookMs || (one.slot < other.slot ? -1 : 1));
    const times = this.leeches.map((leech) => leech.finished?.tookMs);
    return defined({
      content: plan.name,
      infoHash: content.infoHash,
      lengthBytes: content.lengthBytes,
      addedAtMs: Math.round(addedAtMs),
      leeches: times.length,
      abandoned: abandoned.length || undefined,
      complete: finished.length,
      medianMs: timeQuantile(times, 0.5),
      p95Ms: timeQuantile(times, 0.95),
      lastMs: timeQuantile(times, 1),
      boundMs: boundMs === undefined ? undefined : Math.round(boundMs),
      finished,
    });
  }

  /** The combined progress of all leeches. */
  progress(): { content: string; leeches: number; complete: number; fraction: number } {
    const { leeches } = this;
    return {
      content: this.start.plan.name,
      leeches: leeches.length,
      complete: leeches.filter(({ finished }) => finished !== undefined).length,
      fraction: leeches.reduce((sum, { progress }) => sum + progress, 0) / Math.max(1, leeches.length),
    };
  }

  #isLeech({ slot }: NodeView): boolean {
    const { seeders, leeches } = this.start;
    if (!isTorrentPeer(slot) || seeders.includes(slot)) return false;
    return leeches === 'all' || leeches.includes(slot);
  }

  #observeOne(leech: Leech, node: NodeView, nowMs: number): void {
    const { sha256, infoHash, lengthBytes } = this.start.content;
    if (node.generation > leech.removedGeneration) leech.removedGeneration = 0;
    const holding = node.torrents.find((torrent) => torrent.infoHash === infoHash);
    if (holding === undefined) return;
    if (holding.haveBytes / lengthBytes > leech.progress) this.progressedAtMs = nowMs;
    leech.progress = holding.haveBytes / lengthBytes;
    leech.hasCopy = holding.sha256 === sha256;
    if (holding.sha256 === undefined || holding.seconds === undefined) return;
    if (holding.sha256 !== sha256) {
      leech.isCorrupt = true;
      return;
    }
    // The node's own timing is more precise, but it is only valid if the machine was there from the start.
    const own = node.generation === leech.generation && leech.sinceMs === this.start.addedAtMs;
    const tookMs = own ? holding.seconds * 1_000 : nowMs - leech.sinceMs;
    leech.finished ??= { generation: node.generation, tookMs: Math.round(tookMs) };
  }
}

/** Wrong bytes fail a run even if their leech has left. */
function isAbandoned({ removedGeneration, finished, isCorrupt }: Leech): boolean {
  return removedGeneration > 0 && finished === undefined && !isCorrupt;
}

/**
 * The nearest-rank quantile of times. `share` ranges from 0 to 1. A missing time means "never finished" and
 * ranks last. The result is undefined if the quantile falls on such a time.
 */
export function timeQuantile(times: readonly (number | undefined)[], share: number): number | undefined {
  const known = times
    .filter((time): time is number => Number.isFinite(time))
    .sort((one, other) => one - other);
  return known[Math.max(0, Math.ceil(share * times.length) - 1)];
}
