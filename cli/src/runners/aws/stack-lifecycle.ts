/** Deploys and destroys stacks. The caller asks the user for confirmation first. */
import type { Context } from '../../basics/context.ts';
import { CliError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { until } from '../../basics/timing.ts';
import type { AppContext } from '../interface/flags.ts';
import type { Stack } from './account.ts';
import type { TargetDeployment } from './deployment.ts';
import { forgetDeployment, rememberDeployment } from './deployments.ts';
import { findLeftovers, type Leftovers } from './leftovers.ts';
import { deletePushedImages } from './pushed-images.ts';
import { type StackApp, type StackTarget, withStackApp } from './stack-app.ts';
import type { StackOutputs } from './stack-outputs.ts';

export interface DeployOptions {
  /** ISO 8601 time after which the reaper Lambda terminates the instances. */
  readonly expiresAt: string;
  /** Further context values for the CDK app. */
  readonly context: AppContext;
  /** The values that the user has given with `--set`. */
  readonly givenContext?: AppContext | undefined;
}

const POLL_MS = 5_000;

/** CloudFormation waits for an hour at most, and may need as long for its rollback. */
const OPERATION_MS = 7_200_000;

/** The stack, once CloudFormation has ended its work on it. A command that was interrupted leaves that work running. */
export async function idleStack(
  { host: { clock }, interrupts: { signal }, output }: Context,
  { account, stack: name }: TargetDeployment,
): Promise<Stack | undefined> {
  const awaited = () => `CloudFormation to end its work on ${name}`;
  const timing = { clock, signal, timeoutMs: OPERATION_MS, firstMs: 100, everyMs: POLL_MS, awaited };
  let shown: string | undefined;
  const { stack } = await until(timing, async () => {
    const found = await account.stack(name);
    // A stack in review only has a change set, which the next deployment replaces.
    if (!found?.status.endsWith('_IN_PROGRESS') || found.status === 'REVIEW_IN_PROGRESS')
      return { stack: found };
    if (found.status !== shown) output.note(`Waiting for ${awaited()} (${found.status}).`);
    shown = found.status;
    return undefined;
  });
  return stack;
}

/** Rejects with `CliError` or `Interrupted`. */
export function deployStack({ env }: Context, app: StackApp, options: DeployOptions): Promise<StackOutputs> {
  const { stack, region, profile } = app.target.deployment;
  const { expiresAt, context, givenContext } = options;
  // Save the record first, so that later commands find the stack even if the deployment fails.
  rememberDeployment(stateDirectory(env), { stack, region, profile, expiresAt, context: givenContext });
  return app.deploy({ ...context, expiresAt });
}

export interface DestroyOptions extends StackTarget {
  /** Used to find leftover resources by their tag. */
  readonly stackArn: string;
  /** Maximum time to wait for leftover resources to disappear. */
  readonly timeoutMs: number;
}

/** Resolves with any resources that AWS still lists after the timeout. */
export async function destroyStack(
  context: Context,
  { deployment, account, ...more }: DestroyOptions,
): Promise<Leftovers> {
  const { stack } = deployment;
  const logGroup = await deployment.account.logGroup(stack);
  await withStackApp(context, { deployment, account }, (app) => app.destroy());
  await deleteLogs(deployment, logGroup);
  await deletePushedImages(deployment);
  const left = await waitForCleanup(context, deployment, more);
  if (left.machines.length + left.others.length === 0) forgetDeployment(stateDirectory(context.env), stack);
  return left;
}

/** A stack that has rolled back no longer contains its log group, so CloudFormation does not delete it. */
async function deleteLogs({ account }: TargetDeployment, logGroupName: string): Promise<void> {
  const { CloudWatchLogsClient, DeleteLogGroupCommand } = await import('@aws-sdk/client-cloudwatch-logs');
  const request = new DeleteLogGroupCommand({ logGroupName });
  await account.ask((abortSignal) =>
    new CloudWatchLogsClient(account.settings).send(request, { abortSignal }).catch((error: Error) => {
      if (error.name !== 'ResourceNotFoundException') throw error;
    }),
  );
}

/** Polls, because AWS keeps listing deleted resources for a while. */
async function waitForCleanup(
  { host, interrupts }: Context,
  { account }: TargetDeployment,
  { stackArn, timeoutMs }: Pick<DestroyOptions, 'stackArn' | 'timeoutMs'>,
): Promise<Leftovers> {
  let left: Leftovers = { machines: [], others: [] };
  const timing = {
    clock: host.clock,
    signal: interrupts.signal,
    timeoutMs,
    everyMs: POLL_MS,
    awaited: () => 'the remaining resources to disappear',
  };
  return until(timing, async () => {
    left = await findLeftovers(account, stackArn);
    return left.machines.length + left.others.length === 0 ? left : undefined;
  }).catch((error) => {
    if (error instanceof CliError && error.code === 'timeout') return left;
    throw error;
  });
}
