/** Collects the pieces and transfers of the torrents that callers watch. They are too large for every report. */
import {
  isTorrentPeer,
  type Link,
  MAX_DETAILED_TORRENTS,
  type NodePieces,
  type TorrentDetail,
} from '@skep/contract';
import { MAX_PICTURED_PEERS } from '@skep/contract/cluster/detail-limits';
import { type Clock, formatAddress, spareOwner } from '@skep/host';
import type { Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { addressedSlots } from '../decisions/nodes/addresses.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { Liveness } from './liveness.ts';
import { reportIntervalOf } from './reachability.ts';

/** Nodes report a torrent's detail for this long after the last call. */
const WATCH_MS = 15_000;
const MAX_FIRST_WAIT_MS = 3_000;
const MAX_LINKS = 500;
/** A torrent keeps at most this many past moments, and this many details of nodes in all of them. */
const [MAX_MOMENTS, MAX_PAST_DETAILS] = [300, 5_000];

interface Watch {
  readonly readyMs: number;
  readonly untilMs: number;
  readonly hasQueues: boolean;
  /** When to record the next moment. Recording reads all slots, which is too slow to do for each report. */
  nextMomentMs: number;
  /** Oldest first. They let a page replay the time before it was opened. */
  readonly moments: { readonly atMs: number; readonly details: SlotDetail[] }[];
}

export type SlotDetail = TorrentDetail & { readonly slot: string };

export class SwarmWatch {
  readonly #parts: { clock: Clock; liveness: Liveness; wakeups: Wakeups };
  /** By infohash. The torrent with the newest call comes last. */
  readonly #watches = new WeakMap<ClusterRecord, Map<string, Watch>>();

  constructor(components: { clock: Clock; liveness: Liveness; wakeups: Wakeups }) {
    this.#parts = components;
  }

  /** The torrents whose detail the nodes should report. Call this for each report, because it also records them. */
  wanted(record: ClusterRecord): { wantsDetail?: string[]; wantsQueues?: true } {
    const nowMs = this.#parts.clock.now();
    const watches = [...(this.#watches.get(record) ?? [])].filter(([, { untilMs }]) => untilMs > nowMs);
    if (watches.length === 0) return {};
    for (const [infoHash, watch] of watches) {
      if (nowMs < watch.nextMomentMs) continue;
      watch.nextMomentMs = nowMs + reportIntervalOf(record, 'peer');
      const details = this.#latest(record, infoHash);
      if (details.length === 0) continue;
      const kept = Math.min(MAX_MOMENTS, Math.floor(MAX_PAST_DETAILS / details.length));
      watch.moments.push({ atMs: this.#parts.clock.wallTime(), details });
      watch.moments.splice(0, watch.moments.length - kept);
    }
    const wantsDetail = watches.map(([infoHash]) => infoHash);
    return { wantsDetail, ...(watches.at(-1)![1].hasQueues && { wantsQueues: true }) };
  }

  async pieces(record: ClusterRecord, infoHash: string): Promise<NodePieces[]> {
    return piecesOf(record, await this.#details(record, infoHash));
  }

  async links(record: ClusterRecord, infoHash: string): Promise<Link[]> {
    return linksOf(record, await this.#details(record, infoHash));
  }

  /** The moments at which any caller has watched the torrent. */
  past(record: ClusterRecord, infoHash: string) {
    const { moments = [] } = this.#watches.get(record)?.get(infoHash) ?? {};
    return moments.map(({ atMs, details }) => ({
      atMs,
      pieces: piecesOf(record, details),
      links: linksOf(record, details),
    }));
  }

  async #details(record: ClusterRecord, infoHash: string): Promise<SlotDetail[]> {
    const { clock, wakeups } = this.#parts;
    if (!record.torrents.has(infoHash))
      throw new ProblemError({
        code: 'not-found',
        detail: `${record.about.name} has no torrent ${infoHash}`,
      });
    const nowMs = clock.now();
    const watches = this.#watches.get(record) ?? new Map<string, Watch>();
    this.#watches.set(record, watches);
    const known = watches.get(infoHash);
    // Each node learns of a new watch when its long poll ends, and then reports again at once.
    const firstWaitMs = Math.min(MAX_FIRST_WAIT_MS, record.about.spec.reportIntervalMs + 500);
    const readyMs = known !== undefined && known.untilMs > nowMs ? known.readyMs : nowMs + firstWaitMs;
    watches.delete(infoHash);
    const peers = [...record.slots.values()].filter(({ slot }) => isTorrentPeer(slot));
    watches.set(infoHash, {
      ...(known ?? { moments: [], nextMomentMs: nowMs }),
      readyMs,
      untilMs: nowMs + WATCH_MS,
      hasQueues: peers.length <= MAX_PICTURED_PEERS,
    });
    if (watches.size > MAX_DETAILED_TORRENTS) watches.delete(watches.keys().next().value!);
    await wakeups.wait([], readyMs - nowMs);
    return this.#latest(record, infoHash);
  }

  #latest(record: ClusterRecord, infoHash: string): SlotDetail[] {
    const { liveness } = this.#parts;
    return [...record.slots.values()].flatMap((row) => {
      const detail = liveness.of(record.uid, row)?.report.details?.find((each) => each.infoHash === infoHash);
      return detail === undefined ? [] : [{ ...detail, slot: row.slot }];
    });
  }
}

export function piecesOf(record: ClusterRecord, details: readonly SlotDetail[]): NodePieces[] {
  const nameOf = peerNamer(record);
  return details.map(({ slot, pieces, queue }) => ({
    slot,
    ...pieces,
    ...(queue && {
      queue: {
        served: queue.served.map((each) => ({ ...each, peer: nameOf(each.peer) })),
        waiting: Object.fromEntries(
          Object.entries(queue.waiting).map(([reason, peers]) => [reason, peers.map(nameOf)]),
        ),
      },
    }),
  }));
}

export function linksOf(record: ClusterRecord, details: readonly SlotDetail[]): Link[] {
  const slots = new Map(addressedSlots(record).map(({ row, address }) => [formatAddress(address), row.slot]));
  return details
    .flatMap(({ slot: to, sources }) => sources.map((source) => ({ to, ...source })))
    .sort((a, b) => b.bytesPerSecond - a.bytesPerSecond)
    .slice(0, MAX_LINKS)
    .map(({ address, ...link }) => ({ from: slots.get(formatAddress(address)), ...link }));
}

/** Returns a function that turns an address into a slot, or into `slot/host` for an attacker's fake identity. */
function peerNamer(record: ClusterRecord): (address: string) => string {
  const slots = new Map<string, string>();
  const attackers = new Map<number, string>();
  for (const { row, address } of addressedSlots(record)) {
    slots.set(formatAddress(address), row.slot);
    if (row.attackerIndex !== undefined) attackers.set(row.attackerIndex, row.slot);
  }
  return (address) => {
    if (slots.has(address)) return slots.get(address)!;
    const host = address.slice(0, address.lastIndexOf(':'));
    const attacker = attackers.get(spareOwner(host) ?? -1);
    return attacker === undefined ? address : `${attacker}/${host}`;
  };
}
