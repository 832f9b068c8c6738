/**
 * A temporary directory, control API and cluster for `skep demo` or `skep run`. The session restarts the
 * control API if it crashes. `end` removes all machines and, unless `keep` is set, all files.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ApiClient, NodeView } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';
import { identifyProcess } from '@skep/host/process-identity';
import { apiClient } from '../../../api/client.ts';
import { saveClusterLogs, saveTo } from '../../../api/cluster-logs.ts';
import { type ControlApiProcess, startControlApi, stopControlApi } from '../../../api/control-api-process.ts';
import { deleteCluster } from '../../../api/delete-cluster.ts';
import { announceRun } from '../../../api/live-runs.ts';
import { type RunnerChoice, runnerEnvironment } from '../../../api/runner-choice.ts';
import { shareApi, unshareApi } from '../../../api/shared-apis.ts';
import { supervise } from '../../../api/supervise.ts';
import { exitCodes } from '../../../basics/exit-codes.ts';
import { CliError, describeFailure } from '../../../basics/failure.ts';
import { newToken, writePrivately } from '../../../basics/private-files.ts';
import type { OwnMachines } from './own-machines.ts';

const MAX_RESTARTS = 5;
const DELETE_MS = 20_000;

export interface SessionOptions {
  /** Name of the cluster; the directory is named after it too. */
  readonly cluster: string;
  /** Keep the directory and its logs after the session. */
  readonly keep: boolean;
  readonly runner: RunnerChoice;
  readonly machines: OwnMachines;
  readonly note: (text: string) => void;
  /** State directory in which to register the control API for the user's other commands. */
  readonly shareIn?: string;
}

export class PrivateSession {
  readonly directory: string;
  readonly #host: Host;
  readonly #options: SessionOptions;
  readonly token = newToken();
  readonly #failure = new AbortController();
  readonly #machines: OwnMachines;
  #process: ControlApiProcess | undefined;
  #api: ApiClient | undefined;
  #restarts = 0;
  readonly #ending = new AbortController();
  #clusterRequested = false;
  #withdraw: (() => void) | undefined;

