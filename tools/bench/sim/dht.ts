/**
 * Simulates a large DHT on one core. Nodes join through three bootstrap nodes, exchange about two messages
 * per node per second, and finally look up announced keys. Throughput counts delivered messages, not
 * simulator events.
 */

import type { Host } from '@skep/host';
import type { Dht } from '@skep/p2p-core/discovery/dht';
import { createDht } from '@skep/p2p-core/discovery/dht';
import type { SimHost } from '@skep/sim';
import { SimWorld } from '@skep/sim';
import { liveBytes, shares } from './profile.ts';

export interface DhtBenchmarkOptions {
  /** @default 10 000 */
  readonly nodes?: number;
  readonly seed?: number;
}

const PORT = 6881;
const BOOTSTRAP_NODES = 3;
const START_INTERVAL_MS = 2;
/** A lookup takes about 20 queries (40 messages). Pings bring the total to about two messages per second. */
const LOOKUP_INTERVAL_MS = 40_000;
const PING_INTERVAL_MS = 1_500;
const STEADY_MS = 60_000;
const PROFILED_MS = 20_000;
const SEARCHES = 100;
/** Only one node in this many classifies its messages. Doing so on all nodes would distort the timing. */
const SAMPLE_EVERY = 64;

/** Maps source files to layers in the CPU profile. */
const layers: Readonly<Record<string, RegExp>> = {
  engine:
    /sim\/src\/host\/(event-queue|slot-heap|driver|sim-process|sim-host|sim-world|random-stream|trace)\.ts$/,
  'network model': /sim\/src\/host\//,
  DHT: /(host|p2p-core)\/src\//,
  benchmark: /bench\/sim\//,
};

/** Runs all phases and prints a line for each. */
export async function benchmarkDht(options: DhtBenchmarkOptions = {}): Promise<void> {
  const { nodes = 10_000, seed = 1 } = options;
  const scene = new Scene(nodes, seed);
  const join = await scene.measure(() => scene.join());
  console.log(`join      ${describe(join)}`);
  await scene.advance(30_000);
  scene.startTraffic();
  await scene.advance(10_000);
  scene.resetKinds();
  const steady = await scene.measure(() => scene.advance(STEADY_MS));
  const perNodeSecond = steady.delivered / nodes / (steady.virtualMs / 1_000);
  console.log(`steady    ${describe(steady)}, ${perNodeSecond.toFixed(2)} messages per node per second`);
  console.log(`mix       ${scene.mix()} of received messages, including responses`);
  console.log(`memory    ${(scene.bytesPerNode() / 1_024).toFixed(1)} KiB per node`);
  const found = await scene.search();
  console.log(`lookups   ${found} of ${SEARCHES} announced keys found`);
  const parts = await shares(layers, () => scene.advance(PROFILED_MS));
  console.log(
    `time      ${parts.map(([layer, share]) => `${layer} ${(share * 100).toFixed(0)} %`).join(', ')}`,
  );
  console.log(`trace     ${scene.traceHash()}`);
}

interface Measured {
  readonly delivered: number;
  readonly virtualMs: number;
  /** CPU time of all threads, including garbage collection. */
  readonly cpuMs: number;
}

function describe({ delivered, virtualMs, cpuMs }: Measured): string {
  const rate = Math.round((delivered / cpuMs) * 1_000).toLocaleString('en-US');
  const speed = (virtualMs / cpuMs).toFixed(1);
  return `${delivered.toLocaleString('en-US')} delivered, ${rate} per CPU second; ${speed} times real time`;
}

class Scene {
  readonly #world: SimWorld;
  readonly #nodes: number;
  readonly #heapBefore = liveBytes();
  readonly #hosts: SimHost[] = [];
  readonly #dhts: Dht[] = [];
  /** Number of messages that the sampled nodes received, by kind. */
  readonly #kinds = new Map<string, number>();

  constructor(nodes: number, seed: number) {
    this.#nodes = nodes;
    this.#world = new SimWorld({ seed, network: { latencyMs: { minMs: 10, maxMs: 50 } } });
  }

