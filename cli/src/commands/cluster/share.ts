import type { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { type ShareFlags, share } from '../../operations/cluster/share.ts';
import { clusterCommand } from '../../operations/daemon/connect.ts';

export function shareCommand(perform: Perform): Command {
  return clusterCommand('share')
    .argument('<content>', 'file, folder, magnet link, or .torrent file or URL')
    .addOption(timeOption('--timeout', 'fail if no peer makes progress for this long', { byDefault: '2m' }))
    .action((content: string, flags: ShareFlags) =>
      perform(flags, (context) => share(context, content, flags)),
    );
}
