/** Options that select the AWS account, region and stack. */

import { type ClusterSpec, zoneNamesOf } from '@skep/contract';
import { type Command, InvalidArgumentError } from 'commander';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import type { RegionFlags } from '../interface/flags.ts';

export const DEFAULT_STACK = 'Skep';
/** Region for cost estimates if none is set. */
const EXAMPLE_REGION = 'us-east-1';

export function withRegionOption(command: Command): Command {
  return withJson(addRegion(command));
}

export function withStackOptions(command: Command): Command {
  return withJson(withAccountOptions(addStack(command, DEFAULT_STACK)));
}

/** Like `withStackOptions`, but without --json and without a default stack. */
export function withOptionalStack(command: Command): Command {
  return withAccountOptions(addStack(command, undefined));
}

function withJson(command: Command): Command {
  return command.option('--json', 'print the result as JSON');
}

function addStack(command: Command, byDefault: string | undefined): Command {
  return command.option('--stack <name>', 'name of the CloudFormation stack', parseStackName, byDefault);
}

export function withAccountOptions(command: Command): Command {
  return addRegion(command).option('--profile <name>', 'AWS profile (default: $AWS_PROFILE)', parseProfile);
}

function addRegion(command: Command): Command {
  return command.option(
    '--region <region>',
    "AWS region (default: $AWS_REGION, or the profile's region)",
    parseRegion,
  );
}

/** Returns the region for cost estimates, without reading the AWS configuration files. */
export function priceRegion({ env }: Context, flags: RegionFlags): string {
  return flags.region ?? (env.AWS_REGION || env.AWS_DEFAULT_REGION || EXAMPLE_REGION);
}

function parseRegion(text: string): string {
  if (/^[a-z]{2}(-[a-z]+)+-\d$/.test(text)) return text;
  throw new InvalidArgumentError('Use a region name such as eu-central-1.');
}

function parseProfile(text: string): string {
  if (/^[\w.@:+/-]{1,200}$/.test(text)) return text;
  throw new InvalidArgumentError('Use the name of a profile in ~/.aws/config.');
}

function parseStackName(text: string): string {
  if (/^[a-z][a-z0-9-]{0,37}[a-z0-9]$/i.test(text)) return text;
  throw new InvalidArgumentError(
    'Use 2 to 39 letters, digits and dashes. Start with a letter, and do not end with a dash.',
  );
}

/** Throws `CliError` if the placement names a zone of another region. */
export function checkZones(placement: ClusterSpec['placement'], region: string): void {
  const stray = zoneNamesOf(placement)?.find((zone) => !zone.startsWith(region));
  if (stray === undefined) return;
  throw usageError(
    `The zone ${stray} is not in ${region}. Change --region, or set placement.zones to a number to take the region's first zones.`,
  );
}
