/** Everything that the page knows about one cluster or one recorded run. Times are by the control API's clock. */

import type {
  ClusterSpec,
  ExpectationOutcome,
  Link,
  NodeChanges,
  NodePieces,
  NodeView,
  RunSample,
  Sample,
  TorrentView,
  UpdateView,
} from '@skep/contract';
import { missingStatus, type NodeStatus } from '@skep/contract/cluster/node-status';
import { orphanMsOf, peerReportIntervalMs } from '@skep/contract/cluster/report-interval';
import { type ClusterKind, clusterKinds, runsProgram } from '@skep/contract/cluster/roles';
import { numberOf, prefixOf, roleOf } from '@skep/contract/cluster/slot-names';
import { type StatusChange, type Statuses, statusAt, statusesOf } from '@skep/contract/events/node-statuses';
import { isForPeople } from '@skep/contract/events/raw-data';
import { type Story, type StoryEvent, storyOf } from '@skep/contract/events/story';
import { countWhile, Readings } from '@skep/contract/study/readings';
import { type ClusterChange, changesOf } from './changes.ts';
import { isAboutLeader, type Line, linesOf } from './lines.ts';
import { Series } from './series.ts';

export type RecordedTorrent = Pick<TorrentView, 'infoHash' | 'name' | 'lengthBytes'> & Partial<TorrentView>;

export interface Detail {
  readonly atMs: number;
  readonly infoHash: string;
  readonly pieces: readonly NodePieces[];
  readonly links: readonly Link[];
}

/** These limits keep the page's memory below 150 MB. */
const MAX_POINTS = 200_000;
const MAX_EVENTS = 30_000;
const MAX_DETAIL_ENTRIES = 100_000;
/** A live cluster's detail describes the time after it only for this long. A run records only changes. */
const DETAIL_LIFE_MS = 6_000;
const roleOrder = ['bootstrap', 'index', 'peer', 'program'];

/** The page keeps this many of the statuses that the control API has sent for one node. */
const MAX_REPORTED = 1_000;

export class Recording {
  readonly name: string;
  /** The zero of the page's clock. It moves when the timeline of a live run starts. */
  startMs: number;
  /** The verdict of the run that has kept this cluster. */
  judged: Extract<StoryEvent, { kind: 'run-judged' }> | undefined;
  /** Infinite for a live cluster. */
  readonly endMs: number;
  /** Known for a live cluster. */
  spec: ClusterSpec | undefined;
  /** The rolling update of a live cluster, while it runs or if it has failed. */
  update: UpdateView | undefined;
  /** Whether the cluster is live, and no run owns it. */
  isLasting = false;
  /** The newest state of a live cluster's nodes. */
  readonly nodes = new Map<string, NodeView>();
  readonly torrents = new Map<string, RecordedTorrent>();
  /** By infohash, then by slot. */
  readonly series = new Map<string, Map<string, Series>>();
  readonly readings = new Readings();
  /** Bytes per second. The name of each line is the sender, and its slot is the receiver. */
  readonly traffic = new Readings();
  /** The operations that each node of a live cluster has finished, by the names in `WorkloadCounts`. */
  readonly workload = new Readings();
  /** The id of a recorded run, and the outcomes of its expectations. */
  readonly run: string | undefined;
  readonly outcomes: ExpectationOutcome[] = [];
  /** The group of each peer, if the cluster has groups. */
  readonly groups = new Map<string, string>();
  /** The lease's expiry times, as they were seen. */
  readonly leases: { readonly atMs: number; readonly untilMs: number }[] = [];
  /** Events are missing before these times. */
  readonly gapsMs: number[] = [];
  /** False in a lesson that is only about BitTorrent. Set it before the page reads `lines`. */
  showsRing = true;
  /** True on the page of a run. A lasting cluster's own page keeps its clock and its past during a run. */
  followsRun = false;
  /** The lines from before this time belong to the past of a lasting cluster. */
  #firstLineMs = -Infinity;
  #events: StoryEvent[] = [];
  #details: Detail[] = [];
  #pointCount = 0;
  /** The statuses from the control API that differed from those of the events. See `setNodes`. */
  readonly #reported = new Map<string, StatusChange[]>();
  #missing: readonly string[] = [];
  #derived:
    | { story: Story; statuses: Statuses; lines: Line[]; slots: string[]; changes: ClusterChange[] }
    | undefined;

  constructor(about: { name: string; startMs: number; endMs?: number; spec?: ClusterSpec; run?: string }) {
    this.run = about.run;
    this.name = about.name;
    this.startMs = about.startMs;
    this.endMs = about.endMs ?? Infinity;
    this.spec = about.spec;
  }

