/**
 * The node under load, as a process: `victim.ts DIRECTORY MEMORY_BYTES`. It sends its port to its parent, and
 * answers a message with a `Measurement`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HeldMemory } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { createNode, type Torrent } from '@skep/p2p-core';
import { parseMetainfo } from '@skep/p2p-core/metainfo';
import { PieceBudget } from '../../../p2p-core/src/torrent/download/piece-budget.ts';
import { LongQueues } from '../../../p2p-core/src/torrent/upload/request-queue.ts';
import { downloads, magnets, seeds } from './torrents.ts';

export interface Measurement {
  readonly peakBytes: number;
  readonly limitsHit: readonly string[];
  /** The highest counts that the node has had. */
  readonly peaks: Record<'pieceBytes' | 'peers' | 'knownPeers' | 'dhtPeers', number>;
}

const [contentRoot, memoryBytes] = [process.argv[2]!, Number(process.argv[3])];
const limitsHit = new Set<string>();
const peaks = { pieceBytes: 0, peers: 0, knownPeers: 0, dhtPeers: 0 };
const torrents: Torrent[] = [];
const pieceHolders = new Set<{ bufferedBytes: number }>();

/** A node does not report when it hits a limit, so this wraps the methods that enforce them. */
function watchLimits(): void {
  const { set } = HeldMemory.prototype;
  const names = new Map<HeldMemory, string>();
  const running = new Set<HeldMemory>();
  HeldMemory.prototype.set = function (holder, bytes) {
    if (!names.has(this) && bytes > 0) names.set(this, callerName());
    // `set` calls itself only when it is full and drops a holder.
    if (running.has(this)) {
      limitsHit.add(names.get(this)!);
      return set.call(this, holder, bytes);
    }
    running.add(this);
    set.call(this, holder, bytes);
    running.delete(this);
  };
  const { admits } = LongQueues.prototype;
  LongQueues.prototype.admits = function (queue) {
    const isAdmitted = admits.call(this, queue);
    if (!isAdmitted) limitsHit.add('long queues');
    return isAdmitted;
  };
  const { makeRoomFor } = PieceBudget.prototype;
  PieceBudget.prototype.makeRoomFor = function (holder) {
    pieceHolders.add(holder);
    return makeRoomFor.call(this, holder);
  };
}

/** Returns the name of the file that has called `HeldMemory.set`. */
function callerName(): string {
  return /([\w-]+\/[\w-]+)\.ts:/.exec(new Error().stack!.split('\n')[3]!)![1]!;
}

function sample(): void {
  const sum = (counts: number[]) => counts.reduce((total, count) => total + count, 0);
  const peers = torrents.map((torrent) => torrent.status().peers);
  const now = {
    pieceBytes: sum([...pieceHolders].map(({ bufferedBytes }) => bufferedBytes)),
    peers: sum(peers.map(({ connected }) => connected)),
    knownPeers: sum(peers.map(({ known }) => known)),
    dhtPeers: node.dht!.stats().peersStored,
  };
  for (const key of Object.keys(now) as (keyof typeof now)[]) peaks[key] = Math.max(peaks[key], now[key]);
}

watchLimits();
const host = createNodeHost({ memoryBytes, isOffline: true });
const node = await createNode(
  { host },
  { listen: { host: '127.0.0.1', port: 0 }, transport: 'both', memoryBytes },
);
for (const [at, { name, length, file }] of seeds.entries()) {
  writeFileSync(join(contentRoot, name), new Uint8Array(length));
  // Requests stay queued at a slow seed. A fast seed fills its connections instead.
  const uploadBytesPerSecond = at < 24 ? 1_000 : Infinity;
  const metainfo = parseMetainfo(host.compute, file);
  const torrent = await node.add({ metainfo, contentRoot, mode: 'seed', uploadBytesPerSecond });
  await torrent.waitFor(({ state }) => state === 'seeding');
  torrents.push(torrent);
}
for (const { file } of downloads)
  torrents.push(
    await node.add({ metainfo: parseMetainfo(host.compute, file), contentRoot, mode: 'download' }),
  );
for (const { infoHash } of magnets) {
  const magnet = `magnet:?xt=urn:btih:${infoHash.toString('hex')}`;
  torrents.push(await node.add({ magnet, contentRoot, mode: 'download' }));
}
// These addresses are what a hostile tracker would send. Nothing listens there.
for (const torrent of torrents)
  torrent.addPeers(
    Array.from({ length: 2_000 }, (_, at) => ({ host: `127.200.${at >> 7}.${at % 128}`, port: 1 })),
  );

setInterval(sample, 500);
process.on('message', () => {
  const peakBytes = process.resourceUsage().maxRSS * 1024;
  process.send!({ peakBytes, limitsHit: [...limitsHit], peaks } satisfies Measurement);
});
process.on('disconnect', () => process.exit());
process.send!(node.listen.port);
