/** A cluster for chaos tests. The control API and each machine run as separate processes. */

import { type ChildProcess, spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  type ApiClient,
  ApiError,
  type ClusterEvent,
  type ClusterSpec,
  type ClusterView,
  createApiClient,
  formatMachineId,
  type MachineId,
  type NodeView,
  parseMachineId,
  type RedeploymentView,
} from '@skep/contract';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import { identifyProcess, isAlive, type ProcessIdentity, signalProcess } from '@skep/host/process-identity';
import type * as z from 'zod';
import { currentBuild } from '../../../tools/current-build.ts';
import { until } from '../../setup/waiting.ts';
import { type MachineProcess, machinesBelow } from './processes.ts';

const NAME = 'chaos';
const CALL_TIMEOUT_MS = 5_000;
const EVENT_PAGE = 1_000;

export type Spec = Partial<Omit<z.input<typeof ClusterSpec>, 'name'>>;

/** Processes and files that remain after shutdown. Tests expect both lists to be empty. */
export interface Leftovers {
  readonly processes: readonly MachineProcess[];
  readonly files: readonly string[];
}

export class ChaosCluster {
  /** Temporary directory for shared content and logs. `end` removes it. */
  readonly scratch = mkdtempSync(join(tmpdir(), 'skep-chaos-'));
  readonly host: NodeHost = createNodeHost();
  /** State directory of the control API and the machines. They must remove it themselves. */
  readonly directory = join(this.scratch, 'cluster');
  readonly events: ClusterEvent[] = [];
  uid = '';
  #port = 0;
  #apiProcess: { readonly child: ChildProcess; readonly exited: Promise<unknown> } | undefined;
  #api: ApiClient | undefined;
  readonly #preload: string | undefined;
  readonly #seen = new Map<string, MachineProcess>();

  private constructor(preload: string | undefined) {
    this.#preload = preload;
  }

  /**
   * Starts a cluster and waits until all nodes are serving and the ring has a leader. The control API first
   * imports the module `preload`, whose path is relative to this file.
   */
  static async start(spec: Spec, { preload }: { preload?: string } = {}): Promise<ChaosCluster> {
    const cluster = new ChaosCluster(preload);
    mkdirSync(cluster.directory);
    try {
      await cluster.startApi();
      const created = await cluster.api.createCluster({
        query: { owner: 'run' },
        body: { name: NAME, ...spec },
      });
      cluster.uid = created.uid;
      await cluster.awaitServing();
      await cluster.awaitLeader();
    } catch (error) {
      await cluster.end();
      throw error;
    }
    return cluster;
  }

  // ---------------------------------------------------------------- control API process