  get isLive(): boolean {
    return this.endMs === Infinity;
  }

  /** False for a run without content, and for a cluster of programs that has no files. */
  get hasFiles(): boolean {
    return this.torrents.size > 0 || (this.isLive && this.kind.hasEngine);
  }

  /** A recorded run has no spec, so the slots must tell the kind. Bootstrap slots come first. */
  get kind(): ClusterKind {
    const [first = 'bootstrap-1'] = this.slots;
    return roleOf(first) === 'bootstrap' ? clusterKinds.withRing : clusterKinds.withoutRing;
  }

  /** The newest reports are still on their way, so rates are known only up to this long before the present. */
  get lagMs(): number {
    return this.spec === undefined
      ? 0
      : peerReportIntervalMs(this.spec, this.nodes.size, orphanMsOf(this.spec)) + 500;
  }

  /** Oldest first. */
  get events(): readonly StoryEvent[] {
    return this.#events;
  }

  get story(): Story {
    return this.#derive().story;
  }

  get statuses(): Statuses {
    return this.#derive().statuses;
  }

  /** Oldest first. */
  get lines(): readonly Line[] {
    return this.#derive().lines;
  }

  get changes(): readonly ClusterChange[] {
    return this.#derive().changes;
  }

  /** All slots that the cluster ever had, by role and number. */
  get slots(): readonly string[] {
    return this.#derive().slots;
  }

  /** Events may arrive out of order, because nodes report them late. */
  addEvent(event: StoryEvent): void {
    // These events are raw data, and so many that they would push out all others.
    if (!isForPeople(event)) return;
    this.#events.splice(
      countWhile(this.#events, ({ atMs }) => atMs <= event.atMs),
      0,
      event,
    );
    if (event.kind === 'timeline-started' && this.isLive) this.#startRun(event.data);
    if (event.kind === 'run-judged') this.judged = event;
    if (event.kind === 'events-lost') this.gapsMs.push(event.atMs);
    if (event.kind === 'torrent-added' && !this.torrents.has(event.data.infoHash))
      this.setTorrent({ ...event.data, lengthBytes: 0 });
    if (this.#events.length > MAX_EVENTS) {
      const dropped = this.#events.splice(0, MAX_EVENTS / 3);
      this.gapsMs.push(this.#events[0]!.atMs);
      // A leader can stay for longer than the page keeps events.
      this.#events.unshift(...dropped.filter(({ kind }) => kind === 'lease-granted').slice(-1));
    }
    this.#derived = undefined;
  }

  #startRun({ zeroMs, runKey }: { zeroMs: number; runKey?: string | undefined }): void {
    if (runKey !== undefined && !this.followsRun) return;
    this.startMs = zeroMs;
    if (runKey !== undefined) this.#firstLineMs = zeroMs;
  }

  /** A magnet link has no length at first, and perhaps no name. They then come from the nodes. */
  setTorrent(torrent: RecordedTorrent): void {
    const known = this.torrents.get(torrent.infoHash);
    const { name, lengthBytes } = torrent.lengthBytes === 0 && known?.lengthBytes ? known : torrent;
    this.torrents.set(torrent.infoHash, { ...known, ...torrent, name, lengthBytes });
    if (name !== known?.name) this.#derived = undefined;
  }

