/** Runs one cell with the `skep` command, the other client and `skep torrent tracker`. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { type SwarmCounts, scrape } from '@skep/p2p-core/discovery/tracker';
import { formatMagnet, magnetOf, parseMetainfo } from '@skep/p2p-core/metainfo';
import { startCli } from 'skep/testing';
import { serveFolder } from '../../../p2p-core/src/testing/web-server.ts';
import { freePort } from '../../setup/free-port.ts';
import { pause } from '../clients/client.ts';
import type { TestNetwork } from '../clients/network.ts';
import { type Cell, knowsV2 } from './cells.ts';

/** Covers a short last piece, file boundaries inside pieces, a file of less than one piece and a single byte. */
const files = { 'a.bin': 1_500_017, 'sub/b c.bin': 400_002, 'sub/d': 20_003, 'sub/deeper/e': 1 };
const NAME = 'content';
export const CELL_TIMEOUT_MS = 120_000;

function write(path: string, bytes: Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, bytes);
}

/** Rejects unless the leech ends with the same bytes as the original. Leaves no process and no file. */
export async function runCell(cell: Cell, network: TestNetwork): Promise<void> {
  const run = new CellRun(cell, network);
  const timeout = Promise.withResolvers<never>();
  const timer = setTimeout(() => timeout.reject(new Error(`Timed out while ${run.step}`)), CELL_TIMEOUT_MS);
  try {
    await Promise.race([run.transfer(), timeout.promise]);
  } finally {
    clearTimeout(timer);
    await run.close();
  }
}

class CellRun {
  /** For the message of a timeout. */
  step = 'starting';
  readonly #cell: Cell;
  readonly #network: TestNetwork;
  readonly #scratch = mkdtempSync(join(tmpdir(), 'skep-matrix-'));
  readonly #host = createNodeHost();
  readonly #cleanups: (() => Promise<unknown>)[] = [() => this.#host.close()];
  #isClosed = false;

  constructor(cell: Cell, network: TestNetwork) {
    this.#cell = cell;
    this.#network = network;
  }

  async transfer(): Promise<void> {
    const { client, direction, format, source } = this.#cell;
    const { host } = this.#network;
    const [original, copy, file] = [
      this.#path('original'),
      this.#path('copy'),
      this.#path('content.torrent'),
    ];
    for (const [path, length] of Object.entries(files))
      write(join(original, NAME, path), randomBytes(length));
    const { urls } = JSON.parse(await this.#skep('torrent', 'tracker', '--host', host, '--port', '0').line());
    const [udp, http] = urls as [string, string];
    const web = source === 'web-seed' ? await serveFolder(original, { host }) : undefined;
    if (web !== undefined) this.#cleanups.push(web.stop);
    const options = [
      '--format',
      format,
      '--piece-length',
      '64K',
      '--tracker',
      http,
      ...(web ? ['--web-seed', web.url] : []),
    ];
    await this.#skep('torrent', 'create', join(original, NAME), '-o', file, ...options).line();
    const { info } = parseMetainfo(this.#host.compute, readFileSync(file));
    // rTorrent expects the padding on the disk and on the web server.
    for (const { path, length, isPadding } of knowsV2(client) ? [] : info.files)
      if (isPadding) write(join(original, path), new Uint8Array(length));
    const link = { ...magnetOf({ info, trackers: [[udp]] }), displayName: undefined };
    // rTorrent rejects a link with a v2 infohash.
    const magnet = formatMagnet(knowsV2(client) ? link : { ...link, infoHashV2: undefined });

    this.step = 'the seed got ready';
    const startSeed = direction === 'we-seed' ? this.#startSkep : this.#startClient;
    await startSeed(file, web ? this.#path('relay') : original);
    await web?.stop();
    this.step = 'the seed announced itself';
    // After a quick download, libtorrent may still be listed as a leech.
    const isListed = ({ seeds, leeches }: SwarmCounts) => seeds + leeches > 0;
    while (!isListed(await scrape(this.#host, http, info.infoHash))) await pause(100);
    this.step = 'the leech downloaded';
    await (direction === 'we-seed' ? this.#startClient : this.#startSkep)(
      source === 'magnet' ? magnet : file,
      copy,
    );
    for (const path of Object.keys(files))
      if (!readFileSync(join(copy, NAME, path)).equals(readFileSync(join(original, NAME, path))))
        throw new Error(`${path} differs from the original`);
  }

  /** Resolves when Skep has all content. It then keeps seeding. */
  readonly #startSkep = async (torrent: string, directory: string): Promise<void> => {
    const { link } = this.#cell;
    const options = [
      ...[
        '--host',
        this.#network.host,
        '--no-dht',
        '--no-lsd',
        '--transport',
        link === 'utp' ? 'utp' : 'tcp',
      ],
      ...['--encryption', link === 'encrypted' ? 'require' : 'prefer'],
    ];
    const isOriginal = directory === this.#path('original');
    const command = isOriginal
      ? ['seed', join(directory, NAME), '--torrent']
      : ['get', '--seed', '-o', directory];
    const { error } = JSON.parse(await this.#skep(...command, torrent, ...options).line());
    if (error !== undefined) throw new Error(`skep: ${error.message}`);
  };

  /** Like `#startSkep`. */
  readonly #startClient = async (torrent: string, directory: string): Promise<void> => {
    const { client, link, source } = this.#cell;
    const { clientHost: host, commandPrefix } = this.#network;
    const stateDirectory = this.#path('client');
    for (const folder of [stateDirectory, directory]) mkdirSync(folder, { recursive: true });
    const running = await client.start({
      torrent,
      directory,
      stateDirectory,
      host,
      commandPrefix,
      port: await freePort(),
      hasUdpTracker: source === 'magnet',
      transport: link === 'utp' ? 'utp' : 'tcp',
      ...(link === 'encrypted' && { encryption: 'require' }),
    });
    if (this.#isClosed) await running.stop();
    this.#cleanups.push(running.stop);
    await running.complete;
  };

  #skep(...args: string[]) {
    if (this.#isClosed) throw new Error('The cell has ended');
    const running = startCli([...args, '--json'], this.#path('state'));
    this.#cleanups.push(() => (running.child.kill('SIGKILL') ? running.finished : Promise.resolve()));
    return running;
  }

  #path(name: string): string {
    return join(this.#scratch, name);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const cleanup of this.#cleanups.reverse()) await cleanup();
    rmSync(this.#scratch, { recursive: true, force: true });
  }
}