  constructor(host: Host, options: SessionOptions) {
    this.#host = host;
    this.#options = options;
    this.#machines = options.machines;
    this.directory = mkdtempSync(join(tmpdir(), `skep-${options.cluster}-`));
    // Agents that cannot reach the control API read owner.json to check whether this command still runs.
    writePrivately(join(this.directory, 'owner.json'), JSON.stringify(identifyProcess(process.pid)));
    writePrivately(this.#adminTokenFile, this.token);
  }

  /** Starts the control API. Rejects with CliError. */
  async start(): Promise<void> {
    await this.#machines.prepare();
    await this.#startApi(0);
    this.#api = apiClient(this.#host, this.url, this.token);
    this.#share();
    const api = {
      isWanted: () => !this.failure.aborted,
      isRunning: () => this.#process!.child.exitCode === null && this.#process!.child.signalCode === null,
      restart: () => this.#restart(),
      onError: this.#options.note,
    };
    // The loop rejects only when the session ends.
    supervise(api, this.#host.clock, this.#ending.signal).catch(() => undefined);
  }

  /** Aborted with `CliError` if the control API keeps crashing. */
  get failure(): AbortSignal {
    return this.#failure.signal;
  }

  get url(): string {
    if (this.#process === undefined) throw new Error('the session was not started');
    return this.#process.url;
  }

  get api(): ApiClient {
    if (this.#api === undefined) throw new Error('the session was not started');
    return this.#api;
  }

  get logFile(): string {
    return join(this.directory, 'control-api.log');
  }

  /** Whether the cluster and its files are removed automatically if this process dies. */
  get isEphemeral(): boolean {
    return !this.#options.keep;
  }

  /** Call this before creating the cluster, so that `end` deletes it even if the response was lost. */
  expectCluster(): void {
    this.#clusterRequested = true;
  }

  /** Lets the user's other commands look into the nodes of a run, until the session ends. */
  announce(stateDirectory: string, title: string): void {
    const { cluster, runner, note } = this.#options;
    try {
      this.#withdraw = announceRun(stateDirectory, {
        title,
        cluster,
        runner,
        url: this.url,
        token: this.token,
      });
    } catch (error) {
      note(`skep exec and skep logs cannot reach this run: ${messageOf(error)}`);
    }
  }

  /** Lists the nodes, and records their machines for cleanup. */
  async nodes(): Promise<NodeView[]> {
    const nodes = await this.api.listNodes({ params: { cluster: this.#options.cluster } });
    this.#machines.remember(nodes);
    return nodes;
  }

  /** Copies the logs to a directory that `end` does not remove, and returns its path. */
  async saveLogs(): Promise<string> {
    const target = this.#options.keep
      ? join(this.directory, 'logs')
      : mkdtempSync(join(tmpdir(), `skep-${this.#options.cluster}-logs-`));
    mkdirSync(target, { recursive: true });
    await saveTo(target, 'control-api.log', () => this.#host.files.read(this.logFile, 64_000_000));
    await saveClusterLogs(this.api, this.#options.cluster, target);
    return target;
  }

  /**
   * Deletes the cluster, stops the control API and removes the directory. If `hurry` is aborted, kills the
   * remaining processes without waiting.
   */
  async end(hurry: AbortSignal): Promise<void> {
    this.#ending.abort();
    this.#withdraw?.();
    const { clock } = this.#host;
    const { shareIn } = this.#options;
    if (shareIn !== undefined && this.#process !== undefined) unshareApi(shareIn, 'demo', this.url);
    try {
      if (this.#clusterRequested && this.#api !== undefined) {
        await this.nodes().catch(() => undefined);
        const limits = { clock, signal: hurry, timeoutMs: DELETE_MS, everyMs: 50 };
        await deleteCluster(this.api, this.#options.cluster, limits).catch(() => undefined);
      }
      if (this.#process !== undefined) await stopControlApi(this.#process.process, clock, hurry);
    } finally {
      await this.#removeRemains().catch((error) => this.#options.note(describeFailure(error).message));
      if (!this.#options.keep) rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
    }
  }

  async #removeRemains(): Promise<void> {
    await this.#machines.endAll();
    if (this.isEphemeral) await this.#machines.removeDisks?.(join(this.directory, 'state'));
  }

  #share(): void {
    const { shareIn, note } = this.#options;
    if (shareIn === undefined) return;
    try {
      shareApi(shareIn, 'demo', { url: this.url, token: this.token });
    } catch (error) {
      note(`Other skep commands cannot connect to this demo: ${describeFailure(error).message}`);
    }
  }

  get #adminTokenFile(): string {
    return join(this.directory, 'admin-token');
  }

  async #startApi(port: number): Promise<void> {
    const started = await startControlApi({
      stateDirectory: join(this.directory, 'state'),
      port,
      adminTokenFile: this.#adminTokenFile,
      logFile: this.logFile,
      exitWithParent: true,
      runner: { ...runnerEnvironment(this.#options.runner), ...this.#machines.environment },
      ...(this.isEphemeral ? { ephemeralRoot: this.directory } : {}),
    });
    this.#process = started;
    if (this.#ending.signal.aborted) started.child.kill('SIGKILL');
  }

  /** Keeps the port, because the session's client and the dashboard use it. */
  async #restart(): Promise<void> {
    const { signalCode, exitCode } = this.#process!.child;
    const how = signalCode ?? `status ${exitCode}`;
    this.#restarts += 1;
    if (this.#restarts > MAX_RESTARTS) {
      const message = `The control API keeps crashing (${how}). See ${this.logFile}.`;
      return this.#failure.abort(new CliError('control-api', exitCodes.failed, message));
    }
    this.#options.note(`The control API exited (${how}); starting it again.`);
    await this.#startApi(Number(new URL(this.url).port));
  }
}
