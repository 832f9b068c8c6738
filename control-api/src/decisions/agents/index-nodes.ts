/** Derives the commands of the search index, and decides which torrents it hides. */
import { type Address, formatMachineId, MAX_BLOCKED, type ServeIndex, type UseIndex } from '@skep/contract';
import { addressedSlots, addressOf } from '../nodes/addresses.ts';
import { type ClusterState, currentMachine, type Decision, put, refuse } from '../state/decision.ts';
import type { MachineRow, SlotRow } from '../state/rows.ts';

export interface IndexNode {
  readonly machine: MachineRow;
  /** Index nodes are not in the ring, so they serve the index at their ring port. */
  readonly address: Address | undefined;
}

export type ServingIndexNode = IndexNode & { readonly address: Address };

export function isServing(node: IndexNode): node is ServingIndexNode {
  return node.machine.state === 'serving' && node.address !== undefined;
}

/** The current machine of each index slot. Looks slots up by name, to avoid a scan of thousands of peers. */
export function indexNodes(state: ClusterState): IndexNode[] {
  const length = state.about.lastNumbers.index ?? 0;
  return Array.from({ length }, (_, at) => state.slots.get(`index-${at + 1}`))
    .filter((slot) => slot !== undefined)
    .map((slot) => ({
      machine: currentMachine(state, slot),
      address: addressOf(state, slot, slot.addresses.ringPort),
    }));
}

/** A peer's command. It lists only serving nodes, because the peer contacts them at once. */
export function useIndexCommands(state: ClusterState): UseIndex[] {
  const nodes = indexNodes(state)
    .filter(isServing)
    .map(({ machine, address }) => ({ machine: formatMachineId(machine), address }));
  return nodes.length === 0 ? [] : [{ kind: 'use-index', nodes }];
}

/** A new replica waits for a partner that is starting, but not for one that may never return. */
const partnerStates: readonly MachineRow['state'][] = ['launching', 'joined', 'serving'];

/** An index node's command. */
export function serveIndexCommand(state: ClusterState, self: SlotRow, host: string): ServeIndex {
  const hosts = addressedSlots(state).map(({ address }) => address.host);
  return {
    kind: 'serve-index',
    listen: { host, port: self.addresses.ringPort },
    partners: indexNodes(state)
      .filter(({ machine }) => machine.slot !== self.slot && partnerStates.includes(machine.state))
      .flatMap(({ address }) => address ?? []),
    // HTTP requests between local processes come from 127.0.0.1, even if each slot has its own address.
    exempt: [...new Set(['127.0.0.1', ...hosts])],
    exemptTorrents: [...state.torrents.keys()],
    blocked: [...(state.about.blocked ?? [])],
  };
}

/** Hides a torrent from searches, or shows it again. The index need not know the torrent. Idempotent. */
export function decideBlock(
  { about }: ClusterState,
  infoHash: string,
  isBlocked: boolean,
): Decision<undefined> {
  if (about.state === 'deleting') return refuse('cluster-deleting', `${about.name} is being deleted.`);
  const before = about.blocked ?? [];
  if (before.includes(infoHash) === isBlocked) return { answer: undefined, guards: ['about'] };
  const blocked = isBlocked ? [...before, infoHash] : before.filter((each) => each !== infoHash);
  if (blocked.length > MAX_BLOCKED)
    return refuse('too-large', `${about.name} already blocks ${MAX_BLOCKED} torrents. Unblock one first.`);
  return {
    answer: undefined,
    changes: [put.about({ ...about, blocked })],
    events: [{ kind: isBlocked ? 'torrent-blocked' : 'torrent-unblocked', data: { infoHash } }],
  };
}
