/** Runs `cdk synth`, `cdk deploy` or `cdk destroy` with a progress bar. */
import { join } from 'node:path';
import type { Context } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { type CdkOptions, type CdkResult, runCdk } from './cdk.ts';
import { cdkError } from './cdk-failure.ts';
import { advanceProgress, noProgress, progressRows } from './cdk-progress.ts';
import type { TargetDeployment } from './deployment.ts';
import { watchVerification } from './region-verification.ts';
import { watchUpdate } from './update-progress.ts';

export interface StackChange extends Pick<CdkOptions, 'skipsValidation'> {
  readonly args: readonly string[];
  readonly deployment: TargetDeployment;
  readonly account: string;
  /** Context values for the CDK app. */
  readonly context: Readonly<Record<string, string>>;
}

/** Resolves when CloudFormation is done. Rejects with `CliError`, or `Interrupted` after the CDK exits. */
export async function changeStack(
  context: Context,
  change: StackChange,
): Promise<Pick<CdkResult, 'template' | 'warnings'>> {
  const { host, output, interrupts, env } = context;
  const { account, deployment } = change;
  const { stack, region, profile } = deployment;
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const logFile = join(stateDirectory(env), 'deployments', `${stack}.log`);
  let progress = noProgress;
  const isDeploying = change.args[0] === 'deploy';
  const print = (text: string) => board.print(text);
  const stopWatching = isDeploying ? watchVerification(deployment.account, host.clock, print) : undefined;
  const ended = new AbortController();
  const printUpdate = (text: string) => print(`  ${progress.failures.length > 0 ? 'rollback: ' : ''}${text}`);
  const watching = isDeploying && watchUpdate(deployment, host.clock, ended.signal, printUpdate);
  const { exitCode, stderr, template, warnings } = await runCdk(change.args, {
    context: change.context,
    skipsValidation: change.skipsValidation,
    region,
    profile,
    logFile,
    signal: interrupts.signal,
    onLine(line) {
      const before = progress.failures.length;
      progress = advanceProgress(progress, line);
      for (const failure of progress.failures.slice(before)) board.print(`  failed: ${failure}`);
      board.show(progressRows(progress));
    },
  }).finally(async () => {
    stopWatching?.();
    ended.abort();
    if (!interrupts.signal.aborted) await watching;
    board.settle();
  });
  if (interrupts.signal.aborted) {
    output.note(
      progress.phase === 'resources'
        ? `CloudFormation is still working on the stack ${stack}. To check its status:\n` +
            `  aws cloudformation describe-stacks --stack-name ${stack} --region ${region}\n` +
            `To remove it: skep aws destroy --stack ${stack} --region ${region}`
        : 'Stopped before CloudFormation reported any changes.',
    );
    throw interrupts.signal.reason;
  }
  if (exitCode === 0) return { template, warnings };
  const after =
    progress.phase === 'resources' ? await deployment.account.stack(stack).catch(() => undefined) : undefined;
  const isRolledBack = after?.status === 'UPDATE_ROLLBACK_COMPLETE';
  throw cdkError({ stderr, failures: progress.failures, isRolledBack, stack, account, region, logFile });
}
