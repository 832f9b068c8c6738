/** Implements `InstanceRuns` on EC2. Create the client with `maxAttempts: 1`: the caller controls retries. */
import {
  type _InstanceType,
  CreateFleetCommand,
  type CreateFleetCommandInput,
  type EC2Client,
  RunInstancesCommand,
  type RunInstancesCommandInput,
} from '@aws-sdk/client-ec2';
import type { Clock } from '@skep/host';
import { instanceOf } from './ec2-instances.ts';
import type { InstanceRuns, RunOutcome, RunParameters } from './instances.ts';
import { tagsOf } from './machine-tags.ts';
import { classifyFleetErrors, classifyRunError } from './run-errors.ts';

export class Ec2Runs implements InstanceRuns {
  readonly #ec2: EC2Client;
  readonly #clock: Clock;
  readonly #deployment: string;

  constructor(components: { ec2: EC2Client; clock: Clock }, options: { deployment: string }) {
    this.#ec2 = components.ec2;
    this.#clock = components.clock;
    this.#deployment = options.deployment;
  }

  async run(parameters: RunParameters, timeoutMs: number): Promise<RunOutcome> {
    const aborting = new AbortController();
    const timer = this.#clock.setTimer(timeoutMs, () => aborting.abort());
    const usesFleet = parameters.address === undefined && !parameters.frozen.withoutFleet;
    try {
      return usesFleet
        ? await this.#createFleet(parameters, aborting.signal)
        : await this.#runInstance(parameters, aborting.signal);
    } catch (error) {
      if (aborting.signal.aborted)
        return { kind: 'unknown', message: `EC2 did not respond within ${Math.round(timeoutMs)} ms` };
      const outcome = errorOutcome(error);
      const isDenied = usesFleet && (error as Error).name === 'UnauthorizedOperation';
      return isDenied ? { ...outcome, kind: 'fleet-denied' } : outcome;
    } finally {
      timer.cancel();
    }
  }

  async #runInstance(parameters: RunParameters, abortSignal: AbortSignal): Promise<RunOutcome> {
    const command = new RunInstancesCommand(runInput(this.#deployment, parameters));
    const { Instances: made } = await this.#ec2.send(command, { abortSignal });
    const instance = made?.[0] && instanceOf(made[0]);
    if (instance === undefined) return { kind: 'unknown', message: 'EC2 returned no instance' };
    return { kind: 'instance', instance: { ...instance, machine: parameters.machine } };
  }

  /** An `instant` fleet reports failed launches in a successful response, and never launches later. */
  async #createFleet(parameters: RunParameters, abortSignal: AbortSignal): Promise<RunOutcome> {
    const command = new CreateFleetCommand(fleetInput(this.#deployment, parameters));
    const { Instances: made = [], Errors: errors = [] } = await this.#ec2.send(command, { abortSignal });
    const [instanceId] = made.flatMap(({ InstanceIds = [] }) => InstanceIds);
    if (instanceId !== undefined)
      return { kind: 'instance', instance: { instanceId, state: 'pending', machine: parameters.machine } };
    if (errors.length === 0)
      return { kind: 'mismatch', message: 'EC2 Fleet returned no instance and no error' };
    return classifyFleetErrors(errors);
  }
}

/** Both requests must be deterministic for the client token to work. */
function runInput(deployment: string, parameters: RunParameters): RunInstancesCommandInput {
  const { machine, frozen, address, userData } = parameters;
  const { subnetId, instanceType } = frozen.pools[0]!;
  return {
    ClientToken: machine.token,
    MinCount: 1,
    MaxCount: 1,
    LaunchTemplate: { LaunchTemplateId: frozen.launchTemplateId, Version: frozen.launchTemplateVersion },
    InstanceType: instanceType as _InstanceType | undefined,
    SubnetId: subnetId,
    PrivateIpAddress: address,
    SecurityGroupIds: frozen.securityGroupIds,
    ...(frozen.isSpot && { InstanceMarketOptions: { MarketType: 'spot' } }),
    UserData: base64(userData),
    TagSpecifications: tagSpecifications(deployment, parameters),
  };
}

function fleetInput(deployment: string, parameters: RunParameters): CreateFleetCommandInput {
  const { machine, frozen, userData } = parameters;
  const { isSpot } = frozen;
  return {
    ClientToken: machine.token,
    Type: 'instant',
    TargetCapacitySpecification: {
      TotalTargetCapacity: 1,
      DefaultTargetCapacityType: isSpot ? 'spot' : 'on-demand',
    },
    ...(isSpot
      ? { SpotOptions: { AllocationStrategy: 'price-capacity-optimized' } }
      : { OnDemandOptions: { AllocationStrategy: 'prioritized' } }),
    LaunchTemplateConfigs: [
      {
        LaunchTemplateSpecification: {
          LaunchTemplateId: frozen.launchTemplateId,
          Version: frozen.launchTemplateVersion,
          LaunchTemplateSpecificationUserData: base64(userData),
        },
        Overrides: frozen.pools.map(({ subnetId, instanceType }, rank) => ({
          SubnetId: subnetId,
          InstanceType: instanceType as _InstanceType | undefined,
          Priority: isSpot ? undefined : rank,
        })),
      },
    ],
    TagSpecifications: tagSpecifications(deployment, parameters),
  };
}

/** A fleet itself gets no tags. It is only a free record of the request, but would be listed as a leftover. */
function tagSpecifications(deployment: string, parameters: RunParameters) {
  const Tags = tagsOf(deployment, parameters);
  return (['instance', 'volume', 'network-interface'] as const).map((ResourceType) => ({
    ResourceType,
    Tags,
  }));
}

function errorOutcome(error: unknown) {
  const { name, message, $metadata } = error as Partial<Error> & { $metadata?: { httpStatusCode?: number } };
  return classifyRunError(name ?? '', message, $metadata?.httpStatusCode);
}

function base64(text: string): string {
  const bytes = new TextEncoder().encode(text);
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
}
