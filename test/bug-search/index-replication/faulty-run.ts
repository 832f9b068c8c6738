/**
 * One seeded run of 2 to 5 index nodes. In each round, seeds announce torrents while random faults strike. Then the
 * seeds leave, so that they cannot repair anything, and the faults end. The invariants must hold 10 s later.
 */

import { type Host, RandomStream, randomInt } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import type { TorrentInfo } from '@skep/p2p-core/metainfo';
import { searchIndex, startAnnouncer } from '@skep/p2p-core/search';
import { decodeHashes, infoNamed, seeded } from '@skep/p2p-core/search/testing';
import { SimWorld } from '@skep/sim';
import { type Planted, plantedBugs } from './planted.ts';
import { Replica } from './replica.ts';
import { addressOf, advance, type Exchange, HOUR_MS, withExchanges } from './world.ts';

const ROUNDS = 2;
const FAULTY_MS = 12_000;
const QUIET_MS = 10_000;
const FAULTS_PER_ROUND = 6;
const TORRENTS_PER_ROUND = 12;

export const invariants = {
  kept: 'an acknowledged row is on every replica',
  equal: 'all replicas hold the same rows',
  numbers: 'no change number is used twice',
  private: 'no private torrent is in an index',
  found: 'every replica has caught up, and finds its rows',
};

export interface RunResult {
  readonly violations: { invariant: string; detail: string }[];
  /** The faults, in order. */
  readonly story: string[];
  /** Number of rows that had to survive. */
  readonly promisedRows: number;
  readonly traceHash: string;
}

/** The same seed repeats the run. */
export function runWithFaults(seed: number, planted?: Planted): Promise<RunResult> {
  return new FaultyRun(seed, planted === undefined ? (host) => host : plantedBugs[planted]).run();
}

class FaultyRun {
  readonly #world: SimWorld;
  readonly #random: RandomStream;
  readonly #network = { lossRate: 0 };
  readonly #replicas: Replica[];
  readonly #violations: RunResult['violations'] = [];
  readonly #story: string[] = [];
  readonly #promised = new Set<string>();
  /** The addresses of the replicas that lost their data in this round. One replica always keeps its data. */
  readonly #wiped = new Set<string>();

