/** Holds torrents in the agent's own BitTorrent node, and hashes completed content. */
import type { TorrentHolding } from '@skep/contract';
import { rateLimitsOf } from '@skep/contract/cluster/cluster';
import type { Node, Torrent } from '@skep/p2p-core';
import type { Host } from '@skep/p2p-core/host';
import { type Backoff, backoffMs, sleep } from '@skep/p2p-core/timing';
import { DiskCheck } from '../clients/disk-check.ts';
import { countersOf } from '../clients/skep.ts';
import type { Holder } from './torrents.ts';

/** Resumes a torrent that has failed. */
const retry: Backoff = { firstMs: 2_000, maxMs: 60_000 };

/** With `seedForMs`, a leech leaves the swarm that long after its download. It keeps reporting the result. */
export function nodeHolder({ host, node }: { host: Host; node: Node }, seedForMs?: number): Holder {
  return async (_infoHash, options, onComplete) => {
    const sinceMs = host.clock.now();
    const elapsedMs = () => Math.round(host.clock.now() - sinceMs);
    let torrent = await node.add(options);
    let end = new AbortController();
    let isStopped = false;
    const measured: Pick<TorrentHolding, 'firstPeerMs' | 'seconds' | 'sha256'> = {};

    async function follow(torrent: Torrent, signal: AbortSignal): Promise<void> {
      await torrent.waitFor(({ state, peers }) => peers.known > 0 || state === 'seeding');
      measured.firstPeerMs ??= elapsedMs();
      await torrent.waitFor(({ state }) => state === 'seeding');
      if (measured.sha256 === undefined) {
        measured.seconds = elapsedMs() / 1_000;
        const sha256 = await new DiskCheck(host, torrent.info!, options.contentRoot).sha256();
        // A stop and a resume during the hashing start a second check.
        const isFirst = measured.sha256 === undefined;
        measured.sha256 = sha256;
        if (isFirst) onComplete({ seconds: measured.seconds, sha256 });
      }
      if (seedForMs === undefined || options.mode === 'seed') return;
      await sleep(host.clock, seedForMs, signal);
      await torrent.stop();
    }

    /** Disk errors may be temporary. Wrong content stays wrong and is slow to hash, so it gets no retry. */
    async function followWithRetries(torrent: Torrent, signal: AbortSignal): Promise<void> {
      for (let retries = 0; ; retries++) {
        try {
          return await follow(torrent, signal);
        } catch {
          if (torrent.status().error?.code.startsWith('content-')) return;
        }
        await sleep(host.clock, backoffMs(retry, retries), signal);
        torrent.resume();
      }
    }

    void followWithRetries(torrent, end.signal).catch(() => undefined);
    return {
      report() {
        const status = torrent.status();
        return {
          infoHash: status.infoHash,
          state: status.state,
          ...(status.name === undefined ? {} : { name: status.name }),
          lengthBytes: status.bytes.total,
          ...countersOf(status),
          ...(status.corruptBytes > 0 && { corruptBytes: status.corruptBytes }),
          ...measured,
          ...(isStopped && { state: 'stopped', downloadRate: 0, uploadRate: 0 }),
        };
      },
      async configure(settings) {
        const wasStopped = isStopped;
        isStopped = settings.stopped;
        if (isStopped && !wasStopped) {
          end.abort();
          await node.remove(torrent, { keepState: true });
        } else if (wasStopped && !isStopped) {
          torrent = await node.add(options);
          end = new AbortController();
          void followWithRetries(torrent, end.signal).catch(() => undefined);
        }
        torrent.setLimits(rateLimitsOf(settings));
      },
      close: () => end.abort(),
      remove() {
        end.abort();
        return node.remove(torrent);
      },
    };
  };
}
