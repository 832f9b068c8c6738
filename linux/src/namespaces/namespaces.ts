/**
 * Gives each node its own network namespace, without root. ../../README.md draws the result.
 *
 * A network has one user namespace, with a router that connects its nodes. A bridge carries only multicast and
 * broadcast. For unicast, it would need an ARP entry for each pair of nodes, and Linux allows only 1,024 in all.
 *
 * A node either has its own agent and network helper, or is only a *holder*: a small process that keeps the node's
 * namespaces. One shared process runs the agents of all holders. Each build of Skep has its own, so after an upgrade the old
 * nodes keep their agents, and new nodes get new ones.
 *
 * The router and that process read a FIFO, which the launcher and each node hold open. So they end with the
 * last of those, however these end, and the kernel then removes all devices and rules.
 *
 * A user namespace cannot switch to other users or mount a disk. So a node that does that stays outside it,
 * and so does the process that runs the agents of such nodes.
 */

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  fstatSync,
  globSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import type { Socket } from 'node:net';
import { basename, join } from 'node:path';
import { identifyProcess, isAlive, type ProcessIdentity, signalProcess } from '@skep/host/process-identity';
import { connectToFile } from '@skep/host/socket-file';
import { KeyedQueue } from '@skep/host/timing';
import { UNSHARE } from '../computer/tools.ts';

/** namespaces.sh has the same addresses. */
export const NAMESPACE_NETWORK = '10.77';
const ROUTER = `${NAMESPACE_NETWORK}.0.1`;
/** A node exits with this code if its network helper cannot start. namespaces.sh has the same number. */
export const HELPER_EXIT_CODE = 69;
const MAX_REASON_CHARACTERS = 300;
/** The start of a command line that runs a function of namespaces.sh. */
const script = ['sh', join(import.meta.dirname, 'namespaces.sh')];
const userIds = () => [process.getuid?.(), process.getgid?.()].map(String);

/**
 * Returns the start of a command line that runs a program in a new network without a way out. The machine's address is
 * `host`. The program can also listen on each address whose first three numbers are `others`. Returns undefined if this computer
 * cannot create such networks.
 */
export function privateNetwork(): { prefix: string[]; host: string; others: string } | undefined {
  const prefix = [...UNSHARE.split(' '), ...script, 'run_alone', ...userIds()];
  if (spawnSync(prefix[0]!, [...prefix.slice(1), 'true']).status !== 0) return undefined;
  return { prefix, host: ROUTER, others: `${NAMESPACE_NETWORK}.1` };
}

export interface NodeRequest {
  /** An address in `NAMESPACE_NETWORK`. */
  readonly address: string;
  /** Set for a node that is only a holder. */
  readonly holder?: HolderRequest | undefined;
}

/** A holder gets the file `hosts` in its working directory as its /etc/hosts. */
export interface HolderRequest {
  readonly hostName: string;
  /** Whether the node switches to another user, or mounts a disk. */
  readonly needsRoot: boolean;
  /** Whether it exchanges multicast and broadcast with the other such nodes. */
  readonly isOnLan: boolean;
  /** Counts the nodes that have had this address. */
  readonly generation: number;
}

/** How to start a node. */
export interface NodeStart {
  readonly line: readonly string[];
  /** The node's stdin. The caller destroys it after the start. */
  readonly input?: Socket;
  /** The node's descriptor 3. */
  readonly lifeline?: number;
}

/** A process that all nodes of a network need has ended during its start. The message has the end of its output. */
export class SharedProcessError extends Error {}

/** A process that the nodes of a network share. It has the files NAME.json, NAME.log and NAME.socket in the network's folder. */
interface SharedProcess extends ProcessIdentity {
  readonly name: string;
  /** A process of agents is the name server of its nodes, at this address of the router. */
  readonly nameServer?: string | undefined;
}

/** The first address after that of the router. */
const FIRST_NAME_SERVER = 2;

/** Keeps the shared processes of several networks. Each network is named by a private folder for its files. */
export class Namespaces {
  readonly #agentLine: readonly string[];
  readonly #build: () => string;
  readonly #environment: NodeJS.ProcessEnv;
  /** This process's end of the FIFO, by the network's folder. */
  readonly #lifelines = new Map<string, number>();
  readonly #queue = new KeyedQueue();

  /**
   * `agentLine` is the command line of an agent, and `environment` has its variables. With the argument `--holders`,
   * that program must pass the remaining arguments to `serveHolders`. `build` returns a short name that changes with that program.
   */
  constructor(agentLine: readonly string[], build: () => string, environment: NodeJS.ProcessEnv = {}) {
    this.#agentLine = agentLine;
    this.#build = build;
    this.#environment = environment;
  }

