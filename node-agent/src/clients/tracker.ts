/**
 * A small HTTP tracker (BEP 3, 23) for clusters with a mix of clients. Clients differ widely in how soon they
 * use the DHT, but all of them ask a tracker at once.
 */
import type { RunClient, ServeTracker } from '@skep/contract';
import type { Address, Host, HttpServer } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { infoHashesIn } from '@skep/p2p-core/discovery/tracker';
import { encodeBencode } from '@skep/p2p-core/wire';

const INTERVAL_SECONDS = 30;
/** Some clients announce only every five minutes, even if the interval is shorter. */
const EXPIRY_MS = 600_000;
const MAX_RETURNED = 50;
const POLL_MS = 100;
const TIMEOUT_MS = 5_000;

/** The path begins with `/announce`, because clients refuse any other tracker on loopback. */
export function announceUrl({ tracker, passkey }: Pick<RunClient, 'tracker' | 'passkey'>): string {
  return `http://${tracker.host}:${tracker.port}/announce/${passkey}`;
}

/**
 * Forwards requests to the tracker's current address. A client cannot change the announce URL of a running
 * torrent, so it announces to this relay if the tracker can move.
 */
export function serveRelay(
  host: Host,
  local: Address,
  current: () => Address | undefined,
): Promise<HttpServer> {
  return host.http.serve(local, async ({ url, signal }) => {
    const { pathname, search } = new URL(url);
    const tracker = current();
    if (tracker === undefined) return new Response(null, { status: 503 });
    const target = `http://${tracker.host}:${tracker.port}${pathname}${search}`;
    return host.http
      .fetch(target, { signal, timeoutMs: TIMEOUT_MS })
      .then(async (response) => new Response(await response.arrayBuffer(), { status: response.status }))
      .catch(() => new Response(null, { status: 503 }));
  });
}

/** The latest announces of one torrent, by passkey. */
type Swarm = Map<string, { readonly compact: number[]; readonly atMs: number }>;

/** Knows peers by their passkeys, because a local program can connect from any loopback address. */
export class Tracker {
  readonly #host: Pick<Host, 'clock' | 'random'>;
  /** IPv4 addresses by passkey. */
  #addresses = new Map<string, string>();
  #swarms = new Map<string, Swarm>();

  constructor(host: Pick<Host, 'clock' | 'random'>) {
    this.#host = host;
  }

  /** Replaces the peers and the torrents that the tracker accepts. */
  allow({ peers, infoHashes }: Omit<ServeTracker, 'kind'>): void {
    this.#addresses = new Map(peers.map(({ passkey, host }) => [passkey, host]));
    this.#swarms = new Map(infoHashes.map((each) => [each, this.#swarms.get(each) ?? new Map()]));
  }

  /** Serves `/announce/PASSKEY`, and the number of a torrent's peers at `/announce/PASSKEY/INFOHASH`. */
  answer(request: Request): Response {
    const { pathname, search, searchParams } = new URL(request.url);
    const [, action, passkey = '', counted] = pathname.split('/');
    if (action !== 'announce') return new Response(null, { status: 404 });
    const address = this.#addresses.get(passkey);
    if (address === undefined) return refuse('unknown passkey');
    const swarm = this.#swarms.get(counted ?? infoHashesIn(search).map(toHex)[0] ?? '');
    if (swarm === undefined) return refuse('unknown torrent');
    if (counted !== undefined) return Response.json(swarm.size);
    const port = Number(searchParams.get('port'));
    if (!(port >= 1 && port <= 0xffff)) return refuse('invalid port');
    const atMs = this.#host.clock.now();
    for (const [key, peer] of swarm)
      if (key === passkey || !this.#addresses.has(key) || atMs - peer.atMs > EXPIRY_MS) swarm.delete(key);
    const others = [...swarm.values()]
      .map(({ compact }) => ({ compact, order: this.#host.random.float() }))
      .sort((one, other) => one.order - other.order)
      .slice(0, MAX_RETURNED);
    if (searchParams.get('event') !== 'stopped')
      swarm.set(passkey, { compact: [...address.split('.').map(Number), port >> 8, port & 0xff], atMs });
    const peers = Uint8Array.from(others.flatMap(({ compact }) => compact));
    return new Response(encodeBencode({ interval: INTERVAL_SECONDS, peers }).slice());
  }
}

const refuse = (reason: string) => new Response(encodeBencode({ 'failure reason': reason }).slice());

/**
 * Resolves once the tracker accepts the announce URL and the torrent, and knows `minPeers` of its peers.
 * Rejects only if the signal aborts.
 */
export async function awaitSwarm(
  host: Host,
  { tracker, infoHash, minPeers }: { tracker: string; infoHash: string; minPeers: number },
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    const peers = await host.http
      .fetch(`${tracker}/${infoHash}`, { signal, timeoutMs: TIMEOUT_MS })
      .then((response) => response.json())
      .catch(() => undefined);
    if (typeof peers === 'number' && peers >= minPeers) return;
    await sleep(host.clock, POLL_MS, signal);
  }
}
