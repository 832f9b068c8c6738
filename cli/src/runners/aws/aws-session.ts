/**
 * A temporary cluster on AWS, in an existing deployment or in a temporary one. `end` deletes the cluster, and
 * also the deployment if the session created it.
 */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ApiClient, type NodeView, runnerAbilities } from '@skep/contract';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { saveClusterLogs } from '../../api/cluster-logs.ts';
import { deleteCluster } from '../../api/delete-cluster.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, describeFailure, isTransient, usageError } from '../../basics/failure.ts';
import { until } from '../../basics/timing.ts';
import type { DemoContent } from '../interface/demo-stage.ts';
import type { AppContext, StackFlags } from '../interface/flags.ts';
import { type UploadedContent, uploadContent } from './content-upload.ts';
import { resolveDeployment, type TargetDeployment } from './deployment.ts';
import { releaseBucket } from './kept-buckets.ts';
import { waitForVerification } from './region-verification.ts';
import { RemoteApi } from './remote-api.ts';
import { requireSessionManager } from './session-manager.ts';
import { withStackApp } from './stack-app.ts';
import { deployStack, destroyStack } from './stack-lifecycle.ts';
import type { StackOutputs } from './stack-outputs.ts';
import { adminSecret } from './token-source.ts';

export interface AwsSessionOptions {
  /** Name of the cluster. */
  readonly cluster: string;
  /** Without `stack`, the session creates a temporary deployment named `ownStack`. */
  readonly flags: Omit<StackFlags, 'stack'> & { readonly stack?: string };
  readonly ownStack: string;
  /** Extra CDK context for a temporary deployment. */
  readonly context: AppContext;
  readonly note: (text: string) => void;
}

/** Time to live of a temporary deployment. It limits the cost if the command never cleans up. */
export const TEMPORARY_STACK_HOURS = 2;

const HOUR_MS = 3_600_000;
/**
 * Timeout for the first connection. It is long because the control API's instance may still be starting when
 * CloudFormation reports the stack as complete.
 */
const CONTROL_API_MS = 600_000;
const CONTROL_API_EVERY_MS = 5_000;
const DELETE_MS = 600_000;
const DELETE_EVERY_MS = 2_000;
const LEFTOVERS_MS = 600_000;

export class AwsSession {
  /** The control API outlives this process, so the cluster must be deleted explicitly. */
  readonly isEphemeral = false;
  /** Never aborted, because a broken tunnel is reopened. */
  readonly failure = new AbortController().signal;
  readonly #context: Context;
  /** Context for cleanup. Its signal ignores the first Ctrl-C and aborts on the second. */
  readonly #cleanupContext: Context;
  readonly #options: AwsSessionOptions;
  readonly #ended = new AbortController();
  #deployment: TargetDeployment | undefined;
  #outputs: StackOutputs | undefined;
  #remote: RemoteApi | undefined;
  #uploaded: UploadedContent | undefined;
  #clusterRequested = false;
  #deployStarted = false;

  /** Throws `CliError` if the AWS CLI or its Session Manager plugin is missing. */
  constructor(context: Context, options: AwsSessionOptions) {
    requireSessionManager(context.env.PATH ?? '');
    const { interrupts } = context;
    this.#context = context;
    this.#cleanupContext = { ...context, interrupts: { ...interrupts, signal: interrupts.hurry } };
    this.#options = options;
  }

  get url(): string {
    return this.#connection.url;
  }

  get token(): string {
    return this.#connection.token;
  }

  get api(): ApiClient {
    return this.#connection.api;
  }

