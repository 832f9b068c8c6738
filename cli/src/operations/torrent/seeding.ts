/** Shows the status and the problems of running torrents. */
import { countOf } from '@skep/contract/words';
import { formatAddress } from '@skep/host';
import { isOffline } from '@skep/host/node';
import { sleep } from '@skep/host/timing';
import { type Node, type Torrent, TorrentError, type TorrentStatus } from '@skep/p2p-core';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatBytes, formatRate, printable } from '../../basics/terminal/format.ts';
import { bootstrapNodes, type NodeFlags } from './open-node.ts';
import { ProblemReporter } from './torrent-problems.ts';
import { noteWarnings } from './torrent-source.ts';

const EVERY_MS = 500;

export function reporterFor(
  { host, env }: Context,
  { dht, portMapping }: Node,
  torrent: Torrent,
  flags: NodeFlags,
): ProblemReporter {
  return new ProblemReporter(
    () => host.clock.now(),
    () => ({
      isOffline: isOffline(env),
      isPrivate: torrent.info?.private === true,
      isPortClosed: portMapping?.state === 'failed',
      forwardedPort: portMapping?.state === 'mapped' ? portMapping.publicPort : undefined,
      hasNamedPeers: flags.peer !== undefined,
      silentDhtNodes: dht?.stats().nodes === 0 ? bootstrapNodes(env, flags).map(formatAddress) : [],
    }),
  );
}

/**
 * Shows the seeding status until Ctrl-C. Resolves with the exit status, which is `failed` if content is
 * missing at that point. Rejects with `TorrentError` if the disk fails.
 */
export async function showUntilEnd(
  { host, output, interrupts }: Context,
  seeds: readonly { readonly torrent: Torrent; readonly problems: ProblemReporter }[],
): Promise<number> {
  const { signal } = interrupts;
  const isLive = output.progress.isTTY === true && !output.json;
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const lastShown = new Map<Torrent, Pick<TorrentStatus, 'error' | 'warning'>>();
  const noteChanges = (torrent: Torrent): TorrentStatus => {
    const status = torrent.status();
    const { error, warning } = lastShown.get(torrent) ?? {};
    const notes = status.warning === undefined || status.warning === warning ? [] : [status.warning];
    if (status.error?.message !== error?.message)
      notes.push(status.error?.message ?? 'The content has been restored. Seeding all pieces again.');
    if (notes.length > 0) board.settle();
    noteWarnings(output, notes);
    lastShown.set(torrent, status);
    return status;
  };
  while (!signal.aborted) {
    const rows = seeds.map(({ torrent, problems }) => {
      if (torrent.status().state === 'error') throw torrentFailure(torrent.status());
      const status = noteChanges(torrent);
      const { name, progress, uploadBytesPerSecond, uploadedBytes, peers } = status;
      problems.report(status, board.print);
      const detail = `↑ ${formatRate(uploadBytesPerSecond)}  ${formatBytes(uploadedBytes)} total  ${countOf(peers.connected, 'peer')}`;
      return {
        label: seeds.length === 1 ? 'seeding' : `seeding ${printable(name!)}`,
        fraction: progress,
        detail,
      };
    });
    if (isLive) board.show(rows);
    await sleep(host.clock, EVERY_MS, signal).catch(() => undefined);
  }
  board.settle();
  // Stopping checks the files once more, which can reveal a new error.
  await Promise.all(seeds.map(({ torrent }) => torrent.stop()));
  const errors = seeds.flatMap(({ torrent }) => noteChanges(torrent).error ?? []);
  return errors.length === 0 ? exitCodes.ok : exitCodes.failed;
}

export function torrentFailure({ error }: Pick<TorrentStatus, 'error'>): TorrentError {
  return new TorrentError(error?.code ?? 'failed', error?.message ?? 'The torrent stopped.');
}
