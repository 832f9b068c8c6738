/**
 * A small HTTP tracker (BEP 3, 23) for clusters with a mix of clients. Clients differ widely in how soon they
 * use the DHT, but all of them ask a tracker at once.
 */
import { toHex } from '@skep/p2p-core/bytes';
import { type Address, type Host, type HttpHandler, sleep } from '@skep/p2p-core/host';
import { encodeBencode } from '@skep/p2p-core/wire';

const intervalSeconds = 30;
/** Some clients announce only every five minutes, even if the interval is shorter. */
const expiryMs = 600_000;
const maxReturned = 50;
const maxSwarms = 20_000;
/** One machine must not fill the tracker with invented infohashes. */
const maxSwarmsPerCreator = 1_000;
const pollMs = 100;

export const announceUrl = ({ host, port }: Address): string => `http://${host}:${port}/announce`;

/** Serves `/announce`, and `/swarms/INFOHASH`, which is found once a peer has announced that torrent. */
export function createTracker({ clock, random }: Pick<Host, 'clock' | 'random'>): HttpHandler {
  /** Peers by infohash and address. Each machine has its own address, so it gets one entry. */
  const swarms = new Map<string, Map<string, { compact: number[]; atMs: number }>>();
  /** Infohashes by the address that announced them first. */
  const created = new Map<string, Set<string>>();
  let sweptAtMs = clock.now();
  const refuse = (reason: string) => new Response(encodeBencode({ 'failure reason': reason }).slice());

  function dropExpiredSwarms(): void {
    sweptAtMs = clock.now();
    for (const [creator, infoHashes] of created) {
      for (const infoHash of infoHashes) {
        if ([...swarms.get(infoHash)!.values()].some(({ atMs }) => sweptAtMs - atMs <= expiryMs)) continue;
        swarms.delete(infoHash);
        infoHashes.delete(infoHash);
      }
      if (infoHashes.size === 0) created.delete(creator);
    }
  }

  return (request, remote) => {
    const { pathname, search, searchParams } = new URL(request.url);
    if (pathname !== '/announce') {
      return new Response(null, { status: swarms.has(pathname.replace('/swarms/', '')) ? 204 : 404 });
    }
    const infoHash = infoHashIn(search);
    const port = Number(searchParams.get('port'));
    if (infoHash.length !== 40 || !(port >= 1 && port <= 0xffff)) return refuse('invalid info_hash or port');
    if (!swarms.has(infoHash)) {
      if (clock.now() - sweptAtMs > expiryMs) dropExpiredSwarms();
      const own = created.get(remote.host) ?? new Set();
      if (swarms.size >= maxSwarms || own.size >= maxSwarmsPerCreator) return refuse('too many torrents');
      created.set(remote.host, own.add(infoHash));
      swarms.set(infoHash, new Map());
    }
    const swarm = swarms.get(infoHash)!;
    const atMs = clock.now();
    for (const [host, peer] of swarm)
      if (host === remote.host || atMs - peer.atMs > expiryMs) swarm.delete(host);
    const others = [...swarm.values()]
      .map(({ compact }) => ({ compact, order: random.float() }))
      .sort((one, other) => one.order - other.order)
      .slice(0, maxReturned);
    if (searchParams.get('event') !== 'stopped') {
      swarm.set(remote.host, {
        compact: [...remote.host.split('.').map(Number), port >> 8, port & 0xff],
        atMs,
      });
    }
    const peers = Uint8Array.from(others.flatMap(({ compact }) => compact));
    return new Response(encodeBencode({ interval: intervalSeconds, peers }).slice());
  };
}

/** Resolves once the tracker knows a peer of the torrent. Rejects only if the signal aborts. */
export async function awaitSwarm(
  host: Host,
  tracker: Address,
  infoHash: string,
  signal: AbortSignal,
): Promise<void> {
  const url = new URL(`/swarms/${infoHash}`, announceUrl(tracker)).href;
  for (;;) {
    const response = await host.http.fetch(url, { signal, timeoutMs: 5_000 }).catch(() => undefined);
    await response?.text().catch(() => undefined);
    if (response?.ok) return;
    await sleep(host.clock, pollMs, signal);
  }
}

/** URLSearchParams cannot read the infohash, because it decodes the bytes as UTF-8. */
function infoHashIn(query: string): string {
  const parts = /[?&]info_hash=([^&]*)/.exec(query)?.[1]?.match(/%[0-9a-f]{2}|./gi) ?? [];
  return toHex(
    Uint8Array.from(parts, (part) =>
      part.length === 3 ? Number.parseInt(part.slice(1), 16) : part.charCodeAt(0),
    ),
  );
}