  /** Starts the shared processes that the node needs, unless they run. Rejects with `SharedProcessError`. */
  prepare(folder: string, { address, holder }: NodeRequest): Promise<NodeStart> {
    return this.#queue.run(folder, async () => {
      const lifeline = this.#lifelineOf(folder);
      const router = await this.#ensure(folder, { name: 'router' }, [
        ...UNSHARE.split(' '),
        ...script,
        'run_router',
      ]);
      const enter = ['nsenter', `--target=${router}`, '--net'];
      if (!holder?.needsRoot) enter.push('--user', '--preserve-credentials');
      const unshare = [...enter, 'unshare', '--net'];
      const connect = [...script, 'connect', String(router), address, holder?.isOnLan ? 'lan' : 'routed'];
      if (holder === undefined)
        return { line: [...unshare, ...connect, 'run_agent', ...userIds(), ...this.#agentLine], lifeline };

      const name = `${holder.needsRoot ? 'root-agents' : 'agents'}-${this.#build()}`;
      const nameServer = runningProcess(folder, name)?.nameServer ?? freeNameServer(folder);
      const agents = [...this.#agentLine, '--holders', `${name}.socket`, String(router), nameServer];
      const runAgents = [...script, 'run_agents', nameServer, ...agents];
      await this.#ensure(folder, { name, nameServer }, [...script, 'prefer', ...enter, ...runAgents]);
      const [uid, gid] = userIds();
      const firstPid = firstPidOf(address, holder.generation, router);
      const hold = ['run_holder', holder.hostName, nameServer, String(firstPid)];
      if (!holder.needsRoot) hold.push('unshare', `--map-user=${uid}`, `--map-group=${gid}`);
      const input = await connectToFile(join(folder, `${name}.socket`));
      return { line: [...unshare, '--uts', '--ipc', '--mount', ...connect, ...hold], input, lifeline };
    });
  }

  /** Kills the shared processes of a network. */
  forget(folder: string): Promise<void> {
    return this.#queue.run(folder, () => {
      for (const running of runningProcesses(folder)) signalProcess(running, 'SIGKILL');
      this.#release(folder);
    });
  }

  /** Kills each process of agents of another build that has no nodes left, and deletes its files. `nodeFolders` lists the working directories of all nodes that run. */
  endUnusedBuilds(folder: string, nodeFolders: () => readonly string[]): void {
    const ofOtherBuilds = runningProcesses(folder).filter(
      ({ name, nameServer }) => nameServer !== undefined && !name.endsWith(`-${this.#build()}`),
    );
    const used = new Set(ofOtherBuilds.length === 0 ? [] : nodeFolders().map(nameServerOf));
    for (const running of ofOtherBuilds.filter(({ nameServer }) => !used.has(nameServer))) {
      signalProcess(running, 'SIGKILL');
      rmSync(join(folder, `files-${running.name}`), { recursive: true, force: true });
    }
  }

  /** The shared processes keep running as long as they have nodes. */
  close(): void {
    for (const folder of this.#lifelines.keys()) this.#release(folder);
  }

  #release(folder: string): void {
    const lifeline = this.#lifelines.get(folder);
    this.#lifelines.delete(folder);
    if (lifeline !== undefined) closeSync(lifeline);
  }

  #lifelineOf(folder: string): number {
    if (!this.#lifelines.has(folder)) {
      const fifo = join(folder, 'lifeline');
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      if (!existsSync(fifo)) execFileSync('mkfifo', [fifo]);
      this.#lifelines.set(folder, openSync(fifo, 'r+'));
    }
    return this.#lifelines.get(folder)!;
  }

  /** Returns the ID of a shared process, which prints a line when it is ready. An earlier caller may have started it. */
  async #ensure(
    folder: string,
    { name, nameServer }: Pick<SharedProcess, 'name' | 'nameServer'>,
    [command, ...args]: string[],
  ): Promise<number> {
    const running = runningProcess(folder, name);
    if (running !== undefined) return running.pid;
    const logPath = join(folder, `${name}.log`);
    const input = openSync(join(folder, 'lifeline'), 'r');
    const log = openSync(logPath, 'a');
    const earlierBytes = fstatSync(log).size;
    const child = spawn(command!, args, {
      cwd: folder,
      env: this.#environment,
      detached: true,
      stdio: [input, 'pipe', log],
    });
    for (const file of [input, log]) closeSync(file);
    child.unref();
    const started = child.pid === undefined ? undefined : identifyProcess(child.pid);
    await Promise.race([once(child.stdout!, 'data'), once(child, 'close')]);
    child.stdout!.destroy();
    if (started === undefined || !isAlive(started)) {
      const output = readFileSync(logPath).subarray(earlierBytes).toString();
      throw new SharedProcessError(output.trim().slice(-MAX_REASON_CHARACTERS));
    }
    writeFileSync(join(folder, `${name}.json`), JSON.stringify({ ...started, nameServer }));
    return started.pid;
  }
}

function runningProcess(folder: string, name: string): SharedProcess | undefined {
  const record = join(folder, `${name}.json`);
  const known = existsSync(record) && JSON.parse(readFileSync(record, 'utf8') || 'false');
  return known && isAlive(known) ? { name, ...known } : undefined;
}

function runningProcesses(folder: string): SharedProcess[] {
  return globSync('{router,agents*,root-agents*}.json', { cwd: folder }).flatMap(
    (file) => runningProcess(folder, basename(file, '.json')) ?? [],
  );
}

function freeNameServer(folder: string): string {
  const taken = new Set(runningProcesses(folder).map(({ nameServer }) => nameServer));
  for (let number = FIRST_NAME_SERVER; ; number++) {
    const address = `${NAMESPACE_NETWORK}.0.${number}`;
    if (!taken.has(address)) return address;
  }
}

/** A holder writes this file itself, so it names the process that really runs its agent. Other nodes have none. */
function nameServerOf(nodeFolder: string): string | undefined {
  const file = join(nodeFolder, 'resolv.conf');
  return existsSync(file) ? /nameserver (\S+)/.exec(readFileSync(file, 'utf8'))?.[1] : undefined;
}

/**
 * Where the process IDs of a node start. Nodes share some folders, where programs may
 * name files after their process ID. Steps of the golden ratio keep any number of nodes far apart. The
 * other term moves each network and each generation to another place.
 */
function firstPidOf(address: string, generation: number, routerPid: number): number {
  const [, , high, low] = address.split('.').map(Number);
  const share = ((high! * 256 + low!) * (Math.sqrt(5) - 1)) / 2 + (routerPid + generation) * Math.SQRT2;
  return Math.floor((share % 1) * Number(readFileSync('/proc/sys/kernel/pid_max', 'utf8')));
}