  constructor(seed: number, decorate: (host: Host) => Host) {
    this.#world = new SimWorld({ seed, network: this.#network });
    this.#random = new RandomStream(seed, 'index faults');
    const addresses = Array.from({ length: this.#pick([2, 3, 3, 5]) }, (_, ordinal) => addressOf(ordinal));
    this.#replicas = addresses.map((listen, ordinal) => {
      const host = this.#world.createHost({
        address: listen.host,
        clockSkewMs: this.#random.between(-48, 48) * HOUR_MS,
        disk: { latencyMs: this.#pick([1, 20, 200]) },
      });
      return new Replica(host, { listen, partners: addresses.toSpliced(ordinal, 1), decorate });
    });
  }

  async run(): Promise<RunResult> {
    await this.#world.complete(Promise.all(this.#replicas.map((replica) => replica.start())));
    for (let round = 0; round < ROUNDS; round++) await this.#round(round);
    const traceHash = this.#world.traceHash();
    return { violations: this.#violations, story: this.#story, promisedRows: this.#promised.size, traceHash };
  }

  async #round(round: number): Promise<void> {
    const world = this.#world;
    const endMs = world.nowMs + FAULTY_MS;
    const someTime = () => this.#random.between(world.nowMs, endMs);
    const infos = Array.from({ length: TORRENTS_PER_ROUND }, (_, number) =>
      infoNamed(`round${round} ${number || 'private'}`, { isPrivate: number === 0 }),
    );
    const acknowledgements: { name: string; by: string }[] = [];
    const seeds = [1, 2].map((number) => {
      const seed = world.createHost({ address: `10.1.${round}.${number}` });
      const host = withExchanges(seed, (exchange) => {
        for (const { name } of infos.filter((info) => acknowledges(exchange, info)))
          acknowledgements.push({ name, by: exchange.url.hostname });
      });
      const torrents = new Map();
      for (const info of infos)
        if (this.#random.chance(0.6)) world.at(someTime(), () => torrents.set(...seeded(info)));
      startAnnouncer({ host, node: { torrents } }).setIndexNodes(
        this.#replicas.map((_, at) => addressOf(at)),
      );
      // The announcer never sends a private torrent, but another program might.
      const { host: ip, port } = addressOf(number - 1);
      seed.http
        .fetch(`http://${ip}:${port}/info`, { method: 'POST', body: infos[0]!.infoBytes })
        .catch(() => {});
      return seed;
    });
    this.#wiped.clear();
    for (let count = 0; count < FAULTS_PER_ROUND; count++) world.at(someTime(), () => this.#strike(endMs));
    await advance(world, FAULTY_MS);
    for (const seed of seeds) seed.crash();
    await advance(world, QUIET_MS);
    // This is stricter than the design: one acknowledgement from a replica that kept its disk is enough.
    for (const { name, by } of acknowledgements) if (!this.#wiped.has(by)) this.#promised.add(name);
    await this.#check(round);
  }

  #strike(latestEndMs: number): void {
    const world = this.#world;
    const replica = this.#pick(this.#replicas);
    const { host, running } = replica;
    const others = this.#replicas.filter((other) => other !== replica).map((other) => other.host.address);
    const cutPower = () => {
      for (const each of this.#replicas) each.crash('machine');
    };
    const harmless = {
      partition: () => world.partition([host.address], others),
      'one-way cut': () => world.cutOneWay([host.address], others),
      'packet loss': () => Object.assign(this.#network, { lossRate: 0.2 }),
      pause: () => host.pause(),
      kill: () => replica.crash('process'),
      'power loss': () => replica.crash('machine'),
      'power loss everywhere': cutPower,
      'full disk': () => running?.shaped.setConditions({ disk: { full: true } }),
      'failing disk': () =>
        running?.shaped.setConditions({ disk: { writeErrorRate: 0.5, readErrorRate: 0.05 } }),
    };
    const wiping = {
      'empty disk': () => replica.restore(0),
      'restored backup': () => replica.restore(this.#random.float()),
      'all rows expire': () => Object.assign(replica, { sleptMs: replica.sleptMs + 25 * HOUR_MS }),
    };
    const mayWipe = others.some((other) => !this.#wiped.has(other));
    const [name, begin] = this.#pick(Object.entries<() => unknown>({ ...harmless, ...(mayWipe && wiping) }));
    if (name in wiping) this.#wiped.add(host.address);
    const endMs = Math.min(latestEndMs, world.nowMs + this.#pick([100, 2_000, FAULTY_MS]));
    this.#story.push(`${Math.round(world.nowMs)} to ${Math.round(endMs)} ms: ${name} at ${host.address}`);
    const alive = this.#replicas.filter((each) => each.host.state !== 'dead');
    const undo = begin();
    const killed = alive.filter((each) => each.host.state === 'dead');
    world.at(endMs, () => {
      if (typeof undo === 'function') undo();
      if (name === 'packet loss') this.#network.lossRate = 0;
      host.resume();
      running?.shaped.setConditions({});
      for (const each of killed) void each.start();
    });
  }

  async #check(round: number): Promise<void> {
    const contents = this.#replicas.map((replica) => replica.names());
    const all = new Set(contents.flatMap((names) => [...names]));
    const client = this.#world.createHost({ address: `10.2.${round}.1` });
    for (const [ordinal, { host, running, reusedNumbers }] of this.#replicas.entries()) {
      const names = contents[ordinal]!;
      const expectNone = (invariant: string, [...wrong]: Iterable<string>) => {
        if (wrong.length > 0)
          this.#violations.push({ invariant, detail: `round ${round}, ${host.address}: ${wrong}` });
      };
      expectNone(invariants.kept, missing(this.#promised, names));
      expectNone(invariants.equal, missing(all, names));
      expectNone(invariants.numbers, reusedNumbers);
      expectNone(
        invariants.private,
        [...names].filter((name) => name.endsWith('private')),
      );
      const { rows, isCaughtUp } = await this.#world.complete(
        searchIndex(client, [addressOf(ordinal)], `round${round}`),
      );
      const expected = new Set([...names].filter((name) => name.startsWith(`round${round}`)));
      const found = new Set(rows.map(({ name }) => name));
      expectNone(invariants.found, [...missing(expected, found), ...missing(found, expected)]);
      if (!isCaughtUp || running?.node.stats().rows !== names.size)
        expectNone(invariants.found, ['wrong stats']);
    }
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.#random, choices.length)]!;
  }
}

function missing(wanted: Set<string>, present: Set<string>): string[] {
  return [...wanted].filter((name) => !present.has(name));
}

function acknowledges({ url, sent, received }: Exchange, info: TorrentInfo): boolean {
  if (url.pathname === '/info') return equalBytes(sent, info.infoBytes);
  const isIn = (list: Uint8Array) =>
    decodeHashes(list, Infinity).some((hash) => equalBytes(hash, info.infoHash));
  return isIn(sent) && !isIn(received);
}
