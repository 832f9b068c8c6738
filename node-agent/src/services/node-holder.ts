/** Holds torrents in the agent's own BitTorrent node, and hashes completed content. */
import type { TorrentHolding } from '@skep/contract';
import type { Node } from '@skep/p2p-core';
import { type Host, sleep } from '@skep/p2p-core/host';
import { DiskCheck } from '../clients/disk-check.ts';
import { countersOf } from '../clients/skep.ts';
import type { Holder } from './torrents.ts';

/** Delay before the first retry of a failed torrent. It doubles with each retry. */
const firstRetryMs = 2_000;
const maxRetryMs = 60_000;

/** With `seedForMs`, a leech leaves the swarm that long after its download. It keeps reporting the result. */
export function nodeHolder({ host, node }: { host: Host; node: Node }, seedForMs?: number): Holder {
  return async (_infoHash, options, onComplete) => {
    const sinceMs = host.clock.now();
    const elapsedMs = () => Math.round(host.clock.now() - sinceMs);
    const torrent = await node.add(options);
    const end = new AbortController();
    const measured: Pick<TorrentHolding, 'firstPeerMs' | 'seconds' | 'sha256'> = {};

    async function follow(): Promise<void> {
      await torrent.waitFor(({ state, peers }) => peers.known > 0 || state === 'seeding');
      measured.firstPeerMs ??= elapsedMs();
      await torrent.waitFor(({ state }) => state === 'seeding');
      measured.seconds = elapsedMs() / 1_000;
      measured.sha256 = await new DiskCheck(host, torrent.info!, options.contentRoot).sha256();
      onComplete({ seconds: measured.seconds, sha256: measured.sha256 });
      if (seedForMs === undefined || options.mode === 'seed') return;
      await sleep(host.clock, seedForMs, end.signal);
      await torrent.stop();
    }

    /** Disk errors may be temporary. Wrong content stays wrong and is slow to hash, so it gets no retry. */
    async function followWithRetries(): Promise<void> {
      for (let waitMs = firstRetryMs; ; waitMs = Math.min(2 * waitMs, maxRetryMs)) {
        try {
          return await follow();
        } catch {
          if (torrent.status().error?.code.startsWith('content-')) return;
        }
        await sleep(host.clock, waitMs, end.signal);
        torrent.resume();
      }
    }

    void followWithRetries().catch(() => undefined);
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
        };
      },
      close: () => end.abort(),
      remove() {
        end.abort();
        return node.remove(torrent);
      },
    };
  };
}
