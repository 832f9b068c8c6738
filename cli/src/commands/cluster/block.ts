import { toHex } from '@skep/host/bytes';
import type { Command } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';
import { readTorrentSource } from '../../operations/torrent/torrent-source.ts';

interface BlockFlags extends ClusterFlags {
  readonly undo?: boolean;
}

export function blockCommand(perform: Perform): Command {
  return clusterCommand('block')
    .description('Hide a torrent from the searches of a cluster, or list the hidden torrents')
    .argument('[torrent]', 'infohash, magnet link or .torrent file')
    .option('--undo', 'let searches find the torrent again')
    .action((text: string | undefined, flags: BlockFlags) =>
      perform(flags, (context) => (text === undefined ? list(context, flags) : block(context, text, flags))),
    );
}

async function block(context: Context, text: string, flags: BlockFlags): Promise<void> {
  const source = await readTorrentSource(context.host, text);
  const infoHash = toHex((source.kind === 'magnet' ? source.magnet : source.metainfo.info).infoHash);
  const { api, cluster } = await connectToCluster(context, flags);
  await api[flags.undo ? 'unblockTorrent' : 'blockTorrent']({ params: { cluster, infoHash } });
  context.output.result({ infoHash, isBlocked: !flags.undo });
  context.output.line(
    flags.undo ? `Unblocked ${infoHash}.` : `Searches now hide ${infoHash}. Its peers keep sharing it.`,
  );
}

async function list(context: Context, flags: BlockFlags): Promise<void> {
  if (flags.undo) throw usageError('--undo needs the torrent to unblock.');
  const { api, cluster } = await connectToCluster(context, flags);
  const blocked = await api.listBlocked({ params: { cluster } });
  context.output.result(blocked);
  for (const line of blocked.length > 0 ? blocked : ['No torrent is blocked.']) context.output.line(line);
}
