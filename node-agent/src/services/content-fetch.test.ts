/** Tests downloading from unreliable web servers, and seeding the result. */

import type { TorrentHolding } from '@skep/contract';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { createNode } from '@skep/p2p-core';
import { createMetainfo, encodeMetainfo } from '@skep/p2p-core/metainfo';
import { SimWorld } from '@skep/sim';
import { beforeEach, describe, expect, it } from 'vitest';
import { fetchContent } from './content-fetch.ts';
import { nodeHolder } from './node-holder.ts';
import { TorrentService } from './torrents.ts';

const content = Uint8Array.from({ length: 100_000 }, (_, index) => (index * 7 + (index >> 8)) & 0xff);
const CONTENT_URL = 'http://10.0.0.2:80/bees.bin';
const PATH = '/data/content/bees.bin';

let world: SimWorld;
let host: Host;
let ranges: (string | null)[];

beforeEach(() => {
  world = new SimWorld({ seed: 1 });
  host = world.createHost({ address: '10.0.0.1' });
  ranges = [];
});

/** Starts a web server. `answer` receives the start of the requested range. */
async function serve(answer: (from: number, request: Request) => Response): Promise<void> {
  const server = world.createHost({ address: '10.0.0.2' });
  const handler = (request: Request) => {
    const range = request.headers.get('range');
    ranges.push(range);
    return answer(Number(/^bytes=(\d+)-$/.exec(range ?? '')?.[1] ?? 0), request);
  };
  await world.complete(server.http.serve({ host: '10.0.0.2', port: 80 }, handler));
}

const partly = (from: number, bytes = content.length) =>
  new Response(content.slice(from, from + bytes), { status: from === 0 ? 200 : 206 });

const fetching = (signal = new AbortController().signal) =>
  fetchContent(host, {
    url: CONTENT_URL,
    path: PATH,
    lengthBytes: content.length,
    onProgress: () => undefined,
    signal,
  });
async function put(on: Host, at: string, bytes: Uint8Array): Promise<void> {
  await world.complete(on.files.makeDirectory(at.slice(0, at.lastIndexOf('/'))));
  await world.complete(on.files.append(at, bytes));
}

const onDisk = () => world.complete(host.files.read(PATH, 1_000_000));

describe('fetchContent', () => {
  it('resumes interrupted downloads as long as they make progress', async () => {
    await serve((from) => partly(from, 9_000));
    await world.complete(fetching());
    expect(await onDisk()).toEqual(content);
    expect(ranges.slice(0, 3)).toEqual([null, 'bytes=9000-', 'bytes=18000-']);
  });

  it('requests only the bytes that are not on disk', async () => {
    await put(host, PATH, content.slice(0, 60_000));
    await serve((from) => partly(from));
    await world.complete(fetching());
    await world.complete(fetching());
    expect(await onDisk()).toEqual(content);
    expect(ranges).toEqual(['bytes=60000-']);
  });

  it('restarts if the server ignores ranges or the local file is too long', async () => {
    await put(host, PATH, new Uint8Array(5));
    await serve(() => partly(0));
    await world.complete(fetching());
    expect(await onDisk()).toEqual(content);
    await put(host, PATH, new Uint8Array(5));
    await world.complete(fetching());
    expect(await onDisk()).toEqual(content);
    expect(ranges).toEqual(['bytes=5-', null]);
  });

  it.each([
    [403, 1],
    [404, 1],
    [500, 8],
  ])('gives up on status %i after %i attempts', async (status, times) => {
    await serve(() => new Response('', { status }));
    await expect(world.complete(fetching())).rejects.toThrow(`returned status ${status}`);
    expect(ranges).toHaveLength(times);
  });

  it('rejects a response that is longer than the torrent', async () => {
    await serve(() => new Response(new Uint8Array(content.length + 1)));
    await expect(world.complete(fetching())).rejects.toThrow('returned more than the 100000 bytes');
    expect(await world.complete(host.files.stat(PATH))).toBeUndefined();
  });

  it('stops when aborted', async () => {
    const end = new AbortController();
    await serve(() => {
      end.abort(new Error('enough'));
      return new Response('', { status: 500 });
    });
    await expect(world.complete(fetching(end.signal))).rejects.toThrow('enough');
  });
});

describe('a seed with a content URL', () => {
  async function holder() {
    const maker = world.createHost({ address: '10.0.0.3' });
    await put(maker, '/made/bees.bin', content);
    const metainfo = await world.complete(createMetainfo(maker, '/made/bees.bin', {}));
    const options = { listen: { host: '10.0.0.1', port: 6881 }, dht: false as const, dataDirectory: '/data' };
    const node = await world.complete(createNode({ host }, options));
    const holdings = new TorrentService(
      { host, holder: nodeHolder({ host, node }) },
      { dataDirectory: '/data', onEvent: () => undefined },
    );
    const infoHash = toHex(metainfo.info.infoHash);
    const encoded = Buffer.from(encodeMetainfo(metainfo)).toString('base64');
    const command = {
      kind: 'hold-torrent' as const,
      infoHash,
      magnet: `magnet:?xt=urn:btih:${infoHash}`,
      metainfo: encoded,
      contentUrl: CONTENT_URL,
    };
    return { holdings, command };
  }

  async function reported(
    holdings: TorrentService,
    is: (holding: TorrentHolding | undefined) => boolean,
  ): Promise<TorrentHolding[]> {
    const { signal } = new AbortController();
    for (let seconds = 0; seconds < 300 && !is(holdings.report().torrents[0]); seconds++) {
      await world.complete(sleep(host.clock, 1_000, signal));
    }
    return holdings.report().torrents;
  }

  it('reports downloading, then seeding', async () => {
    await serve((from) => partly(from, 30_000));
    const { holdings, command } = await holder();
    await world.complete(holdings.apply([command]));
    await world.complete(holdings.apply([command]));
    expect(holdings.report().torrents).toMatchObject([
      { infoHash: command.infoHash, name: 'bees.bin', state: 'downloading', lengthBytes: 100_000 },
    ]);
    const held = await reported(holdings, (holding) => holding?.sha256 !== undefined);
    expect(held).toMatchObject([
      { state: 'seeding', haveBytes: 100_000, sha256: toHex(host.compute.hash('sha256', content)) },
    ]);
  });

  it('reports an error if the content does not match the torrent', async () => {
    await serve(() => new Response(content.map((byte) => byte ^ 1)));
    const { holdings, command } = await holder();
    await world.complete(holdings.apply([command]));
    const held = await reported(holdings, (holding) => holding?.state === 'error');
    expect(held).toMatchObject([{ state: 'error', message: expect.stringContaining('differ') }]);
  });

  it('reports a failed download until the command is withdrawn', async () => {
    await serve(() => new Response('', { status: 403 }));
    const { holdings, command } = await holder();
    await world.complete(holdings.apply([command]));
    const held = await reported(holdings, (holding) => holding?.state === 'error');
    expect(held).toMatchObject([{ message: 'the content URL returned status 403' }]);
    await world.complete(holdings.apply([]));
    expect(holdings.report().torrents).toEqual([]);
  });
});
