/** Context values for the CDK app, from `--set KEY=VALUE`. infra/lib/deployment-context.ts reads them. */
import { GroupName } from '@skep/contract';
import { InvalidArgumentError } from 'commander';
import { usageError } from '../../basics/failure.ts';
import type { AppContext } from '../interface/flags.ts';
import { type Architecture, deploymentDefaults, type SizeOptions } from './cost/deployment-size.ts';

/** Keys that have their own flag or spec field. The CLI needs them to estimate costs and find the stack. */
export const reservedKeys: Readonly<Record<string, string>> = {
  allowEmptyMembers: 'the answer to the plan, or --yes',
  spec: 'the argument SPEC',
  stack: '--stack',
  expiresAt: '--ttl',
  controlInstanceType: '--control-instance-type',
  bootstrap: 'the field bootstrap of the spec',
  index: 'the field index of the spec',
  peers: 'the field peers of the spec',
  zones: 'the field placement.zones of the spec',
  instanceTypes: '--instance-type, or the field placement.instanceTypes of the spec',
};

/** The app's other keys. The app would reject a typo only after the user has agreed to a wrong price. */
export const contextKeys = (
  'alertEmail amiParameter architecture baseImage budgetUsd cidr cluster domain downgradeFrom image network ' +
  'onDemandFallback readableSecrets removalPolicy replace rollingUpdate spot unset volumeGiB volumeKeyArn volumeThroughput'
).split(' ');

/** Parses one `KEY=VALUE` and adds it to the previous values. */
export function parseContext(text: string, previous: AppContext = {}): AppContext {
  const [, key, value] = /^([a-zA-Z]\w{0,63})=(.+)$/s.exec(text) ?? [];
  if (key === undefined || value === undefined) {
    throw new InvalidArgumentError('Use KEY=VALUE, for example spot=true.');
  }
  const where = reservedKeys[key];
  if (where !== undefined) throw new InvalidArgumentError(`Use ${where} instead.`);
  if (!contextKeys.includes(key))
    throw new InvalidArgumentError(`Use one of the keys ${contextKeys.join(', ')}.`);
  if (key === 'spot' && !value.split(/, */).every((name) => GroupName.safeParse(name).success))
    throw new InvalidArgumentError(
      'Use spot=true, or list groups and roles with commas, as in spot=cache,peer.',
    );
  return { ...previous, [key]: value };
}

/** Returns the settings that affect the cost. Throws `CliError` for an invalid value. */
export function costSettings(
  context: AppContext,
): Omit<SizeOptions, 'region'> & { readonly architecture: Architecture; readonly hasCluster: boolean } {
  const { architecture = deploymentDefaults.architecture, domain, cluster = 'true' } = context;
  if (architecture !== 'arm64' && architecture !== 'x86_64') {
    throw usageError('The architecture must be arm64 or x86_64.');
  }
  const whole = (key: string, min: number, max: number) => {
    const value = context[key] === undefined ? undefined : Number(context[key]);
    if (value === undefined || (Number.isInteger(value) && value >= min && value <= max)) return value;
    throw usageError(`${key} must be a whole number from ${min} to ${max}.`);
  };
  return {
    architecture,
    loadBalancer: domain !== undefined,
    hasCluster: cluster !== 'false',
    ...(context.image !== undefined && { isPrebuilt: true }),
    volumeGiB: whole('volumeGiB', 30, 16_384),
    volumeThroughput: whole('volumeThroughput', 125, 1_000),
  };
}
