/**
 * Launches each machine at most once. The protocol in `launches/agreement.ts` makes it safe to run
 * concurrently with other launches and teardowns, and to be killed at any point.
 */

import {
  type FleetSettings,
  formatMachineId,
  type LaunchOutcome,
  launchedRevision,
  type MachineOrder,
  type MachineToken,
  type NodeSubnet,
  type Revision,
  subnetOf,
  tableKeys,
  usesFleet,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Compute } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { backoffMs, mapLimit, sleep } from '@skep/host/timing';
import {
  type Instance,
  type InstanceRuns,
  isAlive,
  type RunOutcome,
  type RunParameters,
} from '../ec2/instances.ts';
import { type FrozenParameters, type LaunchRow, MARGIN_MS } from '../launches/agreement.ts';
import { awsRetry } from '../retry.ts';
import type { NodeUserDataOptions } from '../user-data.ts';
import { type DiskComponents, Disks } from './disks.ts';
import { associateElasticIp, findNetwork, type MachineNetwork, type NetworkComponents } from './networks.ts';
import { type Place, placeOf, withoutFleet } from './place.ts';

export interface LaunchComponents extends DiskComponents, NetworkComponents {
  readonly compute: Pick<Compute, 'hash'>;
  readonly runs: InstanceRuns;
  readonly renderUserData: (options: Omit<NodeUserDataOptions, 'logs'>) => string;
}

export interface LaunchOptions {
  /** Subnets of the slots that keep their addresses. */
  readonly subnets: readonly NodeSubnet[];
  readonly fleet: FleetSettings;
  readonly launchTemplate: {
    readonly id: string;
    readonly version: string;
    readonly securityGroupId?: string | undefined;
  };
  /** Skep's image as `repository@sha256:…`, and the instance type and the AMI of the template. */
  readonly baseRevision: Revision;
  /** Time after which launches are rejected, in ISO 8601. */
  readonly expiresAt?: string;
  readonly stack?: string;
}

/**
 * Max concurrent launches. EC2 throttles RunInstances after a burst of five calls, and CreateFleet after a burst
 * of 50.
 */
const MAX_CONCURRENT_RUNS = 8;
const MAX_CONCURRENT_FLEETS = 25;
/** How long to wait until EC2 lists the addresses that it chose, and until an instance can take its volume or its Elastic IP. */
const ADDRESS_TIMEOUT_MS = 20_000;
const ATTACH_TIMEOUT_MS = 60_000;
const POLL_MS = 1_000;
/** Time limit for launching one machine, including retries. */
const LAUNCH_TIMEOUT_MS = 25_000;
/** Timeout of one launch call. */
const CALL_TIMEOUT_MS = 12_000;
const MIN_CALL_MS = 1_000;

/** Longer than any delay before EC2 lists a new instance. */
const MAX_LISTING_DELAY_MS = 600_000;
/** Value of `untilMs` when no call is in flight. */
const never = Number.NEGATIVE_INFINITY;

/** A `LaunchOutcome` without its token. */
type Outcome = LaunchOutcome extends infer Each
  ? Each extends LaunchOutcome
    ? Omit<Each, 'token'>
    : never
  : never;

/**
 * Permission to call EC2, as committed to the launch row. Calls from other invocations may still be
 * in flight until `othersUntilMs`.
 */
interface Permission {
  readonly version: number;
  readonly frozen: FrozenParameters;
  readonly othersUntilMs: number;
}

/** A launch whose instance exists, but has no known addresses, or lacks its volume or its Elastic IP. */
interface Unfinished {
  readonly order: MachineOrder;
  readonly machine: MachineToken;
  readonly outcome: LaunchOutcome & { outcome: 'launched' };
}

/** Result of all launch calls for one token. */
interface RunResult {
  readonly last: RunOutcome;
  /** Whether any call had an unknown outcome and may therefore have created an instance. */
  readonly inDoubt: boolean;
}

export class Launches {
  readonly #components: LaunchComponents;
  readonly #options: LaunchOptions;
  readonly #disks: Disks;
  /** AWS's project accounts deny CreateFleet. Each process of the function learns that from its first call. */
  #isFleetDenied = false;

