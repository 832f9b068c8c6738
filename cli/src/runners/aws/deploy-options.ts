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

/** The cheapest types with one vCPU. Each burstable type of today's generations has two. */
export const smallestTypes = { arm64: 'c7g.medium', x86_64: 'c7a.medium' } as const;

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
    ...Object.entries(context).flatMap((pair) => option('context', pair.join('='))),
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

/** The same deployment without CodeBuild. An architecture that the user has chosen stays, also if it needs emulation. */
export function withLocalBuild(options: DeployOptions): DeployOptions {
  return { ...options, localBuild: true, context: { architecture: nativeArchitecture, ...options.context } };
}

/** The options of a deployed stack, as far as its outputs show them. An update names any other that it lacks. */
export function optionsOfStack(
  { stack, region, profile }: TargetDeployment,
  outputs: StackOutputs,
): DeployOptions {
  const { ClusterName, Architecture, Spot, Image = '', SourceHash } = outputs;
  const localBuild = Image.includes(`/${repositoryOf(stack)}@`);
  const context = {
    ...(ClusterName === undefined && { cluster: 'false' }),
    ...(Architecture === 'amd64' && { architecture: 'x86_64' }),
    ...(Spot !== 'false' && { spot: Spot }),
    ...(SourceHash === undefined && !localBuild && { image: Image }),
  };
  return { stack, region, ...(profile && { profile }), localBuild, context };
}
