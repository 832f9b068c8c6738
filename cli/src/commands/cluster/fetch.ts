import type { Command } from 'commander';
import { absolutePath, timeOption } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { type FetchFlags, fetchTorrent } from '../../operations/cluster/fetch.ts';
import { clusterCommand } from '../../operations/daemon/connect.ts';

export function fetchCommand(perform: Perform): Command {
  return clusterCommand('fetch')
    .argument('<torrent>', 'name of the torrent, its infohash, or a magnet link in quotes')
    .option('-o, --output <dir>', 'folder for the copy (default: the current folder)', absolutePath)
    .addOption(
      timeOption('--timeout', 'fail if the copy makes no progress for this long', { byDefault: '2m' }),
    )
    .action((torrent: string, flags: FetchFlags) =>
      perform(flags, (context) => fetchTorrent(context, torrent, flags)),
    );
}