  /** Finds or creates the deployment, and connects to its control API. Rejects with `CliError`. */
  async start(): Promise<void> {
    const { flags, ownStack, note } = this.#options;
    const deployment = await resolveDeployment(this.#cleanupContext, {
      ...flags,
      stack: flags.stack ?? ownStack,
    });
    this.#deployment = deployment;
    const outputs =
      flags.stack === undefined
        ? await this.#deployStack(deployment)
        : await deployment.account.outputs(flags.stack);
    this.#outputs = outputs;
    const remote = await RemoteApi.prepare(
      { context: this.#cleanupContext, deployment },
      { port: 0, outputs, tokenSource: adminSecret(deployment), note },
    );
    this.#remote = remote;
    await this.#open(remote);
    void remote.hold(this.#ended.signal);
  }

  /** Call this before creating the cluster, so that `end` deletes it even if the response was lost. */
  expectCluster(): void {
    this.#clusterRequested = true;
  }

  nodes(): Promise<NodeView[]> {
    return this.api.listNodes({ params: { cluster: this.#options.cluster } });
  }

  /** Uploads the content to the deployment's bucket. Rejects with `CliError` unless it is a single file. */
  async upload({ contentRoot, metainfo }: DemoContent): Promise<{ readonly contentUrl: string }> {
    const { info } = metainfo;
    const [file, ...others] = info.files;
    if (file === undefined || others.length > 0) {
      throw usageError('On AWS, --content must be a single file.');
    }
    this.#uploaded = await uploadContent(this.#deployment!.account, {
      bucket: this.#outputs!.BundlesBucket,
      key: `demo/${toHex(info.infoHash)}`,
      path: join(contentRoot, file.path),
    });
    return { contentUrl: this.#uploaded.url };
  }

  async saveLogs(): Promise<string> {
    const directory = mkdtempSync(join(tmpdir(), `skep-${this.#options.cluster}-logs-`));
    if (this.#remote === undefined) return directory;
    await sleep(this.#context.host.clock, runnerAbilities.aws!.logDelayMs!);
    await saveClusterLogs(this.#remote.api, this.#options.cluster, directory);
    return directory;
  }

  /** Never rejects. Prints a warning for each resource that it could not remove. */
  async end(hurry: AbortSignal): Promise<void> {
    await this.#attempt('The content is still in the bucket', () => this.#uploaded?.remove());
    if (this.#clusterRequested) {
      await this.#attempt(`The cluster ${this.#options.cluster} may still be running`, () =>
        this.#deleteCluster(hurry),
      );
    }
    this.#ended.abort();
    await this.#remote?.close();
    if (this.#deployStarted) {
      const { ownStack } = this.#options;
      await this.#attempt(
        `The stack ${ownStack} may still exist. Run \`skep aws destroy --stack ${ownStack}\``,
        () => this.#destroyStack(),
      );
    }
  }

  get #connection(): RemoteApi {
    if (this.#remote === undefined) throw new Error('the session was not started');
    return this.#remote;
  }

  async #deployStack(deployment: TargetDeployment): Promise<StackOutputs> {
    const { account } = await deployment.account.identity();
    const { clock } = this.#context.host;
    await waitForVerification(deployment.account, clock, this.#options.note);
    this.#deployStarted = true;
    const options = {
      expiresAt: new Date(clock.wallTime() + TEMPORARY_STACK_HOURS * HOUR_MS).toISOString(),
      // The demo creates the cluster itself.
      context: { ...this.#options.context, cluster: 'false' },
    };
    return withStackApp(this.#context, { deployment, account }, (app) =>
      deployStack(this.#context, app, options),
    );
  }

  async #open(remote: RemoteApi): Promise<void> {
    const { host, interrupts } = this.#context;
    const timing = {
      clock: host.clock,
      signal: interrupts.signal,
      timeoutMs: CONTROL_API_MS,
      everyMs: CONTROL_API_EVERY_MS,
      awaited: () => "the deployment's control API to respond",
    };
    await until(timing, () =>
      remote.open(CONTROL_API_MS).catch((error) => {
        if (error instanceof CliError && error.code === 'not-running') return undefined;
        throw error;
      }),
    );
  }

  async #deleteCluster(hurry: AbortSignal): Promise<void> {
    const { cluster } = this.#options;
    await deleteCluster(this.api, cluster, {
      clock: this.#context.host.clock,
      signal: hurry,
      timeoutMs: DELETE_MS,
      everyMs: DELETE_EVERY_MS,
      awaited: () => `${cluster} to be deleted`,
      retries: isTransient,
    });
  }

  async #destroyStack(): Promise<void> {
    const deployment = this.#deployment!;
    const { account } = await deployment.account.identity();
    const found = await deployment.account.stack(deployment.stack);
    if (found === undefined) return;
    const left = await destroyStack(this.#cleanupContext, {
      deployment,
      account,
      stackArn: found.id,
      timeoutMs: LEFTOVERS_MS,
    });
    const all = [...left.machines, ...left.others];
    // The session has downloaded its results, and its content came from this machine.
    if (found.bucket && !(await releaseBucket(deployment, found.bucket, []))) all.push(found.bucket);
    if (all.length > 0)
      throw new CliError('left-over', exitCodes.failed, `AWS still lists ${all.join(', ')}.`);
  }

  async #attempt(warning: string, work: () => Promise<void> | undefined): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#options.note(`${warning} (${describeFailure(error).message})`);
    }
  }
}
