/**
 * Tests our DHT with libtorrent's on real sockets. Each joins through the other and finds the other's peers.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createDht, type Dht, type SurveyAnswer } from '@skep/p2p-core/discovery/dht';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const python = '/usr/bin/python3';
const isMissing = spawnSync(python, ['-c', 'import libtorrent']).status !== 0;
const isRequired = process.env.SKEP_TEST_ALL === '1';

interface Message {
  port?: number;
  found?: string;
  samples?: string[];
  peers?: [string, number][];
}

/** A libtorrent process that prints JSON lines. */
class LibtorrentDht {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #listeners = new Set<(message: Message) => void>();
  readonly listening: Promise<number>;

  constructor(bootstrap: string) {
    const script = join(import.meta.dirname, 'libtorrent-dht.py');
    this.#child = spawn(python, [script, bootstrap], { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#exited = new Promise((resolve) => this.#child.once('exit', resolve));
    createInterface({ input: this.#child.stdout! }).on('line', (line) => {
      for (const listener of [...this.#listeners]) listener(JSON.parse(line));
    });
    this.listening = this.next((message) => message.port);
  }

  announce(infoHash: string): void {
    this.#child.stdin!.write(`announce ${infoHash}\n`);
  }

  /** Retries until it finds a peer, because an announcement takes time to reach the nodes. */
  async find(infoHash: string): Promise<[string, number][]> {
    for (;;) {
      const peers = this.next((message) => (message.found === infoHash ? message.peers : undefined));
      this.#child.stdin!.write(`find ${infoHash}\n`);
      const named = await peers;
      if (named.length > 0) return named;
    }
  }

  sample(port: number): Promise<string[]> {
    this.#child.stdin!.write(`sample ${'00'.repeat(20)} ${port}\n`);
    return this.next((message) => message.samples);
  }

  next<T>(pick: (message: Message) => T | undefined): Promise<T> {
    return new Promise((resolve) => {
      const listener = (message: Message): void => {
        const picked = pick(message);
        if (picked === undefined) return;
        this.#listeners.delete(listener);
        resolve(picked);
      };
      this.#listeners.add(listener);
    });
  }

  async close(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }
}

function firstPeer(dht: Dht, infoHash: Uint8Array): Promise<{ host: string; port: number }> {
  return new Promise((resolve) => {
    const cancel = dht.findPeers(
      infoHash,
      ([peer]) => {
        cancel();
        resolve(peer!);
      },
      undefined,
      { wantedPeers: 1, firstDelayMs: 100, maxDelayMs: 1_000 },
    );
  });
}

/** Repeats a lookup until the routing table has at least `nodes` entries. */
function waitForNodes(dht: Dht, nodes: number): Promise<void> {
  return new Promise((resolve) => {
    const cancel = dht.findPeers(
      new Uint8Array(20).fill(0x33),
      () => {},
      () => {
        if (dht.stats().nodes < nodes) return;
        cancel();
        resolve();
      },
      { wantedPeers: 1, firstDelayMs: 50, maxDelayMs: 100 },
    );
  });
}

describe('DHT with libtorrent', () => {
  if (isMissing) {
    it.skipIf(!isRequired)('needs python3-libtorrent, which is missing', () => {
      throw new Error('python3-libtorrent is missing. Install it, or unset SKEP_TEST_ALL.');
    });
    return;
  }

  const host = createNodeHost();
  const nodes: Dht[] = [];
  let libtorrent: LibtorrentDht;
  let libtorrentPort = 0;
  const start = async (bootstrap: readonly { host: string; port: number }[]): Promise<Dht> => {
    const dht = await createDht({ host }, { local: { host: '127.0.0.1', port: 0 }, bootstrap });
    nodes.push(dht);
    return dht;
  };

  beforeAll(async () => {
    const first = await start([]);
    for (let index = 0; index < 3; index++) await start([first.local]);
    libtorrent = new LibtorrentDht(`127.0.0.1:${first.local.port}`);
    libtorrentPort = await libtorrent.listening;
  });

  afterAll(async () => {
    for (const node of nodes) node.close();
    await libtorrent.close();
    await host.close();
  });

  it('libtorrent finds a peer that Skep announced', async () => {
    nodes[2]!.announce(new Uint8Array(20).fill(0x11), 4111);
    expect(await libtorrent.find('11'.repeat(20))).toContainEqual(['127.0.0.1', 4111]);
  });

  it('Skep finds a peer that libtorrent announced', async () => {
    libtorrent.announce('22'.repeat(20));
    const peer = await firstPeer(nodes[3]!, new Uint8Array(20).fill(0x22));
    expect(peer).toEqual({ host: '127.0.0.1', port: libtorrentPort });
  });

  it('libtorrent reads a sample of the infohashes that Skep stores', async () => {
    nodes[1]!.announce(new Uint8Array(20).fill(0x44), 4444);
    expect(await libtorrent.sample(nodes[1]!.local.port)).toContain('44'.repeat(20));
  });

  it('Skep reads a sample of the infohashes that libtorrent stores', async () => {
    const address = { host: '127.0.0.1', port: libtorrentPort };
    const target = new Uint8Array(20).fill(0x55);
    const dht = await start([address]);
    await new Promise((resolve) => dht.announce(target, 4555, resolve));
    const answer = await new Promise<SurveyAnswer | undefined>((resolve) =>
      dht.survey(address, { method: 'sample_infohashes', target }, resolve),
    );
    expect(answer?.infoHashes).toContainEqual(target);
    expect(answer?.intervalMs).toBe(600_000);
  });

  it('a new node joins with libtorrent as its only bootstrap node', async () => {
    const newcomer = await start([{ host: '127.0.0.1', port: libtorrentPort }]);
    expect(await firstPeer(newcomer, new Uint8Array(20).fill(0x11))).toEqual({
      host: '127.0.0.1',
      port: 4111,
    });
    await waitForNodes(newcomer, 4);
  });
});
