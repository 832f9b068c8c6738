import { Command } from 'commander';
import { absolutePath, collected, timeOption } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { type GetFlags, get } from '../../operations/torrent/get.ts';
import { watchDisk } from '../../operations/torrent/slow-disk.ts';
import { withNodeOptions } from './torrent-options.ts';

export function getCommand(perform: Perform): Command {
  return withNodeOptions(new Command('get'))
    .argument('<torrent...>', '.torrent file, its URL, or a magnet link in quotes')
    .option('-o, --output <dir>', 'download folder (default: the current folder)', absolutePath)
    .option(
      '--file <pattern>',
      "download only these files or folders, such as '*.iso'; repeatable",
      collected(String),
    )
    .option('--overwrite', 'replace existing files that differ; parts that match are kept')
    .option('--seed', 'keep seeding after the download, until Ctrl-C')
    .addOption(timeOption('--timeout', 'fail if the download takes longer than this', { max: '365d' }))
    .action((texts: string[], flags: GetFlags) =>
      perform(flags, (context) => get(watchDisk(context), texts, flags)),
    );
}
