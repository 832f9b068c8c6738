/** A stack of format 1. Its machines and disks have other tags, and its own teardown deletes the disks. */
import { shellCommand } from '@skep/experiments/shell-command';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { placeOptions } from '../interface/flags.ts';
import type { Stack } from './account.ts';
import type { TargetDeployment } from './deployment.ts';

/** Each later stack has a removal policy for its disks. */
export const hasFormat1 = (stack: Stack | undefined): stack is Stack & { deployment: string } =>
  stack?.deployment !== undefined && stack.diskPolicy === undefined;

/** The machines and disks that today's functions could not reach. Rejects with `CliError`. */
export async function oldResourcesOf({ account }: TargetDeployment, deployment: string) {
  const { EC2Client } = await import('@aws-sdk/client-ec2');
  const { findOldResources } = await import('@skep/control-api/migrations/format-1/aws');
  return account.ask(() => findOldResources(new EC2Client(account.settings), deployment));
}

/** `danger` is a sentence that says why the command refuses. */
export function migrationRefusal({ stack, region, profile }: TargetDeployment, danger: string): CliError {
  const place = shellCommand(placeOptions({ stack, region, ...(profile && { profile }) }));
  return new CliError(
    'older-format',
    exitCodes.refused,
    `The stack ${stack} has the format 1 of an earlier Skep. ${danger} Nothing was changed. ` +
      `First run \`skep aws migrate ${place}\`, and deploy this version. See docs/how-to/upgrade-skep.md.`,
  );
}

/** Rejects with `CliError` if a deployment would leave old machines or disks behind. */
export async function requireMigration(target: TargetDeployment, stack: Stack | undefined): Promise<void> {
  if (!hasFormat1(stack)) return;
  const { instances, volumes } = await oldResourcesOf(target, stack.deployment);
  if (instances.length + volumes.length > 0)
    throw migrationRefusal(target, 'This version cannot reach its nodes and disks.');
}

/** Whether the stack has functions whose answers this version understands. */
export const canDescribeCluster = (stack: Stack | undefined): boolean =>
  stack?.bucket !== undefined && !hasFormat1(stack);
