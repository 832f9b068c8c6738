/** Helpers for index nodes in the simulator. */
import type { Address, Database, Host, HttpHandler } from '@skep/host';
import type { TorrentInfo } from '@skep/p2p-core/metainfo';
import { openIndexStore, startIndexNode } from '@skep/p2p-core/search';
import { encodeRows, rowOf } from '@skep/p2p-core/search/testing';
import { SimWorld } from '@skep/sim';
import { partsOf } from '../../../sim/src/cluster/watched-host.ts';

export const PATH = '/data/index.sqlite';
export const HOUR_MS = 3_600_000;
export const addressOf = (ordinal: number): Address => ({ host: `10.0.0.${ordinal + 1}`, port: 6882 });

/** Runs the world for exactly this long. */
export async function advance(world: SimWorld, durationMs: number): Promise<void> {
  await world.complete(new Promise<void>((resolve) => world.at(world.nowMs + durationMs, resolve)));
}

/** Decorates each database that a host opens. */
export function withDatabase(host: Host, change: (database: Database) => Partial<Database>): Host {
  const open = async (path: string) => {
    const database = await host.databases.open(path);
    return { ...database, ...change(database) };
  };
  return { ...partsOf(host), databases: { open } };
}

/** Decorates the handler of each server that a host starts. */
export function withHandler(host: Host, change: (handler: HttpHandler) => HttpHandler): Host {
  const { http } = host;
  return {
    ...partsOf(host),
    http: {
      fetch: (...call) => http.fetch(...call),
      serve: (at, handler) => http.serve(at, change(handler)),
    },
  };
}

export interface Exchange {
  readonly url: URL;
  readonly sent: Uint8Array;
  readonly received: Uint8Array;
}

/** Shows each successful request to `onExchange` before the caller gets the answer. */
export function withExchanges(host: Host, onExchange: (exchange: Exchange) => unknown): Host {
  const fetch: Host['http']['fetch'] = async (url, init) => {
    const response = await host.http.fetch(url, init);
    if (!response.ok) return response;
    const received = new Uint8Array(await response.arrayBuffer());
    await onExchange({ url: new URL(url), sent: (init?.body ?? new Uint8Array(0)) as Uint8Array, received });
    return new Response(received);
  };
  return { ...partsOf(host), http: { fetch, serve: (...call) => host.http.serve(...call) } };
}

/** Starts one index node for each list of torrents. `connect` makes them partners. A round trip takes 50 ms. */
export async function startReplicas(
  contents: readonly (readonly TorrentInfo[])[],
  decorate = (host: Host) => host,
) {
  const world = new SimWorld({ seed: 1, network: { latencyMs: 25 } });
  const addresses = contents.map((_, ordinal) => addressOf(ordinal));
  const hosts = addresses.map(({ host }) => world.createHost({ address: host }));
  const starts = hosts.map(async (host, ordinal) => {
    const store = await openIndexStore(host, PATH);
    await store.add(contents[ordinal]!);
    await store.close();
    return startIndexNode({ host: decorate(host) }, { listen: addresses[ordinal]!, path: PATH });
  });
  const nodes = await world.complete(Promise.all(starts));
  const connect = () => {
    for (const [ordinal, node] of nodes.entries()) node.setPartners(addresses.toSpliced(ordinal, 1));
  };
  const rowCounts = () => nodes.map((node) => node.stats().rows);
  return {
    world,
    addresses,
    hosts,
    nodes,
    connect,
    rowCounts,
    client: world.createHost({ address: '10.0.1.1' }),
  };
}

/**
 * Gives two replicas the torrents, and counts the bytes of URLs and bodies until every replica has read every other.
 * The goal is twice the bytes of the missing rows, plus 1 KiB per request.
 */
export async function measureTraffic(replicas: number, infos: readonly TorrentInfo[]) {
  const neededBytes = (replicas - 2) * encodeRows(infos.map(rowOf)).length;
  const traffic = { neededBytes, bytes: 0, rowBytes: 0, goalBytes: 2 * neededBytes };
  const contents = Array.from({ length: replicas }, (_, ordinal) => (ordinal < 2 ? infos : []));
  const { world, connect, rowCounts } = await startReplicas(contents, (host) =>
    withExchanges(host, ({ url, sent, received }) => {
      traffic.bytes += url.href.length + sent.length + received.length;
      traffic.goalBytes += 1024;
      if (url.pathname === '/rows') traffic.rowBytes += received.length;
    }),
  );
  connect();
  await world.run({ untilMs: 60_000, until: () => rowCounts().every((rows) => rows === infos.length) });
  await advance(world, replicas * 1_000);
  return traffic;
}
