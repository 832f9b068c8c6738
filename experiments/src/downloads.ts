/** Tracks the downloads of one file from the control API's node views. Does no I/O. */
import type { ContentPlan, DownloadSummary, NodeView } from '@skep/contract';
import type { ExperimentContent } from './content.ts';

interface Leech {
  readonly slot: string;
  /** The slot's generation when it was first observed as a leech. */
  readonly generation: number;
  /** When the content was added, or when the slot appeared if that was later. */
  readonly sinceMs: number;
  finished: { readonly generation: number; readonly tookMs: number } | undefined;
  isCorrupt: boolean;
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

  constructor(start: DownloadStart) {
    this.start = start;
  }

  observe(nodes: readonly NodeView[], nowMs: number): void {
    const isFirst = this.#leeches.size === 0;
    for (const node of nodes) {
      if (!this.#isLeech(node)) continue;
      let leech = this.#leeches.get(node.slot);
      if (leech === undefined) {
        const sinceMs = isFirst ? this.start.addedAtMs : nowMs;
        leech = {
          slot: node.slot,
          generation: node.generation,
          sinceMs,
          finished: undefined,
          isCorrupt: false,
        };
        this.#leeches.set(node.slot, leech);
      }
      this.#observeOne(leech, node, nowMs);
    }
  }

  get leeches(): readonly Readonly<Leech>[] {
    return [...this.#leeches.values()];
  }

  get isComplete(): boolean {
    return this.#leeches.size > 0 && this.leeches.every(({ finished }) => finished !== undefined);
  }

  summary(): DownloadSummary {
    const { plan, content, boundMs } = this.start;
    const finished = this.leeches
      .flatMap(({ slot, finished }) => (finished === undefined ? [] : [{ slot, ...finished }]))
      .sort((one, other) => one.tookMs - other.tookMs || (one.slot < other.slot ? -1 : 1));
    const times = finished.map(({ tookMs }) => tookMs);
    const some = (share: number) => (times.length === 0 ? undefined : quantile(times, share));
    return withoutUndefined({
      content: plan.name,
      infoHash: content.infoHash,
      lengthBytes: content.lengthBytes,
      leeches: this.#leeches.size,
      complete: finished.length,
      medianMs: some(0.5),
      p95Ms: some(0.95),
      lastMs: times.at(-1),
      boundMs: boundMs === undefined ? undefined : Math.round(boundMs),
      finished,
    });
  }

  /** The combined progress of all leeches. */
  progress(nodes: readonly NodeView[]): {
    content: string;
    leeches: number;
    complete: number;
    fraction: number;
  } {
    const { plan, content } = this.start;
    let haveBytes = 0;
    let complete = 0;
    for (const leech of this.#leeches.values()) {
      if (leech.finished === undefined) haveBytes += this.#haveBytes(leech.slot, nodes);
      else complete += 1;
    }
    const leeches = this.#leeches.size;
    const fraction = leeches === 0 ? 0 : (complete + haveBytes / content.lengthBytes) / leeches;
    return { content: plan.name, leeches, complete, fraction };
  }

  #haveBytes(slot: string, nodes: readonly NodeView[]): number {
    const node = nodes.find((candidate) => candidate.slot === slot);
    return this.#holdingOf(node)?.haveBytes ?? 0;
  }

  #holdingOf(node: NodeView | undefined): NodeView['torrents'][number] | undefined {
    const { infoHash } = this.start.content;
    return node?.torrents.find((torrent) => torrent.infoHash === infoHash);
  }

  #isLeech({ role, slot }: NodeView): boolean {
    const { seeders, leeches } = this.start;
    if (role !== 'peer' || seeders.includes(slot)) return false;
    return leeches === 'all' || leeches.includes(slot);
  }

  #observeOne(leech: Leech, node: NodeView, nowMs: number): void {
    if (leech.finished !== undefined) return;
    const { sha256 } = this.start.content;
    const holding = this.#holdingOf(node);
    if (holding?.sha256 === undefined || holding.seconds === undefined) return;
    if (holding.sha256 !== sha256) {
      leech.isCorrupt = true;
      return;
    }
    // The node's own timing is more precise, but it is only valid if the machine was there from the start.
    const own = node.generation === leech.generation && leech.sinceMs === this.start.addedAtMs;
    const tookMs = own ? holding.seconds * 1_000 : nowMs - leech.sinceMs;
    leech.finished = { generation: node.generation, tookMs: Math.round(tookMs) };
  }
}

/** The nearest-rank quantile of sorted values. `share` ranges from 0 to 1. */
export function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)]!;
}

function withoutUndefined<T extends object>(fields: T): { [K in keyof T]: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as never;
}
