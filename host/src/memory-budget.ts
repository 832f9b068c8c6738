/**
 * Derives all of a node's memory limits from one number. Peers can fill every limit at the same time, so the
 * limits must add up to less than that number. `npm run soak -- memory-attacks` checks this on a real process.
 */

const KiB = 2 ** 10;
const MiB = 2 ** 20;

/** The memory of a node, unless its launcher or caller sets another amount. */
export const DEFAULT_MEMORY_BYTES = 512 * MiB;
/** Node.js and our code take this much, however small the budget is. */
const RUNTIME_BYTES = 112 * MiB;
/** Smaller limits would stop ordinary downloads. Peers can therefore exceed a budget of 256 MiB or less. */
const MIN_SHARED_BYTES = 144 * MiB;

/** How the rest is shared, in percent. By default, one percent is 4 MiB. */
const percent = {
  /** Pieces that are being fetched or stored. */
  pieces: 36,
  /** Unfinished metadata of magnet links. */
  metadata: 8,
  /** Pieces that peers claim before the metadata arrives. */
  earlyClaims: 1,
  /** Peer connections, with their small buffers and short request queues. */
  peers: 12,
  /** Long queues of requests for uploads. */
  longQueues: 4,
  /** Addresses that the torrents may connect to. */
  knownPeers: 2,
  /** Unfinished messages and unsent blocks of TCP connections. */
  tcp: 8,
  /** The same for uTP connections. */
  utp: 6,
  /** Free buffers that the Host keeps for disk reads. */
  readBuffers: 2,
  /** Peers that the DHT stores for other nodes. */
  dhtPeers: 1,
  /** Tables of a fixed size, such as DHT items and reputation, and garbage that is not collected yet. */
  reserve: 20,
};

/** Returns the limits for a process that may use `memoryBytes`. */
export function memoryBudget(memoryBytes = DEFAULT_MEMORY_BYTES) {
  const sharedBytes = Math.max(MIN_SHARED_BYTES, memoryBytes - RUNTIME_BYTES);
  const bytes = (percent: number) => Math.floor((sharedBytes * percent) / 100);
  const count = (percent: number, bytesEach: number) => Math.floor(bytes(percent) / bytesEach);
  // An index node or a tracker runs no torrents, so its server takes their shares.
  const server = percent.pieces + percent.metadata + percent.longQueues;
  return {
    pieceBytes: bytes(percent.pieces),
    metadataBytes: bytes(percent.metadata),
    earlyClaimBytes: bytes(percent.earlyClaims),
    peers: count(percent.peers, 48 * KiB),
    longQueues: count(percent.longQueues, 256 * KiB),
    knownPeers: count(percent.knownPeers, 400),
    tcpBytes: bytes(percent.tcp),
    utpBytes: bytes(percent.utp),
    // Only cluster nodes are shaped. They have no uTP, and their data waits here instead of in TCP buffers.
    shapedLinkBytes: bytes(percent.tcp + percent.utp + percent.readBuffers),
    readBufferBytes: bytes(percent.readBuffers),
    dhtPeers: count(percent.dhtPeers, 200),
    // An unread answer of the index can have 1 MB, and an upload 4 MiB.
    indexConnections: count(server * (2 / 3), MiB),
    indexUploads: count(server / 3, 4 * MiB),
    trackerPeers: count(server, KiB),
    trackerConnections: count(percent.peers, 96 * KiB),
  };
}

export type MemoryBudget = ReturnType<typeof memoryBudget>;
