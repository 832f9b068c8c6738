/** One stack of the acceptance run, with the commands that deploy it, reach it and remove it. */
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { type ClusterView, createApiClient } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { createNodeHost } from '@skep/host/node';
import { parseContext } from 'skep/runners/aws/app-context';
import type { AppContext } from 'skep/runners/interface/flags';
import { type Running, startCli } from 'skep/testing';
import { root } from '../current-build.ts';
import { flags, instanceType, isLocalBuild, option } from './options.ts';
import { stackLogs } from './stack-logs.ts';
import { account, report, signal, step, WAIT_MS } from './steps.ts';

export const CLUSTER = 'acceptance';
/** Limits the cost if this computer fails before it can clean up. */
export const TTL_HOURS = 2;
const NOT_FOUND = 3;

/** The options of both `skep aws cost` and `skep aws deploy`. */
const settings = [
  ...option('ttl', `${TTL_HOURS}h`),
  ...option('control-instance-type', instanceType),
  ...flags.set.flatMap((each) => option('set', each)),
];

/** A series of steps that has its own stack. */
export interface Part {
  readonly stack: TrialStack;
  /** Writes the stack's spec with its highest number of nodes. Rejects if this computer lacks something. */
  prepare(): Promise<void>;
  /** Deploys the stack and runs the steps. Resolves with whether the first deployment has succeeded. */
  run(): Promise<boolean>;
}

export type Connection = Awaited<ReturnType<TrialStack['connect']>>;

interface CommandOptions {
  /** The exit codes that are no failure. */
  readonly accepted?: readonly number[];
  readonly quiet?: boolean;
  /** A command that starts `skep`. */
  readonly prefix?: readonly string[] | undefined;
  /** The `skep` of another release. */
  readonly script?: string | undefined;
}

export class TrialStack {
  readonly name: string;
  /** The options that select this stack. */
  readonly place: readonly string[];
  /** A state directory of its own keeps the commands away from the user's other clusters. */
  readonly folder = mkdtempSync(join(tmpdir(), 'skep-acceptance-'));
  readonly spec = join(this.folder, 'cluster.yaml');
  readonly #host = createNodeHost();
  #tunnel: Running | undefined;

  constructor(name: string) {
    this.name = name;
    this.place = ['--stack', name, ...option('region', flags.region), ...option('profile', flags.profile)];
  }

