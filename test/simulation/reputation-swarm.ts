/**
 * The swarm on which the reputation's limits are checked: 3 seeds and 40 leeches with 4 regular upload slots
 * each. Every node has its own /24, and leeches leave when they are done.
 */

import { sleep } from '@skep/host/timing';
import { createNode, type Node } from '@skep/p2p-core';
import { createAttacker } from '@skep/p2p-core/attacks';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import type { ReputationPolicyName } from '@skep/p2p-core/reputation';
import { SimWorld } from '@skep/sim';

const SEEDS = 3;
const LEECHES = 40;
const OTHERS = 12;
const FILE_BYTES = 4 * 2 ** 20;
const PIECE_BYTES = 64 * 1024;
const UPLOAD_BYTES_PER_SECOND = 32 * 1024;
const START_SPREAD_MS = 1_000;
const LATE_MS = 60_000;

/** The behaviour of the last 12 leeches. */
export type Others = 'honest' | 'late' | 'free-ride' | 'collude';

export interface SwarmResult {
  /** Median download times of the first 28 leeches and of the other 12. */
  readonly honestMs: number;
  readonly othersMs: number;
  /** Bytes of `sk_credit` for each byte of payload. */
  readonly creditShare: number;
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

/** Runs the swarm until every leech is done. */
export async function runSwarm(
  reputation: ReputationPolicyName,
  others: Others,
  seed: number,
): Promise<SwarmResult> {
  const world = new SimWorld({ seed, network: { latencyMs: { minMs: 10, maxMs: 50 } } });
  const addresses = Array.from({ length: SEEDS + LEECHES }, (_, at) => ({
    host: `10.0.${at}.1`,
    port: 6881,
  }));
  const hosts = addresses.map(({ host }) => world.createHost({ address: host }));
  const firstOther = addresses.length - OTHERS;
  for (const host of hosts.slice(0, SEEDS))
    host.disk.putSynthetic('/data/content', { seed: 'content', length: FILE_BYTES });
  const metainfo = await world.complete(
    createMetainfo(hosts[0]!, '/data/content', { pieceLength: PIECE_BYTES }),
  );
  let creditBytes = 0;

  async function start(at: number): Promise<Node> {
    const host = hosts[at]!;
    const listen = addresses[at]!;
    const options = {
      listen,
      dht: false,
      reputation,
      uploadBytesPerSecond: UPLOAD_BYTES_PER_SECOND,
    } as const;
    if (at < firstOther || others === 'honest' || others === 'late') return createNode({ host }, options);
    const attack = { behaviour: others, index: at - firstOther, identities: 1, subnets: 1 };
    const attacker = await createAttacker({ host }, options, attack);
    attacker.setRoster({
      accomplices: addresses.slice(firstOther).filter((address) => address !== listen),
      targets: addresses.slice(0, firstOther).map((address) => ({ ...address, role: 'peer' })),
    });
    return attacker.node;
  }

  const started = addresses.slice(0, SEEDS);
  async function download(at: number): Promise<number> {
    const { clock, random } = hosts[at]!;
    await sleep(
      clock,
      random.float() * START_SPREAD_MS + (others === 'late' && at >= firstOther ? LATE_MS : 0),
      new AbortController().signal,
    );
    const node = await start(at);
    const startMs = world.nowMs;
    const torrent = await node.add({ metainfo, contentRoot: '/data', mode: 'download', peers: started });
    started.push(node.listen);
    await torrent.waitFor(({ state }) => state === 'seeding');
    const tookMs = world.nowMs - startMs;
    creditBytes += node.reputation.traffic.sentBytes;
    await node.close();
    return tookMs;
  }

  for (let at = 0; at < SEEDS; at++) {
    const node = await world.complete(start(at));
    const torrent = await world.complete(node.add({ metainfo, contentRoot: '/data', mode: 'seed' }));
    await world.complete(torrent.waitFor(({ state }) => state === 'seeding'));
  }
  const times = await world.complete(
    Promise.all(Array.from({ length: LEECHES }, (_, at) => download(SEEDS + at))),
  );
  return {
    honestMs: median(times.slice(0, -OTHERS)),
    othersMs: median(times.slice(-OTHERS)),
    creditShare: creditBytes / (LEECHES * FILE_BYTES),
  };
}
