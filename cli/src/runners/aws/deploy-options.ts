/** The options of `skep aws deploy`. If an account refuses a deployment, Skep prints the command with other ones. */
import { defined } from '@skep/contract/unknown-values';
import { shellCommand } from '@skep/experiments/shell-command';
import { type AppContext, placeOptions, type StackFlags } from '../interface/flags.ts';
import { localArchitecture } from '../interface/platform.ts';
import type { TargetDeployment } from './deployment.ts';
import { DEFAULT_STACK } from './flags.ts';
import { repositoryOf } from './pushed-images.ts';
import type { StackOutputs } from './stack-outputs.ts';

export interface DeployOptions extends Partial<StackFlags> {
  /** The path of the cluster's spec. */
  readonly spec?: string | undefined;
  /** The time to live, in hours. */
  readonly ttl?: number;
  readonly instanceType?: string;
  readonly controlInstanceType?: string | undefined;
  readonly localBuild?: boolean;
  readonly context?: AppContext;
}

/** Types with one vCPU and at least 2 GiB, the best first. No type of x86_64 exists in all regions. */
export const smallestTypes = {
  arm64: ['c7g.medium', 'm7g.medium', 'c6g.medium'],
  x86_64: ['c7a.medium', 't2.small', 'm7a.medium'],
};

/** The value of the context key `architecture` for which this computer builds without emulation. */
export const nativeArchitecture = localArchitecture === 'arm64' ? 'arm64' : 'x86_64';

export function deployCommandOf(options: DeployOptions): string {
  const { spec, ttl, instanceType, controlInstanceType, localBuild, context = {} } = options;
  const { stack, region, profile } = options;
  const option = (name: string, value: string | undefined) =>
    value === undefined ? [] : [`--${name}`, value];
  return shellCommand([
    ...['npx', 'skep', 'aws', 'deploy'],
    ...(spec === undefined ? [] : [spec]),
    ...Object.entries(context).flatMap((pair) => option('set', pair.join('='))),
    ...option(
      'ttl',
      ttl === undefined ? undefined : Number.isInteger(ttl) ? `${ttl}h` : `${Math.round(ttl * 60)}m`,
    ),
    ...(localBuild ? ['--local-build'] : []),
    ...option('instance-type', instanceType),
    ...option('control-instance-type', controlInstanceType),
    ...placeOptions(defined({ stack: stack === DEFAULT_STACK ? undefined : stack, region, profile })),
  ]);
}

/** The options of a deployed stack, as far as its outputs and the context of its last deployment show them. */
export function optionsOfStack(
  { stack, region, profile }: TargetDeployment,
  outputs: StackOutputs,
  { replace, unset, cluster, spot, image, ...remembered }: AppContext = {},
): DeployOptions {
  const { ClusterName, Architecture, Spot, Image = '', SourceHash } = outputs;
  const localBuild = Image.includes(`/${repositoryOf(stack)}@`);
  const context = {
    ...remembered,
    ...(ClusterName === undefined && { cluster: 'false' }),
    architecture: Architecture === 'amd64' ? 'x86_64' : 'arm64',
    ...(Spot !== 'false' && { spot: Spot }),
    ...(SourceHash === undefined && !localBuild && { image: Image }),
  };
  return { stack, region, ...(profile && { profile }), localBuild, context };
}
