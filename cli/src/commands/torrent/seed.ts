import { basename, dirname } from 'node:path';
import { formatAddress } from '@skep/host';
import type { Torrent } from '@skep/p2p-core';
import { formatMagnet, type Metainfo, magnetOf, sizeOf } from '@skep/p2p-core/metainfo';
import { Command } from 'commander';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatBytes, printable } from '../../basics/terminal/format.ts';
import { aborted } from '../../basics/timing.ts';
import { type NodeFlags, openNode } from '../../operations/torrent/open-node.ts';
import { warnOfProxy } from '../../operations/torrent/proxy-warning.ts';
import { reporterFor, showUntilEnd } from '../../operations/torrent/seeding.ts';
import { watchDisk } from '../../operations/torrent/slow-disk.ts';
import { noteWarnings, readTorrentFile } from '../../operations/torrent/torrent-source.ts';
import { createWithProgress, hashesOf, printInfoHashes } from './torrent.ts';
import { withNodeOptions } from './torrent-options.ts';

interface SeedFlags extends NodeFlags {
  readonly torrent?: string;
}

export function seedCommand(perform: Perform): Command {
  return withNodeOptions(new Command('seed'))
    .argument('<path>', 'file or folder', absolutePath)
    .option('--torrent <file>', 'use this .torrent file instead of creating a new torrent', absolutePath)
    .action((path: string, flags: SeedFlags) =>
      perform(flags, (context) => seed(watchDisk(context), path, flags)),
    );
}

async function seed(context: Context, path: string, flags: SeedFlags): Promise<number> {
  const { host, output, interrupts } = context;
  warnOfProxy(context);
  if (flags.torrent === undefined && path.endsWith('.torrent'))
    output.note(
      `skep: This shares the .torrent file itself. To share its content: skep seed CONTENT --torrent ${printable(basename(path))}`,
    );
  const given = flags.torrent === undefined ? undefined : await readTorrentFile(host, flags.torrent);
  if (given !== undefined && given.info.name.normalize() !== basename(path).normalize()) {
    throw new CliError(
      'wrong-name',
      exitCodes.usage,
      `${flags.torrent} describes '${printable(given.info.name)}'. Use the path of the file or folder with that name.`,
    );
  }
  const metainfo = given ?? (await createWithProgress(context, path, {}));
  noteWarnings(output, metainfo.warnings);
  const node = await openNode(context, flags, metainfo.info.private);
  try {
    const torrent = await node.add({
      metainfo,
      contentRoot: dirname(path),
      mode: 'seed',
      trackers: flags.tracker ?? [],
      peers: flags.peer ?? [],
    });
    await showCheck(context, torrent);
    announceReady(context, metainfo, flags, node.listen);
    return await showUntilEnd(context, [{ torrent, problems: reporterFor(context, node, torrent, flags) }]);
  } finally {
    await node.close();
    if (interrupts.signal.aborted && !output.json) output.note('Stopped.');
  }
}

/** Shows progress until the torrent has checked its files, which takes minutes for large content. */
async function showCheck({ host, output, interrupts }: Context, torrent: Torrent): Promise<void> {
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const checked = torrent.waitFor(({ state, progress }) => {
    if (!interrupts.signal.aborted) board.show([{ label: 'checking', fraction: progress, detail: '' }]);
    return state === 'seeding';
  });
  await Promise.race([checked, aborted(interrupts.signal)]).finally(board.settle);
  interrupts.signal.throwIfAborted();
}

function announceReady(
  { output }: Context,
  metainfo: Metainfo,
  flags: SeedFlags,
  listen: { readonly host: string; readonly port: number },
): void {
  const { info, trackers, warnings } = metainfo;
  const link = magnetOf(metainfo);
  const isReachable = listen.host !== '0.0.0.0' && listen.host !== '::';
  const announced = [...new Set([...trackers.flat(), ...(flags.tracker ?? [])])];
  const magnet = formatMagnet({
    ...link,
    trackers: announced.map(withoutPassword),
    peers: isReachable ? [listen] : [],
  });
  output.result({
    ...hashesOf(link),
    name: info.name,
    lengthBytes: sizeOf(info),
    magnet,
    listen: formatAddress(listen),
    warnings,
  });
  output.line(`seeding   ${printable(info.name)}, ${formatBytes(sizeOf(info))}`);
  printInfoHashes(output, hashesOf(link));
  output.line(`magnet    ${magnet}`);
  output.line(`listening ${formatAddress(listen)}; press Ctrl-C to stop`);
  if (!flags.dht && !flags.lsd && announced.length === 0 && !isReachable)
    output.note('skep: Other clients cannot find this seed by themselves. Give them its address as a peer.');
}

/** Removes credentials from a tracker URL, because the magnet link will be shared. */
function withoutPassword(tracker: string): string {
  // `URL` would also rewrite the path.
  return tracker.replace(/^([^/\\]*[/\\]+)[^/?#]*@/, '$1');
}
