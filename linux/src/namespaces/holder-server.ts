/**
 * The Linux side of the process that runs the agents of many nodes. `Namespaces` starts that process in the router's
 * network. Each holder connects to it, and becomes a `HeldNode`, which an agent uses from outside.
 */
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { basename, join, resolve } from 'node:path';
import type { Address } from '@skep/host';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import { listenAtFile } from '@skep/host/socket-file';
import { assertionFiles } from '../files/assertion-files.ts';
import { connectHelper, type HelperConnection, systemFacts } from '../network/helper.ts';
import { type KernelOptions, openKernelNetwork } from '../network/kernel-network.ts';
import type { StartFolder } from '../network/start-folder.ts';
import type { KernelTarget } from '../network/target.ts';
import type { NodeAccess } from '../programs/programs.ts';
import { acceptHolder, accessTo, type Holder } from './holder.ts';
import { NameServer } from './name-server.ts';

const ROUTER_POLL_MS = 500;

/** A node whose namespaces a holder keeps. */
export interface HeldNode extends Holder {
  /** `dataDirectory` is the node's own folder. `needsRoot` must have the value that `Namespaces.prepare` got. */
  access(options: { dataDirectory: string; needsRoot: boolean }): NodeAccess;
  /** Sets up the node's network. Call it once, before a program starts. */
  openNetwork(options: Pick<KernelOptions, 'address' | 'nat' | 'capture'>): Promise<KernelTarget>;
  /**
   * Gives the node its own /tmp, /run and /dev/shm. Call it once, before a program starts. Skep's files and the folders in
   * `shared` remain those of the computer. Resolves with the reason for each of the three that the nodes still share.
   */
  separateFolders(shared: readonly string[]): Promise<Readonly<Record<string, string>>>;
  readonly startFolder: StartFolder;
  /** Removes the node's own files from /run and /dev/shm, as a power cut does. Call `separateFolders` first. */
  emptyMemoryFolders(): Promise<unknown>;
  /** Relays each connection from one address to another. A text is a socket file, and an `Address` is in the node. */
  forward(from: Address | string, to: Address | string): Promise<unknown>;
  /** Whether a TCP port in the node accepts connections. */
  accepts(address: Address): Promise<boolean>;
  /** Replaces the addresses that the name server of all nodes knows, by host name. */
  setNames(names: ReadonlyMap<string, string>): void;
}

export interface HolderHandlers {
  /** Runs the agent of one node. The node ends when the promise settles, at the latest. */
  run(node: HeldNode): Promise<void>;
  /** A helper or the router has ended, so no node works any more. */
  onLost(error: Error): void;
}

/** The folder for the unpacked files of this process's nodes. `Namespaces` deletes it after the process. */
export const filesFolderOf = ([socketPath]: readonly string[]): string =>
  resolve(`files-${basename(socketPath!, '.socket')}`);

/**
 * Serves each holder that connects. `args` are the arguments that `Namespaces` has put after `--holders`. Prints a
 * line when it listens, and rejects if a helper cannot start. Resolves when stdin has closed and all nodes have ended.
 */
export async function serveHolders(args: readonly string[], { run, onLost }: HolderHandlers): Promise<void> {
  const [socketPath, routerPid, nameServerAddress] = args;
  const [helper] = await Promise.all([connectHelper(process.pid), assertionFiles().started()]);
  void Promise.race([helper.lost, assertionFiles().lost]).then(onLost);
  const router = identifyProcess(Number(routerPid))!;
  setInterval(() => {
    if (!isAlive(router) && process.stdin.readable) onLost(new Error('The router has ended.'));
  }, ROUTER_POLL_MS).unref();
  const names = new NameServer(nameServerAddress!);
  await names.listen();
  const system = systemFacts();

  async function serve(socket: Socket): Promise<void> {
    const holder = await acceptHolder(socket);
    if (holder === undefined) return;
    const helper = await helperIn(holder);
    await run(heldNode(holder, helper, { names, system }, () => nodes.size)).finally(() => helper.close());
  }

  const nodes = new Set<Promise<void>>();
  const server = createServer((socket) => {
    const node = serve(socket)
      .catch(console.error)
      .then(() => {
        socket.destroy();
        nodes.delete(node);
      });
    nodes.add(node);
  });
  await listenAtFile(server, socketPath!);
  console.log('ready');

  await once(process.stdin.resume(), 'end');
  await Promise.all(nodes);
}

function heldNode(
  holder: Holder,
  helper: HelperConnection,
  { names, system }: { names: NameServer; system: KernelOptions['system'] },
  countNodes: () => number,
): HeldNode {
  return {
    ...holder,
    access: (options) => accessTo(holder, options, countNodes),
    openNetwork: (options) =>
      openKernelNetwork(helper, {
        ...options,
        system,
        device: 'eth0',
        exemptHosts: ['127.0.0.1', names.address],
      }),
    async separateFolders(shared) {
      const layers = join(holder.folder, 'layers');
      // This process keeps the files of the groups in its working directory.
      const separate = { pid: holder.process.pid, layers, shared: [...shared, process.cwd()] };
      return (await helper.ask({ separate })).shared!;
    },
    startFolder: {
      async mount(options) {
        const startFolder = {
          ...options,
          pid: holder.process.pid,
          layers: join(holder.folder, 'start-layers'),
        };
        return (await helper.ask({ startFolder })).startFolder!;
      },
      refresh: () => helper.ask({ refreshStartFolder: true }),
    },
    emptyMemoryFolders: () => helper.ask({ emptyMemory: true }),
    forward: (from, to) => helper.ask({ forward: [from, to] }),
    accepts: (address) => acceptsIn(holder, address),
    setNames: (addresses) => names.setNames(addresses),
  };
}

/** Opens a connection to the network helper, whose requests apply to the holder's network. */
async function helperIn(holder: Holder): Promise<HelperConnection> {
  const helper = await connectHelper(process.pid);
  try {
    await helper.ask({ enter: { pid: holder.process.pid, link: holder.link } });
    return helper;
  } catch (error) {
    helper.close();
    throw error;
  }
}

/** A probe can hang, so it has its own connection to the helper. */
async function acceptsIn(holder: Holder, address: Address): Promise<boolean> {
  try {
    const helper = await helperIn(holder);
    await helper.ask({ connect: address }).finally(() => helper.close());
    return true;
  } catch {
    return false;
  }
}
