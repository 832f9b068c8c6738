/** Runs `cdk deploy` or `cdk destroy` with a progress bar. */
import { join } from 'node:path';
import type { Context } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { runCdk } from './cdk.ts';
import { cdkError } from './cdk-failure.ts';
import { advanceProgress, noProgress, progressRows } from './cdk-progress.ts';
import type { TargetDeployment } from './deployment.ts';
import { watchVerification } from './region-verification.ts';

/** Construct id of the CDK app's only stack. The CloudFormation stack name can differ. */
export const STACK_ID = 'Skep';

export interface StackChange {
  readonly args: readonly string[];
  readonly deployment: TargetDeployment;
  readonly account: string;
  /** Context values for the CDK app. */
  readonly context: Readonly<Record<string, string>>;
}

/** Resolves when CloudFormation is done. Rejects with `CliError`, or `Interrupted` after the CDK exits. */
export async function changeStack(context: Context, change: StackChange): Promise<void> {
  const { host, output, interrupts, env } = context;
  const { account, deployment } = change;
  const { stack, region, profile } = deployment;
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const logFile = join(stateDirectory(env), 'deployments', `${stack}.log`);
  let progress = noProgress;
  const stopWatching =
    change.args[0] === 'deploy'
      ? watchVerification(deployment.account, host.clock, (text) => board.print(text))
      : undefined;
  const { exitCode, stderr } = await runCdk(change.args, {
    context: change.context,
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
  }).finally(() => {
    stopWatching?.();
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
  if (exitCode === 0) return;
  throw cdkError({ stderr, failures: progress.failures, stack, account, region, logFile });
}