  async join(): Promise<void> {
    const bootstrap = Array.from({ length: BOOTSTRAP_NODES }, (_, i) => ({ host: addressOf(i), port: PORT }));
    for (let i = 0; i < this.#nodes; i++) {
      const host = this.#world.createHost({ address: addressOf(i) });
      const seen =
        i % SAMPLE_EVERY === SAMPLE_EVERY - 1 ? watched(host, (message) => this.#noteKind(message)) : host;
      const created = createDht({ host: seen }, { local: { host: host.address, port: PORT }, bootstrap });
      this.#hosts.push(host);
      this.#dhts.push(await this.#world.complete(created));
      await this.advance(START_INTERVAL_MS);
    }
  }

  /** Makes every node periodically look up random keys and ping random nodes. */
  startTraffic(): void {
    const addresses = this.#dhts.map(({ local }) => local);
    for (const [i, dht] of this.#dhts.entries()) {
      const { clock, random } = this.#hosts[i]!;
      const repeat = (intervalMs: number, act: () => void): void => {
        const tick = (): void => {
          act();
          clock.setTimer(intervalMs, tick);
        };
        clock.setTimer(random.float() * intervalMs, tick);
      };
      repeat(LOOKUP_INTERVAL_MS, () => dht.findPeers(random.bytes(20), ignore));
      repeat(PING_INTERVAL_MS, () => {
        dht.addNodes([addresses[Math.floor(random.float() * this.#nodes)]!]);
      });
    }
  }

  resetKinds(): void {
    this.#kinds.clear();
  }

  /** Formats the percentage of each message kind. */
  mix(): string {
    const total = [...this.#kinds.values()].reduce((sum, count) => sum + count, 0);
    return [...this.#kinds]
      .sort((a, b) => b[1] - a[1])
      .map(([kind, count]) => `${kind} ${((count / total) * 100).toFixed(0)} %`)
      .join(', ');
  }

  async advance(ms: number): Promise<void> {
    await this.#world.run({ untilMs: this.#world.nowMs + ms });
  }

  /** Announces keys and looks them up from other nodes. Returns the number found. */
  async search(): Promise<number> {
    const { random } = this.#hosts[0]!;
    let found = 0;
    for (let k = 0; k < SEARCHES; k++) {
      const key = random.bytes(20);
      const announcer = this.#dhts[(k * 37) % this.#nodes]!;
      const seeker = this.#dhts[(k * 101 + 7) % this.#nodes]!;
      await this.#world.complete(
        new Promise<void>((resolve) => {
          const stop = announcer.announce(key, 5_000 + k, () => {
            stop();
            resolve();
          });
        }),
      );
      const ports = new Set<number>();
      await this.#world.complete(
        new Promise<number>((resolve) => {
          seeker.findPeers(key, (peers) => peers.forEach(({ port }) => void ports.add(port)), resolve);
        }),
      );
      if (ports.has(5_000 + k)) found++;
    }
    return found;
  }

  /** Retained memory per node, including its Host. */
  bytesPerNode(): number {
    return (liveBytes() - this.#heapBefore) / this.#nodes;
  }

  async measure(work: () => Promise<void>): Promise<Measured> {
    const before = { delivered: this.#delivered(), virtualMs: this.#world.nowMs, cpu: process.cpuUsage() };
    await work();
    const { user, system } = process.cpuUsage(before.cpu);
    return {
      delivered: this.#delivered() - before.delivered,
      virtualMs: this.#world.nowMs - before.virtualMs,
      cpuMs: (user + system) / 1_000,
    };
  }

  traceHash(): string {
    return this.#world.traceHash();
  }

  #noteKind(message: Uint8Array): void {
    const kind = kindOf(message);
    this.#kinds.set(kind, (this.#kinds.get(kind) ?? 0) + 1);
  }

  #delivered(): number {
    let messages = 0;
    for (const dht of this.#dhts) messages += dht.stats().messagesIn;
    return messages;
  }
}

/** Wraps `host` to call `onMessage` for each received datagram. */
function watched(host: SimHost, onMessage: (message: Uint8Array) => void): Host {
  const { clock, random, net, http, files, databases, payload, compute } = host;
  return {
    clock,
    random,
    http,
    files,
    databases,
    payload,
    compute,
    net: {
      connectTcp: (...parameters) => net.connectTcp(...parameters),
      listenTcp: (...parameters) => net.listenTcp(...parameters),
      joinMulticast: (...parameters) => net.joinMulticast(...parameters),
      resolve: (name) => net.resolve(name),
      bindUdp: (local, handle) =>
        net.bindUdp(local, (message, from) => {
          onMessage(message);
          handle(message, from);
        }),
    },
  };
}

const latin1 = new TextDecoder('latin1');

/** Classifies a query by its method, and a response by its fields. Only get_peers responses have a token. */
function kindOf(message: Uint8Array): string {
  const text = latin1.decode(message);
  if (text.startsWith('d1:ad')) {
    if (text.includes('9:get_peers')) return 'lookup';
    if (text.includes('9:find_node')) return 'join and refresh';
    return text.includes('4:ping') ? 'ping' : 'announce';
  }
  if (text.includes('5:token')) return 'lookup';
  return text.includes('5:nodes') ? 'join and refresh' : 'ping';
}

function addressOf(i: number): string {
  const n = i + 1;
  return `10.${n >> 16}.${(n >> 8) & 255}.${n & 255}`;
}

function ignore(): void {}
