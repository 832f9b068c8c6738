/** Measures attacks and the cost of a reputation policy. All byte counts come from honest nodes. */
import {
  type Behaviour,
  type ClusterView,
  countAttackers,
  type GroupSpec,
  hasGroupWith,
  isRunning,
  type ReputationTally,
  type RunRecord,
} from '@skep/contract';
import { torrentPeers } from '../basics/selectors.ts';
import { BusyShare } from './busy-share.ts';
import { type DownloadStart, DownloadTracker, timeQuantile } from './downloads.ts';
import type { Traffic } from './traffic.ts';

/** Free riders want only the file, so a run waits for their downloads. The others may never finish. */
const riders: ReadonlySet<Behaviour | undefined> = new Set(['free-ride', 'collude']);

/** The parts of the monitor that this module reads. `downloads` has only the honest leeches. */
interface Sources {
  readonly view: ClusterView;
  groupSpecOf(slot: string): GroupSpec | undefined;
  readonly downloads: readonly DownloadTracker[];
  readonly traffic: Traffic;
}

export class AttackWatch {
  readonly #sources: Sources;
  readonly riderDownloads: DownloadTracker[] = [];
  /** The latest tally of each machine. */
  readonly #tallies = new Map<string, ReputationTally>();
  /** Totals of the times when honest leeches were waiting. At other times, attackers take only spare upload. */
  readonly #contested = { ms: 0, sentBytes: 0, takenBytes: 0 };
  readonly #busy = new BusyShare();
  #previous = { ...this.#contested };

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  isHonest(slot: string): boolean {
    return this.#sources.groupSpecOf(slot)?.attack === undefined;
  }

  trackDownloads(start: DownloadStart): void {
    const { view } = this.#sources;
    const leeches = (start.leeches === 'all' ? torrentPeers(view) : start.leeches).filter((slot) =>
      riders.has(this.#sources.groupSpecOf(slot)?.attack),
    );
    const tracker = new DownloadTracker({ ...start, leeches });
    tracker.update(view.nodes, start.addedAtMs);
    this.riderDownloads.push(tracker);
  }

  /** Call this with each new view, before the honest downloads see it. */
  update(atMs: number): void {
    const { view, downloads } = this.#sources;
    for (const tracker of this.riderDownloads) tracker.update(view.nodes, atMs);
    for (const { slot, generation, tally } of view.nodes) {
      if (tally !== undefined && this.isHonest(slot)) this.#tallies.set(`${slot}@${generation}`, tally);
    }
    const totals = {
      ms: atMs,
      sentBytes: this.#total('sentBytes'),
      takenBytes: this.#total('sentToAttackersBytes'),
    };
    if (this.#isDownloading(downloads)) {
      for (const key of ['ms', 'sentBytes', 'takenBytes'] as const)
        this.#contested[key] += totals[key] - this.#previous[key];
    }
    // The trackers have not seen this view yet, so their progress belongs to the previous totals.
    const leeches = downloads.flatMap((tracker) => tracker.leeches);
    const progress = divide(
      leeches.reduce((sum, leech) => sum + leech.progress, 0),
      leeches.length,
    );
    this.#busy.update({ ...this.#previous, progress: progress ?? 0 });
    this.#previous = totals;
  }

  /** True if no free rider that can still finish is downloading. */
  get isAtRest(): boolean {
    return !this.#isDownloading(this.riderDownloads);
  }

  /** The number of downloads behind each median. Undefined if the run has no policy and no attackers. */
  downloadCounts(): RunRecord['downloadCounts'] {
    const { honest, late, attacker } = this.#times();
    return this.#isMeasured
      ? { honest: honest.length, late: late.length, attacker: attacker.length }
      : undefined;
  }

  /** No metric has a value if the run has no policy and no attackers. */
  metrics() {
    const { traffic, view } = this.#sources;
    const times = this.#times();
    const [honestDownload, attackerDownload] = [
      timeQuantile(times.honest, 0.5),
      timeQuantile(times.attacker, 0.5),
    ];
    const attackers = countAttackers(view.spec);
    const { ms, sentBytes, takenBytes } = this.#contested;
    const counts = (slot: string) => this.#isMeasured && this.isHonest(slot);
    const creditBytes = this.#total('creditBytes');
    const leeches = this.#isMeasured ? this.#sources.downloads.flatMap(({ leeches }) => leeches) : [];
    return {
      honestDownload,
      lateDownload: timeQuantile(times.late, 0.5),
      attackerDownload,
      attackerSlowdown: divide(attackerDownload, honestDownload),
      attackerShare: attackers > 0 ? divide(takenBytes, sentBytes) : undefined,
      attackerBusyShare: attackers > 0 ? this.#busy.value : undefined,
      attackerRate: divide(takenBytes, (attackers * ms) / 1_000),
      corruptShare: divide(traffic.total('corruptBytes', counts), traffic.total('downloadedBytes', counts)),
      shareCutOff: divide(leeches.filter(({ progress }) => progress === 0).length, leeches.length),
      honestBanned: this.#tallies.size > 0 ? this.#total('honestBans') : undefined,
      creditShare: divide(creditBytes, creditBytes + this.#total('sentBytes')),
    };
  }

  get #isMeasured(): boolean {
    const { spec } = this.#sources.view;
    return spec.reputation !== undefined || hasGroupWith(spec, 'attack');
  }

  #times() {
    const honest = this.#isMeasured ? this.#sources.downloads : [];
    return {
      honest: timesOf(honest, 'early'),
      late: timesOf(honest, 'late'),
      attacker: timesOf(this.riderDownloads, 'early'),
    };
  }

  #isDownloading(trackers: readonly DownloadTracker[]): boolean {
    return this.#sources.view.nodes.some(
      (node) => isRunning(node) && trackers.some((tracker) => tracker.leech(node.slot)?.hasCopy === false),
    );
  }

  #total(counter: keyof ReputationTally): number {
    return [...this.#tallies.values()].reduce((sum, tally) => sum + tally[counter], 0);
  }
}

/** A `late` leech arrived after the file was added. An unfinished download has no time. */
function timesOf(trackers: readonly DownloadTracker[], arrival: 'early' | 'late'): (number | undefined)[] {
  return trackers.flatMap(({ leeches, start }) =>
    leeches
      .filter(({ sinceMs }) => (sinceMs > start.addedAtMs ? 'late' : 'early') === arrival)
      .map(({ finished }) => finished?.tookMs),
  );
}

function divide(part: number | undefined, whole: number | undefined): number | undefined {
  return part === undefined || !whole ? undefined : part / whole;
}
