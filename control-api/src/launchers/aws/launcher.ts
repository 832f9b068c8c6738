/**
 * Runs machines as EC2 instances. The launcher calls the deployment's Lambda functions, because only they
 * have the EC2 permissions, and learns of exits from EC2 events. It has no durable state, so it can restart
 * or run next to another launcher at any time.
 *
 * Bootstrap slots, index slots and slots with disks keep their addresses. The other peers are launched through EC2 Fleet, which is faster and can
 * choose among instance types and zones, but cannot launch at a given address.
 */

import type { LambdaClient } from '@aws-sdk/client-lambda';
import type { SQSClient } from '@aws-sdk/client-sqs';
import {
  type Approved,
  type ClusterSpec,
  ClusterUid,
  ConsoleAnswer,
  type DeployRequest,
  DescribeAnswer,
  type Disk,
  DisksAnswer,
  EndedAnswer,
  hostRange,
  ipv4Text,
  isPeerOrProgram,
  LaunchAnswer,
  type LaunchOutcome,
  ListAnswer,
  type ListedInstance,
  launchLimits,
  type MachineOrder,
  type NodeSubnet,
  runnerAbilities,
  SourcesAnswer,
  spotRefusal,
  subnetOf,
  TeardownAnswer,
  type TeardownRequest,
  usesFleet,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Clock, Timer } from '@skep/host';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import type * as z from 'zod';
import {
  type AllocateOptions,
  type DiskRestorer,
  EndUnconfirmed,
  LaunchError,
  type LaunchedMachine,
  type Launcher,
  type LauncherDisks,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  type MachineRemains,
  type NewSlot,
  type SlotAddresses,
  type SlotPlace,
  type StopOptions,
  slotPorts,
} from '../../ports/launcher.ts';
import { WatchedMachines } from '../watched-machines.ts';
import { AwsAddresses } from './addresses.ts';
import { Batcher } from './batcher.ts';
import { InstanceEvents } from './events.ts';
import { askFreezer } from './freezer.ts';
import { AwsFunctions, type FunctionError } from './functions.ts';
import { roleAssumer } from './roles.ts';

export interface AwsLauncherComponents {
  readonly clock: Clock;
  /** The client's timeout must be at least as long as the timeout of the functions. */
  readonly lambda: LambdaClient;
  readonly sqs: SQSClient;
  /** See `Launcher`. The watchdog applies no spec, so it needs neither. */
  readonly resolveImage?: Launcher['resolveImage'];
  readonly imageExists?: Launcher['imageExists'];
}

export interface AwsLauncherOptions {
  readonly deployFunction: string;
  readonly teardownFunction: string;
  /** URL of the SQS queue that receives events about stopped and terminated instances. */
  readonly eventsQueue: string;
  readonly subnets: readonly NodeSubnet[];
  /** The subnets in which EC2 chooses the addresses. Only a topology needs them. */
  readonly peerSubnets?: readonly NodeSubnet[];
  /** Receives errors from background work. */
  readonly onError?: (message: string) => void;
}

interface Known {
  readonly machine: MachineRef;
  readonly instanceId: string;
  readonly sinceMs: number;
}

const BATCH_DELAY_MS = 5;
/** Max launches per Lambda call. Further launches go into parallel calls. */
const MAX_LAUNCH_BATCH = 25;
const MAX_STOP_BATCH = 100;
/** Max wait in one teardown call. It limits how long a slow machine delays the rest of its batch. */
const STOP_WAIT_MS = 8_000;
/** EC2 usually ends an instance within a minute. In a zone that has failed, it stays `shutting-down`. */
const CONFIRMATION_MS = 300_000;
/** An instance counts as stuck this long after its grace period. A bad host can keep it, and its volume, for hours. */
const STUCK_MS = 180_000;
const FORCED_CONFIRMATION_MS = 60_000;
const FORGET_WAIT_MS = 60_000;
/** EC2's instance list can lag behind its events, so each event is checked up to this many times. */
const MAX_CHECKS = 5;
const RECHECK_MS = 1_000;
/** Interval between checks of all watched instances, in case an event is lost. */
const SWEEP_MS = 60_000;
/** Max events to keep for unknown instances. An event can arrive before the launch returns. */
const MAX_UNKNOWN_EXITS = 1_000;
const MAX_LISTED = 200;
/** A run reads all its logs at its end, which can exceed the quotas of Lambda and CloudWatch. */
const logRetry: Backoff = { firstMs: 250, maxMs: 4_000 };
const MAX_LOG_RETRIES = 6;

