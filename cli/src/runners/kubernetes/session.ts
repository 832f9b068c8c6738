/** The connection of `skep demo` or `skep run` to the control API in a namespace, which it installs if needed. */
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ApiClient, NodeView } from '@skep/contract';
import { isAlive, signalProcess } from '@skep/host/process-identity';
import { apiClient, listUnfinishedStudies } from '../../api/client.ts';
import { saveClusterLogs, saveTo } from '../../api/cluster-logs.ts';
import { deleteCluster } from '../../api/delete-cluster.ts';
import type { DaemonRecord } from '../../api/records.ts';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import { supervise } from '../../api/supervise.ts';
import type { Context } from '../../basics/context.ts';
import { describeFailure, isTransient } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { until } from '../../basics/timing.ts';
import type { RunnerFlags } from '../interface/flags.ts';
import { ensureRelease, retireRelease, uninstallCommand } from './release.ts';
import { call, RELEASE, resolveTarget } from './target.ts';
import { endSilentTunnels, openTunnel } from './tunnel.ts';

const CLEANUP_MS = 120_000;

export class KubernetesSession {
  /** The cluster survives a restart of the control API, so `end` must delete it. */
  readonly isEphemeral = false;
  /** Never aborted, because a broken tunnel is reopened. */
  readonly failure = new AbortController().signal;
  /** The demo's cluster. The random suffix lets several demos share a namespace. */
  readonly cluster: string;
  readonly #context: Context;
  readonly #flags: RunnerFlags;
  readonly #note: (text: string) => void;
  readonly #ended = new AbortController();
  #target!: KubernetesTarget;
  #tunnel: DaemonRecord | undefined;
  #clusterRequested = false;

  constructor(context: Context, flags: RunnerFlags, note: (text: string) => void) {
    this.#context = context;
    this.#flags = flags;
    this.#note = note;
    this.cluster = `demo-${Buffer.from(context.host.random.bytes(3)).toString('hex')}`;
  }

  get url(): string {
    return this.#tunnel!.url;
  }

  get token(): string {
    return this.#tunnel!.token;
  }

  /** Keeps working after the first Ctrl-C, so that the caller can clean up. */
  get api(): ApiClient {
    const { host, interrupts } = this.#context;
    return apiClient(host, this.url, this.token, interrupts.hurry);
  }

  /** Rejects with `CliError`. */
  async start(): Promise<void> {
    const { host, env, interrupts } = this.#context;
    this.#target = await resolveTarget(env, this.#flags, interrupts.signal);
    await ensureRelease(this.#context, this.#target, this.#flags, this.#note);
    mkdirSync(stateDirectory(env), { recursive: true, mode: 0o700 });
    const logFile = join(stateDirectory(env), 'port-forward.log');
    const open = async (signal: AbortSignal) => {
      const options = { url: this.#tunnel?.url, logFile, exitWithParent: true, note: this.#note };
      this.#tunnel = await openTunnel(this.#target, options, host.clock, signal);
    };
    await open(interrupts.signal);
    const { signal } = this.#ended;
    const tunnel = {
      isWanted: () => true,
      isRunning: () => isAlive(this.#tunnel!.process),
      restart: () => open(signal),
      onError: (message: string) => signal.aborted || this.#note(message),
    };
    // The loops reject only when the session ends.
    supervise(tunnel, host.clock, signal).catch(() => undefined);
    endSilentTunnels(() => this.#tunnel, host.clock, signal).catch(() => undefined);
  }

  expectCluster(): void {
    this.#clusterRequested = true;
  }

  nodes(): Promise<NodeView[]> {
    return this.api.listNodes({ params: { cluster: this.cluster } });
  }

  async saveLogs(): Promise<string> {
    const directory = mkdtempSync(join(tmpdir(), 'skep-demo-logs-'));
    if (this.#tunnel === undefined) return directory;
    const logs = ['logs', `deployment/${RELEASE}`];
    await saveTo(directory, 'control-api.log', () => call(this.#target, 'kubectl', logs));
    await saveClusterLogs(this.api, this.cluster, directory);
    return directory;
  }

  /** Deletes the cluster, and the control API if nothing else uses it. Never rejects. */
  async end(hurry: AbortSignal): Promise<void> {
    if (this.#tunnel === undefined) return;
    const limits = { clock: this.#context.host.clock, signal: hurry, timeoutMs: CLEANUP_MS };
    const clean = async () => {
      const isOwn = ({ name }: { name: string }) => this.#clusterRequested && name === this.cluster;
      const clusters = await this.api.listClusters({});
      if (clusters.some(isOwn)) await deleteCluster(this.api, this.cluster, limits);
      // Another client may have created a cluster during the deletion.
      const remaining = await this.api.listClusters({});
      return remaining.every(isOwn) && (await listUnfinishedStudies(this.api)).length === 0;
    };
    try {
      const isIdle = await until({ ...limits, everyMs: 500, awaited: () => 'the control API' }, () =>
        clean().catch((error) => (isTransient(error) ? undefined : Promise.reject(error))),
      ).finally(() => {
        this.#ended.abort();
        signalProcess(this.#tunnel!.process, 'SIGKILL');
      });
      if (isIdle) this.#note(await retireRelease(this.#target, hurry));
    } catch (error) {
      const why = describeFailure(error).message;
      this.#note(
        `Pods may still be running (${why}). Remove them with \`${uninstallCommand(this.#target)}\`.`,
      );
    }
  }
}