  /** Starts `skep` in its own process group, so that Ctrl-C cannot stop the command that cleans up. */
  #start(args: readonly string[], { prefix = [], script }: CommandOptions = {}): Running {
    signal.throwIfAborted();
    report.log(`$ skep ${args.join(' ')}`);
    return startCli(args, this.folder, {}, prefix, { detached: true, ...(script && { script }) });
  }

  /** Runs `skep` and resolves with its standard output. Rejects unless it exits with an `accepted` status. */
  async skep(args: readonly string[], options: CommandOptions = {}): Promise<string> {
    const { accepted = [0], quiet = false } = options;
    const { child, finished } = this.#start(args, options);
    const stop = () => child.kill('SIGINT');
    signal.addEventListener('abort', stop);
    if (!quiet) child.stderr?.on('data', (text) => process.stdout.write(text));
    const { code, stdout, stderr } = await finished;
    signal.removeEventListener('abort', stop);
    report.log(stderr + stdout);
    if (!quiet) process.stdout.write(stdout);
    signal.throwIfAborted();
    if (code === null || !accepted.includes(code)) throw new Error(`skep ${args[0]} exited with ${code}.`);
    return stdout;
  }

  /** The price table may lack the region. The user can still decide to go on. */
  async showCost(): Promise<void> {
    const region = await account()
      .region()
      .catch(() => undefined);
    await this.skep(['aws', 'cost', this.spec, ...settings, ...option('region', region)], {
      accepted: [0, 2],
    });
  }

  /** Runs `skep aws deploy`. `script` selects the command of another release. */
  async deploy(script?: string): Promise<void> {
    const build = isLocalBuild ? ['--local-build'] : [];
    await this.skep(['aws', 'deploy', this.spec, ...this.place, '--yes', ...settings, ...build], { script });
  }

  /** Updates the stack with the CDK itself, and so without the checks of `skep aws deploy`. */
  async deployWithCdk(expiresAt: Date, ...args: string[]): Promise<void> {
    const asked = flags.set.reduce((all, each) => parseContext(each, all), {} as AppContext);
    const { baseImage: _, ...withoutBase } = asked;
    const { Image } = await account().outputs(this.name);
    const context = {
      ...(isLocalBuild ? { ...withoutBase, image: Image! } : asked),
      stack: this.name,
      spec: this.spec,
      controlInstanceType: instanceType,
      expiresAt: expiresAt.toISOString(),
    };
    const options = [
      ...Object.entries(context).flatMap(([name, value]) => option('context', `${name}=${value}`)),
      ...option('profile', flags.profile),
      ...option('output', join(this.folder, 'assembly')),
    ];
    const cdk = [
      join(root, 'node_modules/aws-cdk/bin/cdk'),
      'deploy',
      '--require-approval=never',
      '--no-notices',
    ];
    const env = { ...process.env, AWS_REGION: await account().region(), CDK_DISABLE_CLI_TELEMETRY: 'true' };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [...cdk, ...options, ...args], {
      cwd: root,
      env,
      signal,
    });
    report.log(stderr + stdout);
  }

  async #disconnect(): Promise<void> {
    this.#tunnel?.child.kill('SIGINT');
    report.log((await this.#tunnel?.finished)?.stderr ?? '');
  }

  /** Opens a new tunnel. Returns a client, and a function that waits until the cluster meets a condition. */
  async connect() {
    await this.#disconnect();
    const tunnel = this.#start([
      'aws',
      'connect',
      ...this.place,
      '--timeout',
      `${WAIT_MS / 1_000}`,
      '--json',
    ]);
    this.#tunnel = tunnel;
    const stop = () => tunnel.child.kill('SIGINT');
    signal.addEventListener('abort', stop);
    const line = await tunnel.line().finally(() => signal.removeEventListener('abort', stop));
    const { api: baseUrl, tokenFile }: { api: string; tokenFile?: string } = JSON.parse(line);
    if (tokenFile === undefined) throw new Error(line);
    const token = readFileSync(tokenFile, 'utf8').trim();
    report.hide(token);
    const api = createApiClient({
      baseUrl,
      token,
      fetch: (url, init) => this.#host.http.fetch(url, { timeoutMs: 10_000, ...init }),
    });
    const until = async (awaited: string, isMet: (view: ClusterView) => boolean): Promise<ClusterView> => {
      const startedMs = performance.now();
      for (; performance.now() - startedMs < WAIT_MS; await sleep(500, undefined, { signal })) {
        const view = await api
          .getCluster({ params: { cluster: CLUSTER } })
          .catch((error) => report.log(messageOf(error)));
        if (!view || !isMet(view)) continue;
        report.log(`Waited ${((performance.now() - startedMs) / 1_000).toFixed(1)} s for ${awaited}.`);
        return view;
      }
      throw new Error(`Timed out waiting for ${awaited}.`);
    };
    return { api, baseUrl, until };
  }

  /** Saves the logs, destroys the stack with its disks, and looks for leftovers. Resolves with whether all is gone. */
  async destroy(): Promise<boolean> {
    const saveLogs = async () => {
      await this.#disconnect();
      const cdkLog = join(this.folder, 'deployments', `${this.name}.log`);
      if (existsSync(cdkLog)) report.log(readFileSync(cdkLog, 'utf8'));
      report.log(await stackLogs(account(), this.name));
    };
    await step(`Save the logs of ${this.name}`, saveLogs, { cleansUp: true });
    const command = ['aws', 'destroy', ...this.place, '--delete-disks'];
    const destroy = (...more: string[]) =>
      this.skep([...command, '--yes', ...more], { accepted: [0, NOT_FOUND] });
    const destroyAnyway = () =>
      destroy().catch(async (error) => {
        await destroy('--discard-results');
        throw error;
      });
    const isGone = await step(`Destroy ${this.name}, and look for leftovers`, destroyAnyway, {
      cleansUp: true,
    });
    if (!isGone) console.log(`Resources may remain. Run: npx skep ${command.join(' ')}`);
    return isGone;
  }

  /** Removes the local files. */
  async close(): Promise<void> {
    await this.#host.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
