/** Starts the node of `skep seed` and `skep get`. */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { addressFamily, formatAddress } from '@skep/host';
import { createNodeHost, isOffline } from '@skep/host/node';
import { createNode, type EncryptionPolicy, type Node, type TransportPolicy } from '@skep/p2p-core';
import type { HostAndPort } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { tuneV8 } from '../../basics/tune-v8.ts';
import { watchDisk } from './slow-disk.ts';
import { checkNames } from './torrent-source.ts';

export interface NodeFlags {
  readonly json?: boolean;
  readonly host: string;
  readonly port: number;
  readonly tracker?: readonly string[];
  readonly dhtBootstrap?: readonly HostAndPort[];
  /** False with --no-dht. */
  readonly dht: boolean;
  /** False with --no-lsd. */
  readonly lsd: boolean;
  /** False with --no-pex. */
  readonly pex: boolean;
  /** False with --no-web-seeds. */
  readonly webSeeds: boolean;
  /** False with --no-port-mapping. */
  readonly portMapping: boolean;
  readonly encryption: EncryptionPolicy;
  readonly transport: TransportPolicy;
  readonly peer?: readonly HostAndPort[];
  readonly uploadLimit?: number;
  readonly downloadLimit?: number;
}

/** Bootstrap nodes of the public DHT. */
const publicRouters: readonly HostAndPort[] = [
  { host: 'router.bittorrent.com', port: 6881 },
  { host: 'dht.transmissionbt.com', port: 6881 },
  { host: 'dht.libtorrent.org', port: 25401 },
  { host: 'router.utorrent.com', port: 6881 },
];

/** The nodes through which Skep joins the DHT. */
export function bootstrapNodes(
  env: Context['env'],
  flags: Pick<NodeFlags, 'dhtBootstrap'>,
): readonly HostAndPort[] {
  return flags.dhtBootstrap ?? (isOffline(env) ? [] : publicRouters);
}

/** The file of known DHT nodes. Each set of bootstrap nodes has its own, so private DHTs stay apart from others. */
export function dhtNodesFile(env: Context['env'], bootstrap: readonly HostAndPort[]): string | undefined {
  if (bootstrap.length === 0) return undefined;
  const hash = createHash('sha256').update(bootstrap.map(formatAddress).sort().join()).digest('hex');
  return join(stateDirectory(env), 'dht', bootstrap === publicRouters ? 'public' : hash.slice(0, 16));
}

/** Starts the node. A private torrent disables the DHT and local discovery (BEP 27). */
export async function openNode(
  { host, env, output }: Pick<Context, 'host' | 'env' | 'output'>,
  flags: NodeFlags,
  isPrivate: boolean,
): Promise<Node> {
  const otherFamily = addressFamily(flags.host) === 4 ? 6 : 4;
  const foreign = flags.peer?.find((peer) => addressFamily(peer.host) === otherFamily);
  if (flags.transport === 'utp' && flags.host !== '::' && foreign !== undefined) {
    const message = `uTP cannot reach ${foreign.host} from ${flags.host}. Add --host :: to use both IP families.`;
    throw usageError(message);
  }
  const isAnyHost = flags.host === '0.0.0.0' || flags.host === '::';
  // Connect from --host, because trackers record the source address of an announce.
  const options = { mayBlock: true, ...(isAnyHost ? {} : { outgoingHost: flags.host }) };
  const own = watchDisk({ host: createNodeHost(options), output }).host;
  const bootstrap = bootstrapNodes(env, flags);
  checkNames({ host, output }, flags.dhtBootstrap, '--dht-bootstrap');
  checkNames({ host, output }, flags.peer, '--peer');
  const node = await createNode(
    { host: own },
    {
      listen: { host: flags.host, port: flags.port },
      dht: flags.dht && !isPrivate ? { bootstrap, nodesFile: dhtNodesFile(env, bootstrap) } : false,
      localDiscovery: flags.lsd && !isPrivate,
      peerExchange: flags.pex,
      webSeeds: flags.webSeeds,
      portMapping: flags.portMapping,
      encryption: flags.encryption,
      transport: flags.transport,
      ...(flags.uploadLimit ? { uploadBytesPerSecond: flags.uploadLimit } : {}),
      ...(flags.downloadLimit ? { downloadBytesPerSecond: flags.downloadLimit } : {}),
    },
  );
  tuneV8();
  if (node.localDiscoveryError !== undefined)
    output.note(
      `skep: Cannot search the local network (${node.localDiscoveryError.message}). Add peers with --peer.`,
    );
  return node;
}
