/** Holds torrents in the agent's own BitTorrent node, hashes completed content, and repairs damaged downloads. */
import type { TorrentHolding, TorrentSettings } from '@skep/contract';
import { rateLimitsOf } from '@skep/contract/cluster/cluster';
import type { Host } from '@skep/host';
import { type Backoff, backoffMs, SerialQueue, sleep } from '@skep/host/timing';
import type { Node, Torrent } from '@skep/p2p-core';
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
    let settings: TorrentSettings | undefined;
    let hasCompleted = false;
    /** Orders the restarts and the removal. */
    const queue = new SerialQueue();
    const measured: Pick<TorrentHolding, 'firstPeerMs' | 'seconds' | 'sha256'> = {};

    async function follow(torrent: Torrent, signal: AbortSignal): Promise<void> {
      await torrent.waitFor(({ state, peers }) => peers.known > 0 || state === 'seeding');
      measured.firstPeerMs ??= elapsedMs();
      await torrent.waitFor('seeding');
      if (measured.sha256 === undefined) {
        measured.seconds ??= elapsedMs() / 1_000;
        const sha256 = await new DiskCheck(host, torrent.info!, options.contentRoot).sha256();
        // A restart during the hashing makes the result outdated.
        if (signal.aborted) return;
        measured.sha256 = sha256;
        if (!hasCompleted) onComplete({ seconds: measured.seconds, sha256 });
        hasCompleted = true;
      }
      if (options.mode === 'seed') return;
      if (seedForMs !== undefined) return sleep(host.clock, seedForMs, signal).then(() => torrent.stop());
      // A seeding torrent reports damage but never writes. This copy belongs to Skep, so download it again.
      await torrent.waitFor(
        ({ error, warning }) => error?.code === 'content-incomplete' || warning !== undefined,
      );
      delete measured.sha256;
      await sleep(host.clock, retry.firstMs, signal);
      await queue.run(() => (signal.aborted ? undefined : restart()));
    }

    /** Stops the torrent, and starts it again if the settings allow it. Hashes all files unless they are verified. */
    async function restart(): Promise<void> {
      end.abort();
      end = new AbortController();
      const { signal } = end;
      await node.remove(torrent, { keepState: true });
      if (settings?.stopped || signal.aborted) return;
      const limits = settings && rateLimitsOf(settings);
      torrent = await node.add({ ...options, ...limits, recheck: measured.sha256 === undefined });
      void followWithRetries(torrent, signal).catch(() => undefined);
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
          ...(settings?.stopped && { state: 'stopped', downloadRate: 0, uploadRate: 0 }),
        };
      },
      configure: (next) =>
        queue.run(() => {
          const wasStopped = settings?.stopped ?? false;
          settings = next;
          return next.stopped === wasStopped ? torrent.setLimits(rateLimitsOf(next)) : restart();
        }),
      verify: () =>
        queue.run(() => {
          delete measured.sha256;
          return restart();
        }),
      close: () => end.abort(),
      remove: () =>
        queue.run(() => {
          end.abort();
          return node.remove(torrent);
        }),
    };
  };
}
