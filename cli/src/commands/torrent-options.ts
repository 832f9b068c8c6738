/** The options that `seed` and `get` share, and the node they make of them. */
import { createNode, type Node } from '@skep/p2p-core';
import { addressFamily } from '@skep/p2p-core/host';
import { createNodeHost, isOffline } from '@skep/p2p-core/host/node';
import { type Command, InvalidArgumentError } from 'commander';
import {
  collected,
  type HostAndPort,
  parseHostAndPort,
  parsePort,
  parseRate,
  parseTracker,
} from '../arguments.ts';
import type { Context } from '../context.ts';
import { checkNames } from './torrent-source.ts';

export interface NodeFlags {
  readonly json?: boolean;
  readonly host: string;
  readonly port: number;
  readonly tracker?: readonly string[];
  readonly dhtBootstrap?: readonly HostAndPort[];
  /** False by --no-dht. */
  readonly dht: boolean;
  /** False by --no-lsd. */
  readonly lsd: boolean;
  readonly peer?: readonly HostAndPort[];
  readonly uploadLimit?: number;
  readonly downloadLimit?: number;
}

/** Where BitTorrent clients enter the public DHT. */
const publicRouters: readonly HostAndPort[] = [
  { host: 'router.bittorrent.com', port: 6881 },
  { host: 'dht.transmissionbt.com', port: 6881 },
  { host: 'dht.libtorrent.org', port: 25401 },
  { host: 'router.utorrent.com', port: 6881 },
];

export function withNodeOptions(command: Command): Command {
  return command
    .option('--host <ip>', 'address to listen at and connect from', parseIpLiteral, '0.0.0.0')
    .option('--port <port>', 'TCP and UDP port to listen at; 0 is any free one', parsePort, 0)
    .option('--tracker <url>', 'announce there too; may be repeated', collected(parseTracker))
    .option('--peer <host:port>', 'connect to this peer; may be repeated', collected(parseHostAndPort))
    .option(
      '--dht-bootstrap <host:port>',
      'enter the DHT there, not at its public routers; may be repeated',
      collected(parseHostAndPort),
    )
    .option('--no-dht', 'neither ask nor serve the DHT')
    .option('--no-lsd', 'do not look for peers in the local network')
    .option('--upload-limit <rate>', 'bytes a second, as in 512K or 2M; 0 is unlimited', parseRate)
    .option('--download-limit <rate>', 'bytes a second, as in 512K or 2M; 0 is unlimited', parseRate)
    .option('--json', 'print one JSON object for programs');
}

/** Starts the node. `isPrivate` torrents are for their trackers alone (BEP 27). */
export async function openNode(
  { host, env, output }: Pick<Context, 'host' | 'env' | 'output'>,
  flags: NodeFlags,
  isPrivate: boolean,
): Promise<Node> {
  const routers = isOffline(env) ? [] : publicRouters;
  const isAnyHost = flags.host === '0.0.0.0' || flags.host === '::';
  // Trackers name peers by the address that their announce came from.
  const own = isAnyHost ? host : createNodeHost({ outgoingHost: flags.host });
  const bootstrap = flags.dhtBootstrap ?? routers;
  checkNames({ host, output }, flags.dhtBootstrap, '--dht-bootstrap');
  checkNames({ host, output }, flags.peer, '--peer');
  const node = await createNode(
    { host: own },
    {
      listen: { host: flags.host, port: flags.port },
      dht: flags.dht && !isPrivate ? { bootstrap } : false,
      localDiscovery: flags.lsd && !isPrivate,
      ...(flags.uploadLimit ? { uploadBytesPerSecond: flags.uploadLimit } : {}),
      ...(flags.downloadLimit ? { downloadBytesPerSecond: flags.downloadLimit } : {}),
    },
  );
  if (node.localDiscoveryError !== undefined)
    output.note(
      `skep: Cannot search the local network (${node.localDiscoveryError.message}). Name peers with --peer.`,
    );
  return node;
}

function parseIpLiteral(text: string): string {
  if (addressFamily(text) === undefined)
    throw new InvalidArgumentError('Give an IP address, for instance 127.0.0.1.');
  return text;
}