  get api(): ApiClient {
    if (this.#api === undefined) throw new Error('the control API was not started');
    return this.#api;
  }

  readonly params = { cluster: NAME };

  /** Starts the control API. A restart uses the same state and port. */
  async startApi(): Promise<void> {
    const log = openSync(join(this.scratch, 'control-api.log'), 'a');
    // A preloaded module can patch only the sources, because the bundle has its own copy of each class.
    const args =
      this.#preload === undefined
        ? [join(await currentBuild(), 'control-api.mjs')]
        : [
            '--import',
            import.meta.resolve(this.#preload),
            fileURLToPath(import.meta.resolve('@skep/server/main')),
          ];
    const child = spawn(process.execPath, args, {
      stdio: ['pipe', 'pipe', log],
      env: {
        ...process.env,
        SKEP_STATE_DIRECTORY: join(this.directory, 'state'),
        SKEP_LISTEN: `127.0.0.1:${this.#port}`,
        SKEP_EXIT_WITH_PARENT: '1',
        SKEP_EPHEMERAL_ROOT: this.directory,
        NODE_COMPILE_CACHE: join(this.scratch, 'compiled'),
      },
    });
    closeSync(log);
    child.stdin?.on('error', () => undefined);
    const exited = new Promise((resolve) => child.once('exit', resolve));
    this.#apiProcess = { child, exited };
    const line = await new Promise<string>((resolve, reject) => {
      let text = '';
      child.stdout?.setEncoding('utf8').on('data', (chunk) => {
        text += chunk;
        if (text.includes('\n')) resolve(text);
      });
      exited.then(() => reject(new Error(`the control API did not start:\n${this.apiLog()}`)));
    });
    const { url, adminTokenFile } = JSON.parse(line) as { url: string; adminTokenFile: string };
    this.#port = Number(new URL(url).port);
    this.#api = this.client(readFileSync(adminTokenFile, 'utf8').trim());
  }

  client(token: string): ApiClient {
    return createApiClient({
      baseUrl: `http://127.0.0.1:${this.#port}`,
      token,
      fetch: (url, init) => this.host.http.fetch(url, { timeoutMs: CALL_TIMEOUT_MS, ...init }),
    });
  }

  /** Sends SIGKILL and waits for the process to exit. */
  async killApi(): Promise<void> {
    this.#apiProcess?.child.kill('SIGKILL');
    await this.#apiProcess?.exited;
    this.#apiProcess = undefined;
  }

  apiLog(): string {
    return readFileSync(join(this.scratch, 'control-api.log'), 'utf8');
  }

  // ---------------------------------------------------------------- control API queries

  view(): Promise<ClusterView> {
    return this.api.getCluster({ params: this.params });
  }

  /** Returns undefined while the control API is down. */
  async nodes(): Promise<NodeView[] | undefined> {
    try {
      return await this.api.listNodes({ params: this.params });
    } catch (error) {
      if (error instanceof ApiError && error.status !== 503) throw error;
      return undefined;
    }
  }

  redeployments(): Promise<RedeploymentView[]> {
    return this.api.listRedeployments({ params: this.params });
  }

  async log(slot: string, generation: number): Promise<string> {
    const response = await this.api.nodeLogs({ params: { ...this.params, slot }, query: { generation } });
    return response.text();
  }

  /** Appends new events to `events` and returns the whole list. */
  async readEvents(): Promise<readonly ClusterEvent[]> {
    for (;;) {
      const after = this.events.at(-1)?.sequence ?? 0;
      const page = await this.api.listEvents({ params: this.params, query: { after, limit: EVENT_PAGE } });
      this.events.push(...page);
      if (page.length < EVENT_PAGE) return this.events;
    }
  }

  /** Waits for the first matching event whose sequence number is above `after`. It may already exist. */
  event(awaited: string, matches: (event: ClusterEvent) => boolean, after = 0): Promise<ClusterEvent> {
    const check = async () =>
      (await this.readEvents()).find((event) => event.sequence > after && matches(event));
    return until(awaited, check, { state: () => this.describe() });
  }

  /** Returns the sequence number of the newest event. */
  async lastSequence(): Promise<number> {
    return (await this.readEvents()).at(-1)?.sequence ?? 0;
  }

  awaitServing(): Promise<NodeView[]> {
    const check = async () => {
      const nodes = await this.nodes();
      return nodes?.every((node) => node.state === 'serving') && nodes;
    };
    return until('every node to serve', check, { state: () => this.describe() });
  }

  /** Waits until a machine holds the lease with a term above `aboveTerm`. */
  awaitLeader(aboveTerm = 0): Promise<{ slot: string; generation: number; term: number }> {
    const check = async () => {
      const { lease } = await this.view();
      const leader = parseMachineId(lease.holder);
      const leads = lease.held && leader !== undefined && lease.term > aboveTerm;
      return leads && { ...leader, term: lease.term };
    };
    return until('a leader of the ring', check, { state: () => this.describe() });
  }

  /** Describes the cluster's state for timeout errors. */
  async describe(): Promise<string> {
    const nodes = (await this.nodes()) ?? [];
    const states = nodes.map((node) => `${node.slot}@${node.generation} ${node.state} ${node.reason ?? ''}`);
    const events = await this.readEvents().catch(() => this.events);
    const recent = events.slice(-60).map((event) => JSON.stringify(event));
    return [...states, ...recent, this.apiLog().slice(-4_000)].join('\n');
  }

  // ---------------------------------------------------------------- processes

  /**
   * Lists running machines from /proc, independently of the control API. Machines are found by their
   * environment, which disappears shortly before they exit, so earlier results are remembered.
   */
  machines(slot?: string): MachineProcess[] {
    for (const machine of machinesBelow(join(this.directory, 'state/machines'))) {
      this.#seen.set(`${machine.process.pid}/${machine.process.startTime}`, machine);
    }
    const running = [...this.#seen.values()].filter(({ process }) => isAlive(process));
    return slot === undefined ? running : running.filter((machine) => machine.slot === slot);
  }

  /** Returns the process that the control API lists for a slot, or undefined if it is not running. */
  async processOf(slot: string): Promise<ProcessIdentity | undefined> {
    const node = (await this.nodes())?.find((candidate) => candidate.slot === slot);
    const alive = this.machines(slot).find(({ process }) => String(process.pid) === node?.machine);
    return alive?.process;
  }

  /** Sends a signal to a slot's process and returns that process. */
  async signal(slot: string, signal: NodeJS.Signals): Promise<ProcessIdentity> {
    const [target] = await this.signalAll([slot], signal);
    return target!;
  }

  /** Signals several slots at once. With separate `signal` calls, the ring could heal in between. */
  async signalAll(slots: readonly string[], signal: NodeJS.Signals): Promise<ProcessIdentity[]> {
    const targets = await Promise.all(slots.map((slot) => this.processOf(slot)));
    return targets.map((target, index) => {
      if (target === undefined || !signalProcess(target, signal))
        throw new Error(`no machine is running in ${slots[index]}`);
      return target;
    });
  }

  awaitGone(process: ProcessIdentity): Promise<true> {
    return until(`process ${process.pid} to be gone`, () => !isAlive(process));
  }

  /** Returns the data directory that all generations of a slot share. */
  dataOf(slot: string): string {
    return join(this.directory, 'state/machines', this.uid, slot, 'data');
  }

  /** Returns a client that uses a machine's own token. */
  clientOf(slot: string, generation: number): ApiClient {
    const [path] = globSync(join(this.dataOf(slot), `agent/${generation}.1/token-*`));
    return this.client(readFileSync(path!, 'utf8'));
  }

  // ---------------------------------------------------------------- shutdown

  /**
   * Stops the control API with SIGTERM and returns any leftover processes and files. Also removes them, so
   * that a failed test does not affect the next one.
   */
  async end(): Promise<Leftovers> {
    this.machines();
    const api = this.#apiProcess;
    if (api !== undefined) {
      const identity = identifyProcess(api.child.pid!);
      api.child.kill('SIGTERM');
      await until('the control API to exit', () => identity === undefined || !isAlive(identity)).catch(() =>
        api.child.kill('SIGKILL'),
      );
      await api.exited;
    }
    this.machines();
    const processes = [...this.#seen.values()].filter(({ process }) => isAlive(process));
    for (const { process } of processes) signalProcess(process, 'SIGKILL');
    const files = existsSync(this.directory) ? [this.directory] : [];
    await this.host.close();
    rmSync(this.scratch, { recursive: true, force: true, maxRetries: 5 });
    return { processes, files };
  }
}

/** Whether the event is about the machine, or names it as a leader, a candidate or a requester. */
export function showsActivityOf(machine: MachineId, { kind, slot, generation, data }: ClusterEvent): boolean {
  const name = formatMachineId(machine);
  if (slot === machine.slot && generation === machine.generation) return true;
  if (kind === 'leader-changed') return data.leader === name;
  if (kind === 'vote-granted') return data.candidate === name;
  return (kind === 'redeployment-accepted' || kind === 'redeployment-refused') && data.by === name;
}