  constructor(components: LaunchComponents, options: LaunchOptions) {
    this.#components = components;
    this.#options = options;
    this.#disks = new Disks(components);
  }

  /** Returns one outcome per machine, in input order. Never rejects: errors become outcomes. */
  async launch(orders: readonly MachineOrder[]): Promise<LaunchOutcome[]> {
    const usesOnlyFleets = orders.every(usesFleet) && !this.#isFleetDenied;
    const limit = usesOnlyFleets ? MAX_CONCURRENT_FLEETS : MAX_CONCURRENT_RUNS;
    const outcomes = await mapLimit(orders, limit, async (order): Promise<LaunchOutcome> => {
      const { token } = order.machine;
      try {
        return { token, ...(await this.#launch(order)) } as LaunchOutcome;
      } catch (error) {
        const message = messageOf(error);
        return { token, outcome: 'not-launched', message: `${formatMachineId(order.machine)}: ${message}` };
      }
    });
    const unfinished = orders.flatMap((order, at) => {
      const { machine, config, network } = order;
      const outcome = outcomes[at]!;
      if (outcome.outcome !== 'launched') return [];
      return config.listen.host === undefined || outcome.volume || network ? { order, machine, outcome } : [];
    });
    const finished = await this.#finish(unfinished);
    return outcomes.map((outcome) => finished.get(outcome.token) ?? outcome);
  }

  /** Waits until EC2 lists the instances with their addresses, and attaches their volumes and Elastic IPs. Returns the outcomes by token. */
  async #finish(launches: readonly Unfinished[]): Promise<ReadonlyMap<string, LaunchOutcome>> {
    const { clock, instances } = this.#components;
    const needsRunning = launches.some(({ order, outcome }) => outcome.volume ?? order.network);
    const deadlineMs = clock.now() + (needsRunning ? ATTACH_TIMEOUT_MS : ADDRESS_TIMEOUT_MS);
    const finished = new Map<string, LaunchOutcome>();
    for (let open = launches; open.length > 0; ) {
      const found = await instances.find(open.map(({ machine }) => machine)).catch((error: Error) => error);
      await mapLimit(open, MAX_CONCURRENT_RUNS, async (launch) => {
        const { token } = launch.machine;
        const result =
          found instanceof Error
            ? `its address could not be read: ${found.message}`
            : await this.#finishOne(
                launch,
                found.find(({ machine }) => machine?.token === token),
              );
        if (typeof result !== 'string') finished.set(token, { ...result, token });
        else if (clock.now() >= deadlineMs) {
          const message = `${formatMachineId(launch.machine)} was launched, but ${result}`;
          finished.set(token, { token, outcome: 'not-launched', message });
        }
      });
      open = open.filter(({ machine }) => !finished.has(machine.token));
      if (open.length > 0) await sleep(clock, POLL_MS);
    }
    return finished;
  }

