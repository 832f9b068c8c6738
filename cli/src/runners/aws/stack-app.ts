/** Synthesises, deploys and destroys a stack with Skep's CDK app, and shows the progress. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Context } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import type { AppContext } from '../interface/flags.ts';
import { type CdkRequest, type CdkResult, runCdk, type Template } from './cdk.ts';
import { cdkError } from './cdk-failure.ts';
import { advanceProgress, noProgress, progressRows } from './cdk-progress.ts';
import type { TargetDeployment } from './deployment.ts';
import { watchVerification } from './region-verification.ts';
import { type StackOutputs, stackOutputs } from './stack-outputs.ts';
import { watchUpdate } from './update-progress.ts';

export interface StackTarget {
  readonly deployment: TargetDeployment;
  /** The account's id. */
  readonly account: string;
}

interface Synthesis {
  readonly template: Template;
  /** The warnings of Skep's own constructs. */
  readonly warnings: readonly string[];
}

/** Runs `work` with the app, and then deletes its assembly. */
export async function withStackApp<T>(
  context: Context,
  target: StackTarget,
  work: (app: StackApp) => Promise<T>,
): Promise<T> {
  // The app's own folder may be read-only, or another command may be using it.
  const assembly = mkdtempSync(join(tmpdir(), 'skep-assembly-'));
  try {
    return await work(new StackApp(context, target, assembly));
  } finally {
    rmSync(assembly, { recursive: true, force: true });
  }
}

/** Each method rejects with `CliError`, or with `Interrupted` after the CDK has stopped. */
export class StackApp {
  readonly target: StackTarget;
  readonly #context: Context;
  readonly #assembly: string;
  readonly #logFile: string;
  /** The latest synthesis. Its assembly is still in the folder. */
  #latest: { readonly values: AppContext; readonly synthesis: Synthesis } | undefined;

  constructor(context: Context, target: StackTarget, assembly: string) {
    this.target = target;
    this.#context = context;
    this.#assembly = assembly;
    this.#logFile = join(stateDirectory(context.env), 'deployments', `${target.deployment.stack}.log`);
    mkdirSync(dirname(this.#logFile), { recursive: true, mode: 0o700 });
    writeFileSync(this.#logFile, '', { mode: 0o600 });
  }

  /** Runs the app with these context values, unless its last run had the same ones. */
  async synthesize(values: AppContext): Promise<Synthesis> {
    if (this.#latest && isDeepStrictEqual(this.#latest.values, values)) return this.#latest.synthesis;
    this.#latest = undefined;
    const context = { ...values, stack: this.target.deployment.stack };
    const { template, warnings = [] } = await this.#perform({ action: 'synth', context });
    // The CDK ends each warning with its id. Users cannot act on the CDK's own warnings, so those stay in the log.
    const own = warnings.flatMap((warning) => /^(.*) \[ack: skep:\w+\]$/s.exec(warning)?.[1] ?? []);
    this.#latest = { values, synthesis: { template: template!, warnings: own } };
    return this.#latest.synthesis;
  }

  /** Resolves when CloudFormation is done. */
  async deploy(values: AppContext): Promise<StackOutputs> {
    await this.synthesize(values);
    const { outputs } = await this.#perform({ action: 'deploy' });
    return stackOutputs(this.target.deployment.stack, outputs);
  }

  async destroy(): Promise<void> {
    this.#latest = undefined;
    await this.#perform({ action: 'destroy', context: { stack: this.target.deployment.stack } });
  }

  async #perform(request: CdkRequest): Promise<CdkResult> {
    const { host, output, interrupts } = this.#context;
    const { account, deployment } = this.target;
    const { stack, region, profile } = deployment;
    const logFile = this.#logFile;
    const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
    let progress = noProgress;
    const isDeploying = request.action === 'deploy';
    const print = (text: string) => board.print(text);
    const stopWatching = isDeploying ? watchVerification(deployment.account, host.clock, print) : undefined;
    const ended = new AbortController();
    const printUpdate = (text: string) =>
      print(`  ${progress.failures.length > 0 ? 'rollback: ' : ''}${text}`);
    const watching = isDeploying && watchUpdate(deployment, host.clock, ended.signal, printUpdate);
    board.show(progressRows(progress));
    const answer = await runCdk(request, {
      assembly: this.#assembly,
      region,
      profile,
      logFile,
      signal: interrupts.signal,
      onEvent(event) {
        const before = progress.failures.length;
        progress = advanceProgress(progress, event);
        for (const failure of progress.failures.slice(before)) board.print(`  failed: ${failure}`);
        board.show(progressRows(progress));
      },
    })
      .then((ending) => {
        if (ending.kind === 'done') board.show(progressRows(progress, true));
        return ending;
      })
      .finally(async () => {
        stopWatching?.();
        ended.abort();
        if (!interrupts.signal.aborted) await watching;
        board.settle();
      });
    const hasBegun = progress.phase === 'resources';
    if (interrupts.signal.aborted) {
      output.note(
        hasBegun ? describeUnfinished(deployment) : 'Stopped before CloudFormation reported any changes.',
      );
      throw interrupts.signal.reason;
    }
    const after = hasBegun ? await deployment.account.stack(stack).catch(() => undefined) : undefined;
    // The CDK can take the end of another deployment for the success of its own.
    if (answer.kind === 'done' && !after?.status.includes('ROLLBACK')) return answer;
    const message = answer.kind === 'done' ? `The stack has the status ${after!.status}` : answer.message;
    const isRolledBack = after?.status === 'UPDATE_ROLLBACK_COMPLETE';
    const { failures } = progress;
    throw cdkError({ message, failures, isRolledBack, stack, account, region, logFile });
  }
}

const describeUnfinished = ({ stack, region }: TargetDeployment) =>
  `CloudFormation is still working on the stack ${stack}. Another deployment waits for that. To check its status:\n` +
  `  aws cloudformation describe-stacks --stack-name ${stack} --region ${region}\n` +
  `To remove it: skep aws destroy --stack ${stack} --region ${region}`;
