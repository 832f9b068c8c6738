/**
 * Transfers content in both directions between the `skep` CLI and other BitTorrent clients. The peers find
 * each other by direct address, through an HTTP or UDP tracker, or through a DHT with two Skep bootstrap nodes.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fromHex } from '@skep/host/bytes';
import { createNodeHost } from '@skep/host/node';
import { createNode, type Node } from '@skep/p2p-core';
import { createDht, type Dht } from '@skep/p2p-core/discovery/dht';
import { scrape } from '@skep/p2p-core/discovery/tracker';
import { startCli } from 'skep/testing';
import { afterAll, beforeAll, describe, expect, type TestContext, test, vi } from 'vitest';
import { freePort } from '../setup/free-port.ts';
import { aria2 } from './clients/aria2.ts';
import { type Client, type ClientJob, waitForPort } from './clients/client.ts';
import { libtorrent } from './clients/libtorrent.ts';
import { openTestNetwork } from './clients/network.ts';
import { opentracker } from './clients/opentracker.ts';
import { transmission } from './clients/transmission.ts';

/** Covers a short last piece, file boundaries inside pieces, an empty file and a one-byte file. */
const files = { 'a.bin': 1_500_017, 'sub/b.bin': 400_001, 'sub/empty': 0, 'sub/deeper/c': 1 };
const ENCRYPTED = "magnet, Skep's UDP tracker and required encryption";
const methods = [
  '.torrent and a direct peer',
  '.torrent and a tracker',
  'magnet and the DHT',
  ENCRYPTED,
] as const;
type Method = (typeof methods)[number];
/** Transmission is slow to search the DHT and to start transfers. */
const TIMEOUT_MS = 300_000;
/** Transmission trusts a DHT only if it knows more than eight of its nodes. */
const DHT_NODES = 12;

const network = openTestNetwork();
const { host, clientHost } = network;

const nodeHost = createNodeHost();
const bootstrapNodes: Node[] = [];
const extraNodes: Dht[] = [];

beforeAll(async () => {
  for (let index = 0; index < 2; index++) {
    const bootstrap = bootstrapNodes.map((node) => node.listen);
    bootstrapNodes.push(
      await createNode({ host: nodeHost }, { listen: { host, port: 0 }, dht: { bootstrap } }),
    );
  }
  while (bootstrapNodes.length + extraNodes.length < DHT_NODES) {
    const bootstrap = bootstrapNodes.map((node) => node.listen);
    extraNodes.push(await createDht({ host: nodeHost }, { local: { host, port: 0 }, bootstrap }));
  }
});

afterAll(async () => {
  for (const dht of extraNodes) dht.close();
  for (const node of bootstrapNodes) await node.close();
  await nodeHost.close();
  network.close();
});

/** One test's directory and processes. */
class Fixture {
  readonly directory = mkdtempSync(join(tmpdir(), 'skep-interop-'));
  readonly name: string;
  readonly #cleanups: (() => Promise<unknown>)[] = [];

  /** The tests share one DHT, so each needs a unique name to get its own infohash. */
  constructor(name: string, { onTestFinished }: TestContext) {
    // This also runs after a timeout. A leftover client would keep Vitest from exiting.
    onTestFinished(() => this.#cleanUp());
    this.name = name;
    for (const [path, length] of Object.entries(files)) {
      const file = join(this.original, name, path);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, randomBytes(length));
    }
    mkdirSync(this.copy);
  }

  get original(): string {
    return join(this.directory, 'original');
  }

  get copy(): string {
    return join(this.directory, 'copy');
  }