export class AwsLauncher implements Launcher {
  /**
   * An instance takes almost a minute to terminate, so a low limit would make large clusters slow to delete.
   */
  readonly maxConcurrency = 100;
  readonly abilities = runnerAbilities.aws;
  readonly recordsRevisions = true;
  readonly assumeRole = roleAssumer();
  readonly nodeRanges: readonly string[];
  readonly zones: readonly string[];
  readonly disks: LauncherDisks;
  readonly resolveImage?: NonNullable<Launcher['resolveImage']>;
  readonly imageExists?: NonNullable<Launcher['imageExists']>;
  readonly restorer: DiskRestorer = {
    snapshots: async () => (await this.#deploy({ action: 'snapshots' }, SourcesAnswer)).sources,
    sources: async (ids) =>
      (await this.#deploy({ action: 'restore-sources', ids: [...ids] }, SourcesAnswer)).sources,
    prepare: async (disks) => {
      const answer = await this.#deploy({ action: 'prepare-disks', disks: [...disks] }, DisksAnswer);
      return answer.disks.map(({ id }) => id);
    },
    assign: async (disks) => {
      await this.#deploy({ action: 'assign-disks', disks: [...disks] }, DisksAnswer);
    },
  };
  /** An instance leaves only its row in the table, and a log that expires by itself. */
  readonly remains: MachineRemains = {
    list: async (clusterUid) => (await this.#deploy({ action: 'ended', clusterUid }, EndedAnswer)).machines,
    discard: async (machine) => {
      await this.#deploy({ action: 'discard', machine }, EndedAnswer);
    },
  };
  readonly #clock: Clock;
  readonly #options: AwsLauncherOptions;
  readonly #functions: AwsFunctions;
  readonly #addresses: AwsAddresses;
  readonly #events: InstanceEvents;
  readonly #runs: Batcher<LaunchRequest, LaunchOutcome>;
  readonly #fleets: Batcher<LaunchRequest, LaunchOutcome>;
  readonly #stops: Batcher<MachineRef, boolean>;
  /** Machines that are believed to be alive, by token. `#tokens` maps instance IDs to these tokens. */
  readonly #known = new WatchedMachines<Known>();
  readonly #tokens = new Map<string, string>();
  readonly #unknownExits = new Set<string>();
  /** By token: when this process first tried to stop a machine that has not ended yet. */
  readonly #stoppingSinceMs = new Map<string, number>();
  /** Termination errors that have already been reported. */
  readonly #reportedErrors = new Set<string>();
  #sweepTimer: Timer | undefined;
  #closed = false;

  constructor(components: AwsLauncherComponents, options: AwsLauncherOptions) {
    const { clock, sqs } = components;
    this.#clock = clock;
    this.#options = options;
    if (components.resolveImage) this.resolveImage = components.resolveImage;
    if (components.imageExists) this.imageExists = components.imageExists;
    // A host range leaves out the router of its subnet, which renews the instance's DHCP lease.
    this.nodeRanges = [...options.subnets, ...(options.peerSubnets ?? [])]
      .map(({ cidr }) => hostRange(cidr))
      .map(({ first, count }) => `${ipv4Text(first)}-${ipv4Text(first + count - 1)}`);
    this.#functions = new AwsFunctions(components);
    this.#addresses = new AwsAddresses({ clock }, options);
    const launches = (everyMs: number) =>
      new Batcher<LaunchRequest, LaunchOutcome>(
        { clock, keyOf: ({ machine }) => machine.token, runBatch: (requests) => this.#launchAll(requests) },
        { batchDelayMs: BATCH_DELAY_MS, maxBatchSize: MAX_LAUNCH_BATCH, everyMs },
      );
    this.#runs = launches(launchLimits.ec2RunEveryMs);
    this.#fleets = launches(launchLimits.ec2FleetEveryMs);
    this.#stops = new Batcher(
      { clock, keyOf: ({ token }) => token, runBatch: (machines) => this.#stopAll(machines) },
      { batchDelayMs: BATCH_DELAY_MS, maxBatchSize: MAX_STOP_BATCH },
    );
    this.zones = options.subnets.map(({ zone }) => zone);
    const marks = new Batcher<Pick<Disk, 'cluster' | 'slot'>, undefined>(
      {
        clock,
        keyOf: ({ cluster, slot }) => `${cluster}/${slot}`,
        runBatch: (nodes) =>
          this.#deploy({ action: 'mark-used', nodes: [...nodes] }, DisksAnswer).then(() => []),
      },
      { batchDelayMs: BATCH_DELAY_MS, maxBatchSize: MAX_STOP_BATCH },
    );
    this.disks = {
      list: async (which) => (await this.#deploy({ action: 'disks', ...which }, DisksAnswer)).disks,
      delete: (disk) => this.#deleteDisk(disk),
      markUsed: (node) => marks.add(node),
      setAside: ({ id }) => this.#deploy({ action: 'set-aside', id }, DisksAnswer).then(() => undefined),
    };
    this.#events = new InstanceEvents(
      {
        clock,
        sqs,
        onExits: (instanceIds) => this.#onExits(instanceIds),
        onInterruption: (instanceId) => this.#onInterruption(instanceId),
      },
      { queueUrl: options.eventsQueue, onError: (message) => this.#reportError(message) },
    );
    this.#sweepLater();
  }

  /** Stops watching. The machines keep running. */
  close(): void {
    this.#closed = true;
    this.#events.close();
    this.#sweepTimer?.cancel();
    this.#known.close();
  }

  async allocate(
    _count: number,
    taken: readonly SlotAddresses[],
    { slots, diskHosts }: Pick<AllocateOptions, 'slots' | 'diskHosts'>,
  ): Promise<readonly SlotPlace[]> {
    const keepsAddress = ({ role, groupHosts }: NewSlot) =>
      !isPeerOrProgram(role) || groupHosts !== undefined;
    const kept = [...this.#addresses.allocate(slots.filter(keepsAddress), taken, diskHosts)];
    return slots.map((slot) => (keepsAddress(slot) ? kept.shift()! : slotPorts));
  }

  /** Asks the function that launches the machines, because a deployment changes that before or after this process. */
  async baseRevision() {
    return (await this.#deploy({ action: 'describe' }, DescribeAnswer)).baseRevision;
  }

  async diskRefusal(spec: ClusterSpec): Promise<string | undefined> {
    const { spotGroups } = await this.#deploy({ action: 'describe' }, DescribeAnswer);
    return spotRefusal(spotGroups, spec);
  }

  /** Every machine starts with an empty root volume, which is deleted with the instance. */
  async launch(request: LaunchRequest): Promise<LaunchedMachine> {
    const { machine } = request;
    const launches = usesFleet(request) ? this.#fleets : this.#runs;
    const outcome = await launches.add(request).catch((error: Error) => {
      throw new LaunchError('not-launched', error.message, { cause: error });
    });
    switch (outcome.outcome) {
      case 'launched': {
        const { instanceId, host, publicHost, placement, revision, volume } = outcome;
        this.#adopt(machine, instanceId);
        if (this.#unknownExits.delete(instanceId)) this.#checkInBackground(instanceId);
        return { machine, name: instanceId, ...defined({ host, publicHost, placement, revision, volume }) };
      }
      case 'exited': {
        const name = outcome.instanceId ?? 'an instance that EC2 no longer lists';
        // Adopt the machine first, because only exits of watched machines are reported.
        this.#adopt(machine, name);
        this.#exited(machine.token, outcome.evidence);
        return { machine, name };
      }
      default:
        throw new LaunchError(outcome.outcome, outcome.message);
    }
  }

  async stop(machine: MachineRef, { isForced, graceMs = 0 }: Partial<StopOptions> = {}): Promise<void> {
    const sinceMs = this.#stoppingSinceMs.get(machine.token) ?? this.#clock.now();
    this.#stoppingSinceMs.set(machine.token, sinceMs);
    let evidence = 'terminated by teardown';
    while (!(await this.#stops.add(machine))) {
      if (this.#closed) throw new Error('the launcher was closed while the machine was still shutting down');
      // A forced instance may still write to its volume, so the loop goes on until EC2 confirms its end.
      if (this.#clock.now() - sinceMs >= graceMs + STUCK_MS) await this.#crash(machine);
      if (this.#clock.now() - sinceMs < (isForced ? FORCED_CONFIRMATION_MS : CONFIRMATION_MS)) continue;
      if (!isForced)
        throw new EndUnconfirmed(
          'EC2 has not confirmed the end of its instance. If its zone has failed, see `skep nodes move --help`.',
        );
      evidence = 'given up by an operator';
      break;
    }
    this.#stoppingSinceMs.delete(machine.token);
    this.#exited(machine.token, evidence);
  }

  zoneOf(host: string): string | undefined {
    return subnetOf(host, this.#options.subnets)?.zone;
  }

  async kill(machine: MachineRef): Promise<void> {
    // Skip teardown if the machine does not exist, because teardown would cancel its future launch.
    if (!this.#known.has(machine.token)) await this.list(machine.clusterUid);
    if (this.#known.has(machine.token)) await this.#crash(machine);
  }

  async #crash(machine: MachineRef): Promise<void> {
    await this.#tearDown({ scope: 'machines', machines: [machine], crash: true, waitMs: 0 });
  }

  pause(machine: MachineRef, host?: string): Promise<void> {
    return this.#freeze('pause', machine, host);
  }

  resume(machine: MachineRef, host?: string): Promise<void> {
    return this.#freeze('resume', machine, host);
  }

  async #freeze(action: 'pause' | 'resume', machine: MachineRef, host: string | undefined): Promise<void> {
    if (host === undefined || (await askFreezer(this.#clock, host, action, machine))) return;
    // The slot's replacement waits for this call, so more retries on a hung instance would block healing.
    await this.kill(machine);
    this.#known.exited(machine, `its instance was terminated, because it did not ${action}`, true);
  }

  async list(clusterUid?: string): Promise<readonly LaunchedMachine[]> {
    if (clusterUid !== undefined && !ClusterUid.safeParse(clusterUid).success) return [];
    const listed = await this.#listed(clusterUid === undefined ? {} : { clusterUid });
    return listed.filter(isAlive).map(({ machine, instanceId }) => {
      this.#adopt(machine, instanceId);
      return { machine, name: instanceId };
    });
  }

  watch(onExit: (exit: MachineExit) => void): () => void {
    return this.#known.listen(onExit);
  }

  /** Returns the tail of the machine's log in CloudWatch, or else of its console output. */
  async logs(machine: MachineRef, tailBytes: number): Promise<string> {
    let log = '';
    let leftBytes = tailBytes;
    for (let before: string | undefined; ; ) {
      const { text, earlier } = await this.#readLog({
        action: 'console',
        machine,
        tailBytes: leftBytes,
        before,
      });
      log = text + log;
      if (earlier === undefined) return log;
      leftBytes -= new TextEncoder().encode(text).length;
      before = earlier;
    }
  }

  async #readLog(asked: DeployRequest): Promise<z.infer<typeof ConsoleAnswer>> {
    for (let retries = 0; ; retries++) {
      try {
        return await this.#deploy(asked, ConsoleAnswer);
      } catch (error) {
        if (!(error as FunctionError).isThrottled || retries === MAX_LOG_RETRIES) throw error;
        await sleep(this.#clock, backoffMs(logRetry, retries));
      }
    }
  }

  async #deleteDisk({ id }: Approved<Disk>): Promise<void> {
    const { state, left } = await this.#tearDown({ scope: 'disks', ids: [id], waitMs: STOP_WAIT_MS });
    if (state !== 'gone') throw new Error(`${left.join(', ')}.`);
  }

  async forget(clusterUid: string): Promise<void> {
    for (;;) {
      const { state } = await this.#tearDown({ scope: 'cluster', clusterUid, waitMs: FORGET_WAIT_MS });
      if (state === 'gone') return;
      if (this.#closed) throw new Error('the launcher was closed while the cluster was still shutting down');
    }
  }

  async #launchAll(requests: readonly LaunchRequest[]): Promise<readonly LaunchOutcome[]> {
    const machines = requests.map(orderOf);
    const { outcomes } = await this.#deploy({ action: 'launch', machines }, LaunchAnswer);
    const byToken = new Map(outcomes.map((outcome) => [outcome.token, outcome]));
    return requests.map(({ machine: { token } }) => {
      const missing = `${this.#options.deployFunction} returned no outcome for this machine`;
      return byToken.get(token) ?? { token, outcome: 'not-launched', message: missing };
    });
  }

  /** Returns, for each machine, whether the teardown function has confirmed its termination. */
  async #stopAll(machines: readonly MachineRef[]): Promise<readonly boolean[]> {
    const { gone, left } = await this.#tearDown({
      scope: 'machines',
      machines: [...machines],
      waitMs: STOP_WAIT_MS,
    });
    for (const each of left.filter((message) => /could not be terminated/.test(message)))
      this.#reportErrorOnce(each);
    return machines.map(({ token }) => gone.includes(token));
  }

  #deploy<Answer extends z.ZodType>(request: DeployRequest, answer: Answer): Promise<z.infer<Answer>> {
    return this.#functions.call(this.#options.deployFunction, request, answer);
  }

  #tearDown(request: TeardownRequest): Promise<TeardownAnswer> {
    return this.#functions.call(this.#options.teardownFunction, request, TeardownAnswer);
  }

  async #listed(which: { clusterUid?: string; instanceIds?: string[] }): Promise<ListedInstance[]> {
    return (await this.#deploy({ action: 'list', ...which }, ListAnswer)).instances;
  }

  async #onExits(instanceIds: readonly string[]): Promise<void> {
    for (const instanceId of instanceIds) {
      if (this.#tokens.has(instanceId)) continue;
      this.#unknownExits.add(instanceId);
      if (this.#unknownExits.size > MAX_UNKNOWN_EXITS) this.#unknownExits.delete([...this.#unknownExits][0]!);
    }
    await this.#check(instanceIds.filter((instanceId) => this.#tokens.has(instanceId)));
  }

  /** Reports the exit at once, so that the replacement starts before EC2 takes the instance. */
  #onInterruption(instanceId: string): void {
    const token = this.#tokens.get(instanceId);
    if (token !== undefined) this.#exited(token, `EC2 is reclaiming its Spot instance ${instanceId}`, true);
  }

  #checkInBackground(instanceId: string): void {
    this.#check([instanceId]).catch((error: Error) => {
      this.#reportError(`cannot check whether ${instanceId} has exited (${error.message}); will retry`);
    });
  }

  /** Reports the instances that have exited. Checks the others again, because the list may be out of date. */
  async #check(instanceIds: readonly string[]): Promise<void> {
    let open = [...instanceIds];
    for (let check = 1; open.length > 0 && !this.#closed; check++) {
      const alive = await this.#reportExits(open);
      open = open.filter((instanceId) => alive.has(instanceId));
      if (check === MAX_CHECKS) return;
      if (open.length > 0) {
        await sleep(this.#clock, RECHECK_MS);
      }
    }
  }

  /** Reports the instances that have exited and returns those that are alive. */
  async #reportExits(instanceIds: readonly string[]): Promise<ReadonlySet<string>> {
    const listed = await this.#listed({ instanceIds: [...instanceIds] });
    const alive = new Set(listed.filter(isAlive).map(({ instanceId }) => instanceId));
    for (const instanceId of instanceIds) {
      const token = this.#tokens.get(instanceId);
      if (token === undefined || alive.has(instanceId)) continue;
      const { state = 'terminated', problem } = listed.find((each) => each.instanceId === instanceId) ?? {};
      this.#exited(token, `its instance ${instanceId} is ${state}${problem ? `: ${problem}` : ''}`);
    }
    return alive;
  }

  #sweepLater(): void {
    this.#sweepTimer = this.#clock.setTimer(SWEEP_MS, async () => {
      try {
        await this.#sweep();
      } catch (error) {
        this.#reportError(`the periodic check of instances failed: ${(error as Error).message}`);
      }
      if (!this.#closed) this.#sweepLater();
    });
  }

  async #sweep(): Promise<void> {
    // Skip new instances, which EC2 may not list yet.
    const settled = [...this.#known.values()].filter(
      ({ sinceMs }) => this.#clock.now() - sinceMs >= SWEEP_MS,
    );
    const instanceIds = settled.map(({ instanceId }) => instanceId);
    for (let start = 0; start < instanceIds.length; start += MAX_LISTED) {
      await this.#reportExits(instanceIds.slice(start, start + MAX_LISTED));
    }
  }

  #adopt(machine: MachineRef, instanceId: string): void {
    if (this.#known.has(machine.token)) return;
    this.#known.set(machine.token, { machine, instanceId, sinceMs: this.#clock.now() });
    this.#tokens.set(instanceId, machine.token);
  }

  #exited(token: string, evidence: string, isEvicted?: true): void {
    const known = this.#known.get(token);
    if (known === undefined) return;
    this.#tokens.delete(known.instanceId);
    this.#known.exited(known.machine, evidence, isEvicted);
  }

  #reportErrorOnce(message: string): void {
    if (this.#reportedErrors.has(message)) return;
    this.#reportedErrors.add(message);
    this.#reportError(message);
  }

  #reportError(message: string): void {
    if (!this.#closed) this.#options.onError?.(message);
  }
}

function orderOf({ machine, config, placement, choices, disk, network }: LaunchRequest): MachineOrder {
  return { machine, config, ...defined({ choices, placement, disk, network }) };
}

function isAlive({ state }: ListedInstance): boolean {
  return state === 'pending' || state === 'running';
}