  /** Returns the final outcome, or the reason to wait. */
  async #finishOne(
    { order, machine, outcome }: Unfinished,
    instance: Instance | undefined,
  ): Promise<Outcome | string> {
    if (instance !== undefined && !isAlive(instance)) return outcomeOf(instance);
    if (instance?.host === undefined) return 'EC2 does not list its address yet';
    const { instanceId, state, host, placement } = instance;
    const address = await this.#publicHostOf(order, instance);
    if (typeof address === 'string' || 'outcome' in address) return address;
    if (outcome.volume !== undefined) {
      if (state !== 'running') return 'it does not run yet, and so cannot take its volume';
      const problem = await this.#disks.attach(machine.slot, outcome.volume.id, instanceId);
      if (problem !== undefined) return problem;
    }
    return { ...outcome, instanceId, host, placement, ...address };
  }

  /** Returns the part of the outcome, a refusal, or the reason to wait. An instance that runs without a public address never gets one. */
  async #publicHostOf(
    order: MachineOrder,
    { instanceId, state, publicHost }: Instance,
  ): Promise<{ publicHost?: string } | Outcome | string> {
    if (order.network === undefined) return {};
    if (order.network.elasticIp !== undefined) {
      if (state !== 'running') return 'it does not run yet, and so cannot take its Elastic IP';
      const associated = await associateElasticIp(this.#components, order, instanceId);
      return typeof associated === 'string' ? associated : { publicHost: associated.host };
    }
    if (publicHost !== undefined) return { publicHost };
    if (state !== 'running') return 'EC2 does not list its public address yet';
    if (!order.config.isOpen) return {};
    const message = `${formatMachineId(order.machine)} has no public address, so outsiders could not reach it. Use public subnets that assign one (mapPublicIpOnLaunch).`;
    return { outcome: 'refused', message };
  }

  async #launch(order: MachineOrder): Promise<Outcome> {
    const { clock } = this.#components;
    const { expiresAt, subnets } = this.#options;
    const place = placeOf(order, this.#options);
    if ('outcome' in place) return place;
    if (expiresAt !== undefined && clock.wallTime() >= Date.parse(expiresAt)) {
      return {
        outcome: 'no-capacity',
        message: `the deployment's time to live ended at ${expiresAt}: deploy it again with a longer one`,
      };
    }
    const network = await findNetwork(this.#components, order);
    if (order.disk === undefined) return this.#launchInstance(order, place, network);
    const { zone } = subnetOf(order.config.listen.host!, subnets)!;
    const provided = await this.#disks.provide(order, zone);
    if ('outcome' in provided) return provided;
    const { volume, isUsed } = provided;
    const outcome = await this.#launchInstance(order, place, network, { volumeId: volume.id, isUsed });
    return outcome.outcome === 'launched' ? { ...outcome, volume } : outcome;
  }

  async #launchInstance(
    order: MachineOrder,
    place: Place,
    network: MachineNetwork,
    disk?: NodeUserDataOptions['disk'],
  ): Promise<Outcome> {
    const { clock, compute, renderUserData } = this.#components;
    const { baseRevision, launchTemplate } = this.#options;
    const { securityGroupId, elasticIp } = network;
    const render = (imageToRun: string) =>
      renderUserData({ image: imageToRun, config: order.config, disk, elasticIp });
    const hashOf = (text: string) => toHex(compute.hash('sha256', new TextEncoder().encode(text)));
    const avoidsFleet = order.config.listen.host === undefined && (this.#isFleetDenied || !usesFleet(order));
    const chosen = avoidsFleet ? withoutFleet(place, order.machine.attempt) : place;
    const wanted = {
      ...this.#frozen(order, chosen, hashOf(render(baseRevision.image))),
      ...(securityGroupId && { securityGroupIds: [launchTemplate.securityGroupId!, securityGroupId] }),
    };

    const deadlineMs = clock.now() + LAUNCH_TIMEOUT_MS;
    const permission = await this.#permission(order.machine, wanted, clock.wallTime() + LAUNCH_TIMEOUT_MS);
    if ('outcome' in permission) return permission;
    const { frozen } = permission;
    const userData = render(frozen.revision.image);
    if (hashOf(userData) !== frozen.userDataSha256) {
      return { outcome: 'not-launched', message: mismatch(order.machine, frozen) };
    }
    const parameters: RunParameters = {
      machine: order.machine,
      group: order.config.group,
      frozen,
      address: order.config.listen.host,
      userData,
    };
    const result = await this.#run(parameters, deadlineMs);
    const outcome = await this.#settle(order.machine, permission, result);
    if (result.last.kind !== 'fleet-denied' || avoidsFleet) return outcome;
    // The row takes other parameters only if no call can still create an instance.
    this.#isFleetDenied = true;
    return this.#launchInstance(order, place, network, disk);
  }

  #frozen(order: MachineOrder, place: Place, userDataSha256: string): FrozenParameters {
    const { launchTemplate, baseRevision, expiresAt, stack } = this.#options;
    return {
      launchTemplateId: launchTemplate.id,
      launchTemplateVersion: launchTemplate.version,
      revision: launchedRevision(baseRevision, order),
      ...place,
      userDataSha256,
      ...(expiresAt === undefined ? {} : { expiresAt }),
      ...(stack === undefined ? {} : { stack }),
    };
  }

  /** Records in the launch row that EC2 may be called until `untilMs`, so that teardown waits. */
  async #permission(
    machine: MachineToken,
    wanted: FrozenParameters,
    untilMs: number,
  ): Promise<Permission | Outcome> {
    const { agreements } = this.#components;
    for (;;) {
      const current = await agreements.read(tableKeys.launch(machine));
      const row = current?.row;
      if (row !== undefined && row.state !== 'launching' && row.state !== 'not-made') {
        return this.#outcomeFromRow(machine, row);
      }
      // Do not shorten the permission of a concurrent invocation.
      const othersUntilMs = row?.state === 'launching' ? row.untilMs : never;
      const frozen = row?.state === 'launching' ? row.frozen : wanted;
      const version = current?.version ?? 0;
      const launching = { state: 'launching', untilMs: Math.max(othersUntilMs, untilMs), frozen } as const;
      if (await agreements.allow(machine, version, launching)) {
        return { version: version + 1, frozen, othersUntilMs };
      }
      if (await agreements.isClosed(machine.clusterUid)) {
        return calledOff(machine, 'its cluster is being torn down');
      }
    }
  }

  /** Returns the outcome for a token that has already been launched or torn down. */
  async #outcomeFromRow(
    machine: MachineToken,
    row: LaunchRow & { state: 'launched' | 'refused' | 'called-off' | 'ending' | 'gone' },
  ): Promise<Outcome> {
    // The caller already knows of the refusal. This outcome makes it start a new attempt.
    if (row.state === 'refused') return { outcome: 'no-capacity', message: row.message };
    if (row.state === 'called-off') return calledOff(machine, 'it was stopped before it was launched');
    const { instanceId } = row;
    if (row.state !== 'launched') {
      return instanceId === undefined
        ? calledOff(machine, 'it was stopped during its launch')
        : { outcome: 'exited', instanceId, evidence: 'terminated by teardown' };
    }
    const found = await this.#components.instances.find([machine]);
    const instance = found.find((each) => each.instanceId === instanceId);
    if (instance !== undefined) return outcomeOf(instance, row.revision);
    // An unlisted instance is either very new or terminated so long ago that EC2 has dropped it.
    return this.#components.clock.wallTime() > row.untilMs + MAX_LISTING_DELAY_MS
      ? { outcome: 'exited', instanceId: row.instanceId, evidence: 'EC2 no longer lists the instance' }
      : { outcome: 'launched', instanceId: row.instanceId, revision: row.revision };
  }

  /** Retries the launch call until the result is final or the deadline passes. */
  async #run(parameters: RunParameters, deadlineMs: number): Promise<RunResult> {
    const { clock, random, runs } = this.#components;
    let last: RunOutcome = { kind: 'throttled', message: 'timed out before calling EC2' };
    let inDoubt = false;
    for (let failures = 1; clock.now() + MIN_CALL_MS <= deadlineMs; failures++) {
      last = await runs.run(parameters, Math.min(CALL_TIMEOUT_MS, deadlineMs - clock.now()));
      inDoubt ||= last.kind === 'unknown';
      // Retry `no-free-address` too: EC2 may need a moment to release the previous generation's address.
      const isRetryable =
        last.kind === 'unknown' || last.kind === 'throttled' || last.kind === 'no-free-address';
      if (!isRetryable) break;
      await sleep(clock, backoffMs(awsRetry, failures - 1, random));
    }
    return { last, inDoubt };
  }

  /** Records the result in the launch row and returns the outcome. */
  async #settle(machine: MachineToken, permission: Permission, result: RunResult): Promise<Outcome> {
    const { last } = result;
    const { revision } = permission.frozen;
    if (last.kind === 'instance') return this.#recordInstance(machine, last.instance, revision);
    if (last.kind === 'terminated' || last.kind === 'mismatch') {
      const [instance] = await this.#components.instances.find([machine]);
      if (instance !== undefined) return this.#recordInstance(machine, instance, revision);
      return last.kind === 'terminated'
        ? { outcome: 'exited', evidence: last.message }
        : { outcome: 'not-launched', message: mismatch(machine, permission.frozen, last.message) };
    }
    const message = `${formatMachineId(machine)} could not be launched: ${last.message}`;
    // Spot has its own quota, so the on-demand attempt may still succeed.
    const hasFallback = permission.frozen.isSpot === true && this.#options.fleet.onDemandFallback;
    // Only a new attempt can use another subnet.
    const isSubnetFull = last.kind === 'no-free-address' && permission.frozen.withoutFleet;
    const kind = (last.kind === 'refused' && hasFallback) || isSubnetFull ? 'no-capacity' : last.kind;
    const failed: LaunchRow = kind === 'refused' ? { state: 'refused', message } : { state: 'not-made' };
    const isCertain = await this.#recordFailure(machine, permission, result.inDoubt, failed);
    if (!isCertain)
      return { outcome: 'not-launched', message: `${message}; an earlier call may still succeed` };
    const mayRetry = kind === 'throttled' || kind === 'unknown' || kind === 'fleet-denied';
    return { outcome: mayRetry ? 'not-launched' : kind, message };
  }

  /** Returns true if there is certainly no instance. Otherwise records until when one may still appear. */
  async #recordFailure(
    machine: MachineToken,
    permission: Permission,
    inDoubt: boolean,
    failed: LaunchRow,
  ): Promise<boolean> {
    const { clock, agreements } = this.#components;
    const { version, frozen, othersUntilMs } = permission;
    const nowMs = clock.wallTime();
    const untilMs = Math.max(othersUntilMs, inDoubt ? nowMs : never);
    const isCertain = nowMs >= untilMs + MARGIN_MS;
    const row: LaunchRow = isCertain ? failed : { state: 'launching', untilMs, frozen };
    // If another launch or a teardown has changed the row, that write wins.
    const isCommitted = await agreements.change(tableKeys.launch(machine), version, row);
    return isCertain && isCommitted;
  }

  /** Records the instance id for teardown. */
  async #recordInstance(machine: MachineToken, instance: Instance, revision: Revision): Promise<Outcome> {
    const { agreements, clock } = this.#components;
    const { instanceId } = instance;
    for (;;) {
      const current = await agreements.read(tableKeys.launch(machine));
      const row = current?.row;
      const isWanted = row?.state === 'launching' || row?.state === 'launched' || row?.state === 'not-made';
      const untilMs = row !== undefined && 'untilMs' in row ? row.untilMs : clock.wallTime();
      const next: LaunchRow = isWanted
        ? { state: 'launched', untilMs, instanceId, revision }
        : { state: 'ending', untilMs, instanceId };
      const isWritten = row !== undefined && 'instanceId' in row && row.instanceId === instanceId;
      if (isWritten || (await agreements.change(tableKeys.launch(machine), current?.version ?? 0, next))) {
        return isWanted
          ? outcomeOf(instance, revision)
          : { outcome: 'exited', instanceId, evidence: 'torn down during its launch' };
      }
    }
  }
}

function outcomeOf(
  { instanceId, state, reason }: Pick<Instance, 'instanceId' | 'state' | 'reason'>,
  revision?: Revision,
): Outcome {
  if (isAlive({ state })) return { outcome: 'launched', instanceId, revision };
  return { outcome: 'exited', instanceId, evidence: `${state}${reason === undefined ? '' : `: ${reason}`}` };
}

function calledOff(machine: MachineToken, why: string): Outcome {
  return {
    outcome: 'called-off',
    message: `the launch of ${formatMachineId(machine)} was cancelled: ${why}`,
  };
}

function mismatch(machine: MachineToken, frozen: FrozenParameters, ec2Message?: string): string {
  const { launchTemplateId, launchTemplateVersion, revision, pools, userDataSha256 } = frozen;
  return [
    `${formatMachineId(machine)}, attempt ${machine.attempt}, was already requested with other parameters`,
    `original parameters: template ${launchTemplateId} version ${launchTemplateVersion}, image ${revision.image}, subnet ${pools[0]!.subnetId}, user data ${userDataSha256}`,
    'tear the machine down to allow a new attempt',
    ...(ec2Message === undefined ? [] : [ec2Message]),
  ].join('; ');
}
