/** Checks that a node unchokes interested peers while it has free upload slots. */
import type { FleetMachine } from './fleet.ts';
import type { Invariant } from './invariants.ts';

/** Min number of upload slots, with and without an upload limit. Includes the optimistic unchoke. */
const uploadSlots = { limited: 3, unlimited: 9 };

interface PeerState {
  readonly infoHash: string;
  isInterested: boolean;
  isServed: boolean;
}

export function freeUploadSlotsAreGiven(): Invariant {
  /** Peer state by machine and connection. */
  const peers = new Map<FleetMachine, Map<object, PeerState>>();
  return {
    id: 'no interested peer waits while an upload slot is free',
    onPeerMessage(_world, machine, { connection, infoHash, isOwn, kind }) {
      const ofMachine = peers.get(machine) ?? new Map<object, PeerState>();
      peers.set(machine, ofMachine);
      const peer = ofMachine.get(connection) ?? { infoHash, isInterested: false, isServed: false };
      if (kind === 'gone') ofMachine.delete(connection);
      else ofMachine.set(connection, peer);
      if (kind === 'interested' || kind === 'not-interested') {
        if (!isOwn) peer.isInterested = kind === 'interested';
      } else if (isOwn) peer.isServed = kind === 'unchoke';
      return undefined;
    },
    assert(world) {
      const slots = world.spec.uploadBytesPerSecond > 0 ? uploadSlots.limited : uploadSlots.unlimited;
      for (const [machine, ofMachine] of peers) {
        if (machine.state !== 'alive') {
          peers.delete(machine);
          continue;
        }
        const interested = [...ofMachine.values()].filter(({ isInterested }) => isInterested);
        for (const group of Map.groupBy(interested, ({ infoHash }) => infoHash).values()) {
          const served = group.filter(({ isServed }) => isServed).length;
          if (served < Math.min(slots, group.length))
            return `${machine.ref.slot} has unchoked only ${served} of ${group.length} interested peers`;
        }
      }
      return undefined;
    },
  };
}
