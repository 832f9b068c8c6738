/** `skep cp` copies a file or a folder from or to the node of a program. */

import { hasProcesses, rulesOf, runsProgram } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import type { Command } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { confirmDataLoss } from '../../basics/terminal/confirm.ts';
import { formatBytes, formatDuration, printable } from '../../basics/terminal/format.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { awaitNode, copyFromNode, copyToNode } from '../../operations/cluster/copy.ts';
import { disksOfNodes } from '../../operations/cluster/node-disks.ts';
import { type ClusterFlags, clusterCommand } from '../../operations/daemon/connect.ts';
import { findCluster } from '../../operations/daemon/find-cluster.ts';
import { instanceOf, notAProgram } from './program-node.ts';

const HELP = `
One side is NODE:PATH. A relative PATH starts in the node's SKEP_DATA. The copy uses the user and the files of the
program, and also works while the program is down.

If DEST is a folder, the copy goes into it. Otherwise it gets the name DEST. A SOURCE that is \`.\` or ends with \`/.\` means
the content of a folder, which becomes the content of DEST. DEST changes only when the whole copy has arrived.
A copy replaces a file, but never mixes two folders. It fails if the source changes meanwhile, or has a socket, a named
pipe or a device.

On AWS, the data passes through the tunnel of \`skep aws connect\`. That carries about 0.7 MB/s, so 1 GB takes 24 minutes.

  skep cp db-1:dump.rdb .                # one file
  skep cp db-1:. backup                  # all of SKEP_DATA
  skep nodes stop db-1                   # restore it, while the program is down
  skep cp --replace backup/. db-1:.
  skep nodes start db-1
`;

interface CopyFlags extends ClusterFlags {
  readonly replace?: true;
  readonly yes?: true;
}

export function cpCommand(perform: Perform): Command {
  return clusterCommand('cp', HELP)
    .argument('<source>', 'NODE:PATH, or a path on this computer')
    .argument('<dest>', 'a path on this computer, or NODE:PATH')
    .option('--replace', 'on the node, delete the files of a folder that the copy takes the place of')
    .option('-y, --yes', 'do not ask before --replace deletes files')
    .action((source: string, dest: string, flags: CopyFlags) =>
      perform(flags, (context) => copy(context, source, dest, flags)),
    );
}

/** As in scp, a colon after a slash belongs to a local path. */
function parseNodePath(text: string): { slot: string; path: string } | undefined {
  const [, slot, path] = /^([^/:]+):(.*)$/s.exec(text) ?? [];
  return slot === undefined ? undefined : { slot, path: path! };
}

async function copy(context: Context, source: string, dest: string, flags: CopyFlags): Promise<void> {
  const { host, output } = context;
  const [from, to] = [source, dest].map(parseNodePath);
  if (!from === !to)
    throw usageError(
      'Write exactly one side as NODE:PATH, as in `skep cp db-1:dump.rdb .`. Put ./ before a local name with a colon.',
    );
  if (from && flags.replace)
    throw usageError('--replace deletes only on a node. Remove it, and name a new folder.');
  if (flags.yes && !flags.replace) throw usageError('Only --replace asks for confirmation. Remove --yes.');
  // A variable that is not set leaves an empty path, or one that starts at the root.
  if (flags.replace && (to!.path === '' || /^\/+\.?$/.test(source)))
    throw usageError(
      '--replace needs both paths, as in `skep cp --replace backup/. db-1:.`. Check your variables.',
    );
  const { slot } = (from ?? to)!;
  const path = (from ?? to)!.path || '.';
  const { api, cluster } = await findCluster(context, flags);
  const isOnAws = instanceOf(cluster, slot) !== undefined;
  if (!runsProgram(slot)) throw notAProgram(slot);
  const { program } = await awaitNode(context, { api, cluster: cluster.name, slot });
  const isRunning = program !== undefined && hasProcesses(program);
  const stop = advisedCommand(['nodes', 'stop', slot], flags);
  // A running program would go on with its old files, and could write them over the backup.
  if (isRunning && flags.replace)
    throw usageError(`The program of ${slot} is running. Stop it first, with \`${stop}\`.`);
  const disks =
    flags.replace && rulesOf(cluster).hasDisks ? await disksOfNodes(api, cluster.name, [slot]) : [];
  if (disks.length > 0)
    await confirmDataLoss(context, {
      action: `replaces the files in ${path} on the disk of`,
      disks,
      yes: flags.yes,
    });

  const node = { api, cluster: cluster.name, slot, path, mayUseTunnel: isOnAws && flags.api === undefined };
  const startMs = host.clock.now();
  const copied = from
    ? await copyFromNode(context, node, dest)
    : await copyToNode(context, source, node, flags.replace ?? false);
  const tookMs = Math.round(host.clock.now() - startMs);
  if (from && copied.files === 0 && !path.startsWith('/'))
    output.note(
      'The copy has no file. A relative path starts in SKEP_DATA. For the folder in which the program starts, give the path that `pwd` prints in `skep exec`.',
    );
  output.result({ source, dest: copied.dest, files: copied.files, bytes: copied.bytes, tookMs });
  output.line(
    printable(
      `Copied ${source} to ${copied.dest} (${countOf(copied.files, 'file')}, ${formatBytes(copied.bytes)}) in ${formatDuration(tookMs)}.`,
    ),
  );
  if (isRunning && from && copied.files > 1)
    output.note(
      `The program was running, so its files may not fit together. For a backup, copy a snapshot, or first run \`${stop}\`.`,
    );
  if (isRunning && to) output.note('The program is running, so it may ignore or overwrite the copy.');
}