  /**
   * Takes the control API's view of the nodes. Old events may be gone, and the cluster of a run records no
   * silence. So the control API's word counts from now on, until a later event changes the status.
   */
  setNodes({
    nowMs,
    changed,
    removed,
    missing = [],
  }: Pick<NodeChanges, 'nowMs' | 'changed' | 'removed' | 'missing'>): void {
    const { statuses } = this;
    const report = (slot: string, status: NodeStatus, generation?: number) => {
      const known = statusAt(statuses.get(slot), nowMs);
      // The ring's events are ahead of the control API, so they decide about Skep's own nodes.
      const isNews =
        known === undefined || runsProgram(slot) || [known.state, status.state].includes('silent');
      if (status.state === known?.state || !isNews) return;
      const change = { ...status, generation: generation ?? known?.generation ?? 1, atMs: nowMs };
      this.#reported.set(slot, [...(this.#reported.get(slot) ?? []), change].slice(-MAX_REPORTED));
      this.#derived = undefined;
    };
    for (const slot of removed) this.nodes.delete(slot);
    for (const slot of [...removed, ...this.#missing])
      if (!missing.includes(slot) && !changed.some((node) => node.slot === slot))
        report(slot, { state: 'removed' });
    for (const slot of missing) report(slot, missingStatus);
    this.#missing = missing;
    for (const node of changed) {
      if (!missing.includes(node.slot)) report(node.slot, node.status, node.generation);
      this.nodes.set(node.slot, node);
      for (const { infoHash, name, lengthBytes } of node.torrents)
        if (name && lengthBytes > 0 && !this.torrents.get(infoHash)?.lengthBytes)
          this.setTorrent({ infoHash, name, lengthBytes });
    }
  }

  /** Notes the group, the senders and the metrics of a node. The metrics of a node that does not serve are out of date. */
  addReadings({ slot, group, state, metrics, from, atMs }: Omit<RunSample, 'torrents'>): void {
    if (group !== undefined) this.groups.set(slot, group);
    this.readings.add(slot, atMs, state === 'serving' ? metrics : {});
    this.traffic.add(slot, atMs, from);
  }

  addSample(sample: Sample): void {
    const bySlot = this.series.get(sample.infoHash) ?? new Map<string, Series>();
    const series = bySlot.get(sample.slot) ?? new Series();
    this.series.set(sample.infoHash, bySlot.set(sample.slot, series));
    series.add(sample);
    if (++this.#pointCount < MAX_POINTS) return;
    const all = [...this.series.values()].flatMap((each) => [...each.values()]);
    for (const each of all) each.thin();
    // Series that are too short to thin must not cause a pass for every sample.
    this.#pointCount = Math.min(
      0.9 * MAX_POINTS,
      all.reduce((sum, { points }) => sum + points.length, 0),
    );
  }

  addDetail(detail: Detail): void {
    // A paused simulation repeats its last detail, which would push out all others.
    this.#details = this.#details.filter(
      ({ atMs, infoHash }) => atMs !== detail.atMs || infoHash !== detail.infoHash,
    );
    this.#details.push(detail);
    const entries = this.#details.reduce(
      (sum, { pieces, links }) =>
        pieces.reduce((all, { queue }) => all + 1 + (queue?.served.length ?? 0), sum + 1 + links.length),
      0,
    );
    // The start of a run matters as much as its end, so a run is thinned instead of cut.
    if (!this.isLive && entries > 4 * MAX_DETAIL_ENTRIES)
      this.#details = this.#details.filter((_, place, all) => place % 2 === 0 || place === all.length - 1);
    if (this.isLive && entries > MAX_DETAIL_ENTRIES)
      this.#details = this.#details.slice(Math.floor(this.#details.length / 4));
  }

  /** The pieces and transfers at a time. In a live cluster, only for times at which any caller watched the torrent. */
  detailAt(infoHash: string | undefined, timeMs: number): Detail | undefined {
    const detail = this.#details.findLast((each) => each.atMs <= timeMs && each.infoHash === infoHash);
    return detail && (!this.isLive || timeMs - detail.atMs < DETAIL_LIFE_MS) ? detail : undefined;
  }

  #derive() {
    if (this.#derived !== undefined) return this.#derived;
    const story = storyOf(this.#events);
    const nameOf = (infoHash: string) => this.torrents.get(infoHash)?.name ?? 'a torrent';
    const statuses = new Map(statusesOf(this.#events, story, this));
    for (const [slot, reported] of this.#reported) {
      const all = [...(statuses.get(slot) ?? []), ...reported].sort((one, other) => one.atMs - other.atMs);
      statuses.set(slot, all);
    }
    // The events that tell how these nodes started are missing.
    if (this.gapsMs.length > 0)
      for (const [slot, changes] of statuses)
        statuses.set(slot, [
          { state: 'serving', generation: changes[0]?.generation ?? 1, atMs: -Infinity },
          ...changes,
        ]);
    const slots = [...statuses.keys()].sort(
      (a, b) =>
        roleOrder.indexOf(roleOf(a)) - roleOrder.indexOf(roleOf(b)) ||
        prefixOf(a).localeCompare(prefixOf(b)) ||
        numberOf(a) - numberOf(b),
    );
    // A `fault` event only adds fields to the journal's `fault-injected`, which has the line.
    const shown = this.#events.filter(
      (event) => event.kind !== 'fault' && (this.showsRing || !isAboutLeader(event)),
    );
    const lines = linesOf(shown, story, statuses, nameOf).filter(({ atMs }) => atMs >= this.#firstLineMs);
    this.#derived = { story, statuses, slots, lines, changes: changesOf(this.#events) };
    return this.#derived;
  }
}