  skep(...args: string[]) {
    const running = startCli([...args, '--json'], join(this.directory, 'state'));
    this.#cleanups.push(() => {
      running.child.kill('SIGKILL');
      return running.finished;
    });
    return running;
  }

  /** Creates the .torrent file and returns the settings that each side needs to find the other. */
  async prepare(method: Method) {
    const file = join(this.directory, 'content.torrent');
    const create = async (...more: string[]) =>
      JSON.parse(
        await this.skep('torrent', 'create', join(this.original, this.name), '-o', file, ...more).line(),
      );
    const { infoHash } = await create();
    const port = await freePort();
    const magnet = `magnet:?xt=urn:btih:${infoHash}`;
    if (method === '.torrent and a direct peer') {
      return {
        file,
        forLeech: file,
        skepArgs: ['--no-dht', '--peer', `${clientHost}:${port}`],
        client: { port },
        waitForSeed: async () => {},
      };
    }
    if (method === '.torrent and a tracker') {
      const tracker = await opentracker.start(host, infoHash, join(this.directory, 'tracker'));
      this.#cleanups.push(tracker.stop);
      await create('--tracker', tracker.url, '--force');
      // Wait for the seed to announce. If Skep announces first, it does not retry for half an hour.
      const waitForSeed = () => tracker.waitForSeed();
      return { file, forLeech: file, skepArgs: ['--no-dht'], client: { port }, waitForSeed };
    }
    if (method === ENCRYPTED) {
      const { urls } = JSON.parse(
        await this.skep('torrent', 'tracker', '--host', host, '--port', '0').line(),
      );
      await create('--tracker', urls[0], '--force');
      const hasSeed = async () => (await scrape(nodeHost, urls[1], fromHex(infoHash)!)).seeds > 0;
      return {
        file,
        forLeech: `${magnet}&tr=${encodeURIComponent(urls[0])}`,
        skepArgs: ['--no-dht'],
        client: { port, hasUdpTracker: true, encryption: 'require' as const },
        waitForSeed: () => vi.waitUntil(hasSeed, { timeout: TIMEOUT_MS, interval: 200 }),
      };
    }
    const addresses = bootstrapNodes.map(({ listen }) => `${listen.host}:${listen.port}`);
    const skepArgs = addresses.flatMap((address) => ['--dht-bootstrap', address]);
    const client = { port, dhtNode: bootstrapNodes[0]!.listen };
    return { file, forLeech: magnet, skepArgs, client, waitForSeed: async () => {} };
  }

  async start(client: Client, job: Omit<ClientJob, 'host' | 'commandPrefix' | 'stateDirectory'>) {
    const stateDirectory = join(this.directory, 'client');
    mkdirSync(stateDirectory);
    const running = await client.start({
      ...job,
      host: clientHost,
      commandPrefix: network.commandPrefix,
      stateDirectory,
    });
    this.#cleanups.push(running.stop);
    await waitForPort(clientHost, job.port);
    return running;
  }

  expectCopy(options: { createsEmptyFiles: boolean }): void {
    for (const [path, length] of Object.entries(files)) {
      const copy = join(this.copy, this.name, path);
      if (length === 0 && !options.createsEmptyFiles && !existsSync(copy)) continue;
      const isSame = readFileSync(copy).equals(readFileSync(join(this.original, this.name, path)));
      expect({ path, isSame }).toEqual({ path, isSame: true });
    }
  }

  async #cleanUp(): Promise<void> {
    for (const cleanup of this.#cleanups.reverse()) await cleanup();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

const clients = [transmission, libtorrent, aria2];
const cases = methods
  .flatMap((method) => clients.map((client) => ({ client, method, name: client.name })))
  .reverse();

describe.concurrent.each(cases)('$name, using $method', { timeout: TIMEOUT_MS }, ({ client, method }) => {
  const slug = `${client.name}-${methods.indexOf(method)}`;

  test('downloads from skep seed', async (context) => {
    const fixture = new Fixture(`${slug}-down`, context);
    const { file, forLeech, skepArgs, client: job } = await fixture.prepare(method);
    const running = await fixture.start(client, { ...job, torrent: forLeech, directory: fixture.copy });
    const path = join(fixture.original, fixture.name);
    const seed = fixture.skep('seed', path, '--torrent', file, '--host', host, ...skepArgs);
    const failed = seed.finished.then(({ stderr }) => Promise.reject(new Error(`skep exited: ${stderr}`)));
    await Promise.race([running.complete, failed]);
    fixture.expectCopy(client);
  });

  test('seeds to skep get', async (context) => {
    const fixture = new Fixture(`${slug}-up`, context);
    const { file, forLeech, skepArgs, client: job, waitForSeed } = await fixture.prepare(method);
    const running = await fixture.start(client, { ...job, torrent: file, directory: fixture.original });
    await running.complete;
    await waitForSeed();
    const get = fixture.skep('get', forLeech, '-o', fixture.copy, '--host', host, ...skepArgs);
    const { code, stdout, stderr } = await get.finished;
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(JSON.parse(stdout)).toMatchObject({ verified: true, bytes: 1_900_019 });
    fixture.expectCopy({ createsEmptyFiles: true });
  });
});
