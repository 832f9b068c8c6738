/** Checks that a node unchokes interested peers while it has free upload slots. */
import type { FleetMachine } from './fleet.ts';
import type { Invariant } from './invariant.ts';
import type { PeerMessage } from './peer-wire.ts';

/** Min number of upload slots, with and without an upload limit. Includes the optimistic unchoke. */
const uploadSlots = { limited: 3, unlimited: 4 };

/**
 * The choker gives no slot to a peer that has read nothing for 10 s. This limit is lower, because the choker checks
 * only once per second and may count from an earlier moment.
 */
const STALLED_AFTER_MS = 7_000;
/** The choker looks for free slots once per second, so it notices the end of a stall late. */
const NOTICE_MS = 1_500;

interface PeerState {
  readonly infoHash: string;
  isInterested: boolean;
  isServed: boolean;
  /** Size of the send queue at the last check. */
  queuedBytes: number;
  /** Time of the last check at which the queue was empty or had shrunk. */
  readMs: number;
  /** Time of the last check at which the peer was stalled. */
  stalledMs: number;
}

/** Records the size of the send queue. The peer is stalled if it has read nothing for `STALLED_AFTER_MS`. */
function trackReads(peer: PeerState, queuedBytes: number, nowMs: number): void {
  if (queuedBytes === 0 || queuedBytes < peer.queuedBytes) peer.readMs = nowMs;
  peer.queuedBytes = queuedBytes;
  if (nowMs - peer.readMs >= STALLED_AFTER_MS) peer.stalledMs = nowMs;
}

export function freeUploadSlotsAreGiven(): Invariant {
  /** Peer state by machine and connection. */
  const peers = new Map<FleetMachine, Map<PeerMessage['connection'], PeerState>>();
  return {
    id: 'no interested peer waits while an upload slot is free',
    onPeerMessage(world, machine, { connection, infoHash, isOwn, kind }) {
      // A strategy may leave slots empty on purpose.
      if (machine.choosesPeers) return undefined;
      const ofMachine = peers.get(machine) ?? new Map<typeof connection, PeerState>();
      peers.set(machine, ofMachine);
      const peer = ofMachine.get(connection) ?? {
        infoHash,
        isInterested: false,
        isServed: false,
        queuedBytes: connection.queuedBytes,
        // The connection may have been stalled for a long time before its first message.
        readMs: connection.queuedBytes > 0 ? -Infinity : world.nowMs,
        stalledMs: -Infinity,
      };
      if (kind === 'gone') ofMachine.delete(connection);
      else ofMachine.set(connection, peer);
      if (kind === 'interested' || kind === 'not-interested') {
        if (!isOwn) peer.isInterested = kind === 'interested';
      } else if (isOwn) peer.isServed = kind === 'unchoke';
      return undefined;
    },
    assert(world) {
      for (const [machine, ofMachine] of peers) {
        if (machine.state !== 'alive') {
          peers.delete(machine);
          continue;
        }
        const { uploadBytesPerSecond } = machine.request.config;
        const slots = uploadBytesPerSecond > 0 ? uploadSlots.limited : uploadSlots.unlimited;
        const interested: PeerState[] = [];
        for (const [{ queuedBytes }, peer] of ofMachine) {
          trackReads(peer, queuedBytes, world.nowMs);
          const mayWait = !peer.isServed && world.nowMs - peer.stalledMs <= NOTICE_MS;
          if (peer.isInterested && !mayWait) interested.push(peer);
        }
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
