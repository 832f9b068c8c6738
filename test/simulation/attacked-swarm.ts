/** A simulated swarm with attackers, without agents or a control API. Honest nodes do the measuring. */
import { attacksWithoutEnd } from '@skep/contract';
import { type Address, shuffle } from '@skep/host';
import { createNode, type Node, type NodeOptions, type Torrent } from '@skep/p2p-core';
import { type AttackOptions, createAttacker } from '@skep/p2p-core/attacks';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { type SimHost, SimWorld } from '@skep/sim';

export interface Workload {
  readonly seed?: number;
  readonly seeds: number;
  readonly leeches: number;
  readonly mebibytes: number;
  /** @default 64 */
  readonly pieceKib?: number;
  /** The upload limit of every node. @default 40, which gives four regular slots */
  readonly kibPerSecond?: number;
  /** Options of the honest nodes. */
  readonly options?: Partial<NodeOptions>;
  readonly attack?: Pick<AttackOptions, 'behaviour'> & {
    peers?: number;
    identities?: number;
    subnets?: number;
  };
  /** When the honest leeches start. @default 0 */
  readonly leechesAtMs?: number;
}

export interface Member {
  readonly host: SimHost;
  readonly node: Node;
  torrent?: Torrent;
  /** Set when the download is complete. The member then leaves, as in a cluster with `seedFor: 0s`. */
  seconds?: number;
}

const PATH = '/data/film.bin';
const LIMIT_MS = 3_600_000;

export const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);

export async function attackedSwarm(workload: Workload) {
  const { seed = 1, attack, kibPerSecond = 40, leechesAtMs = 0 } = workload;
  const world = new SimWorld({ seed, network: { latencyMs: { minMs: 5, maxMs: 40 } } });
  const honestCount = workload.seeds + workload.leeches;
  const addresses: Address[] = Array.from(
    { length: honestCount + (attack ? (attack.peers ?? 1) : 0) },
    (_, at) => ({ host: `10.1.${at}.1`, port: 6881 }),
  );
  const targets = addresses.slice(0, honestCount).map((address) => ({ ...address, role: 'peer' }));

  async function start(listen: Address, at: number): Promise<Member> {
    const host = world.createHost({ address: listen.host });
    const options = { listen, dht: false, uploadBytesPerSecond: 1024 * kibPerSecond } as const;
    if (at < honestCount)
      return { host, node: await createNode({ host }, { ...options, ...workload.options }) };
    const { node, setRoster } = await createAttacker({ host }, options, {
      identities: 100,
      subnets: 10,
      ...attack!,
      index: at - honestCount,
    });
    setRoster({ targets, accomplices: addresses.slice(honestCount).filter((other) => other !== listen) });
    return { host, node };
  }

  const members = await world.complete(Promise.all(addresses.map(start)));
  const [honest, attackers] = [members.slice(0, honestCount), members.slice(honestCount)];
  const [seeds, leeches] = [honest.slice(0, workload.seeds), honest.slice(workload.seeds)];
  for (const { host } of seeds)
    host.disk.putSynthetic(PATH, { seed: 'film', length: workload.mebibytes * 2 ** 20 });
  const metainfo = await world.complete(
    createMetainfo(seeds[0]!.host, PATH, { pieceLength: 1024 * (workload.pieceKib ?? 64) }),
  );
  for (const member of seeds) {
    member.torrent = await world.complete(member.node.add({ metainfo, contentRoot: '/data', mode: 'seed' }));
    await world.complete(member.torrent.waitFor(({ state }) => state === 'seeding'));
  }

  const stays = typeof attack?.behaviour === 'string' && attacksWithoutEnd(attack.behaviour);

  async function download(member: Member): Promise<void> {
    const sinceMs = world.nowMs;
    const peers = shuffle(member.host.random, [...addresses]);
    const torrent = await member.node.add({ metainfo, contentRoot: '/data', mode: 'download', peers });
    member.torrent = torrent;
    // A test may remove the torrent first.
    if (!(await torrent.waitFor(({ state }) => state === 'seeding').catch(() => false))) return;
    member.seconds = (world.nowMs - sinceMs) / 1_000;
    if (leeches.includes(member) || !stays) await member.node.remove(torrent);
  }

  for (const member of [...leeches, ...attackers]) {
    const atMs = (leeches.includes(member) ? leechesAtMs : 0) + 1_000 * member.host.random.float();
    world.at(world.nowMs + atMs, () => void download(member));
  }

  const honestHosts = new Set(targets.map(({ host }) => host));
  const totals = { received: 0, sent: 0, taken: 0 };
  for (const { node } of honest)
    node.reputation.onTransfer((peer, received, sent) => {
      totals.received += received;
      totals.sent += sent;
      if (!honestHosts.has(peer)) totals.taken += sent;
    });

  async function runUntil(until: () => boolean): Promise<void> {
    await world.run({ until, untilMs: LIMIT_MS });
    if (!until()) throw new Error('The downloads did not get that far within an hour.');
  }

  return {
    world,
    seeds,
    leeches,
    honest,
    attackers,
    runFor: (seconds: number) => world.run({ untilMs: world.nowMs + 1_000 * seconds }),
    /** Runs until these members are complete, and returns their median time in seconds. */
    async finish(group: readonly Member[]): Promise<number> {
      await runUntil(() => group.every(({ seconds }) => seconds !== undefined));
      return group.map(({ seconds }) => seconds!).sort((a, b) => a - b)[group.length >> 1]!;
    },
    /** The part of the honest nodes' upload that went to attackers so far. */
    attackerShare: () => totals.taken / totals.sent,
    /** Runs through the middle third of the honest downloads, and returns the attackers' share in that time. */
    async attackerBusyShare(): Promise<number> {
      const wantedBytes = leeches.length * metainfo.info.length;
      await runUntil(() => totals.received >= wantedBytes / 3);
      const before = { ...totals };
      await runUntil(() => totals.received >= (2 * wantedBytes) / 3);
      return (totals.taken - before.taken) / (totals.sent - before.sent);
    },
  };
}
