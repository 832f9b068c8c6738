/**
 * The `sim` launcher, which connects one control API process to the fleet. It simulates the failures of real
 * launchers: failed launches, lost responses, late exit notifications and outages. A restarted control API
 * creates a new launcher for the same fleet.
 */
import { launchedRevision, type Revision, runnerAbilities } from '@skep/contract';
import {
  LaunchError,
  type LaunchedMachine,
  type Launcher,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  type SlotAddresses,
  slotPorts,
} from '@skep/control-api';
import type { Host } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { drawMs } from './distribution.ts';
import { type Fleet, type FleetMachine, nthAddress } from './fleet.ts';

const POLL_MS = 10;
const SKIP_STRAY_RATE = 0.6;
const MAX_ADDRESSES = 255 * 256;
/** Kubernetes publishes a pod's address a little after the start, so the agent may join first. */
const addressDelayMs = [0, 1_500] as const;

/** Creates a launcher for the fleet. It has no `allocate` if each machine gets its own address. */
export function createSimLauncher(components: { fleet: Fleet; host: Host }): Launcher {
  const launcher = new SimLauncher(components);
  return components.fleet.options.ownAddresses ? Object.assign(launcher, { allocate: undefined }) : launcher;
}

export class SimLauncher implements Launcher {
  readonly modelsNetwork = true;
  readonly abilities = runnerAbilities.sim;
  readonly recordsRevisions = true;
  readonly baseRevision?: () => Promise<Revision>;
  readonly #fleet: Fleet;
  readonly #host: Host;
  readonly #listeners = new Set<(exit: MachineExit) => void>();

  /** `host` belongs to the control API process. If that process dies, pending calls never finish. */
  constructor(components: { fleet: Fleet; host: Host }) {
    this.#fleet = components.fleet;
    this.#host = components.host;
    this.#fleet.onChange((machine, change) => {
      if (change === 'exited') this.#reportExit(machine);
    });
    const { updates } = this.#fleet.options;
    if (updates === undefined) return;
    this.abilities = { ...this.abilities, ...updates, losesDisks: true };
    this.baseRevision = async () => {
      const image = String(this.#fleet.image);
      await this.#responseDelay();
      return { image };
    };
  }

  async allocate(count: number, taken: readonly SlotAddresses[]): Promise<readonly SlotAddresses[]> {
    const used = new Set(taken.map(({ listen }) => listen.host));
    const addresses: SlotAddresses[] = [];
    for (let index = 0; addresses.length < count; index++) {
      if (index >= MAX_ADDRESSES) throw new LaunchError('no-free-address', 'the simulated network is full');
      const host = nthAddress(index);
      if (used.has(host)) continue;
      // A stray (see `Fleet.stray`) may still run at this address. Skip the address only sometimes, so that
      // reusing it is tested too.
      if (this.#fleet.isRunningAt(host) && this.#fleet.random.chance(SKIP_STRAY_RATE)) continue;
      addresses.push({ ...slotPorts, listen: { host, ...slotPorts.listen } });
    }
    return addresses;
  }

  async launch(request: LaunchRequest): Promise<LaunchedMachine> {
    const { launchFailureRate = 0, unknownOutcomeRate = 0 } = this.#fleet.options;
    const { machine: ref } = request;
    const roll = this.#fleet.random.float();
    await this.#responseDelay();
    if (this.#fleet.hasOutage('fail')) throw notLaunched(ref, 'the runner is unavailable');
    if (roll < launchFailureRate) throw notLaunched(ref, 'the runner has no capacity');
    if (this.#fleet.hasOutage('late')) {
      this.#fleet.launchLate(request);
      throw notLaunched(ref, 'the response was lost');
    }
    const machine = this.#fleet.launch(request);
    if (machine === 'called-off') {
      throw new LaunchError('called-off', `${ref.slot}@${ref.generation} was stopped before it was launched`);
    }
    const isLost = roll < launchFailureRate + unknownOutcomeRate || this.#fleet.hasOutage('unknown');
    if (isLost) throw notLaunched(ref, 'the response was lost');
    while (machine.state === 'booting') await sleep(this.#host.clock, POLL_MS);
    if (machine.evidence === 'called off')
      throw new LaunchError('called-off', 'the launch was cancelled during boot');
    if (machine.state === 'exited') this.#reportExit(machine);
    const revision = launchedRevision({ image: String(machine.image) }, request);
    const launched = { machine: ref, name: machine.name, ...(this.baseRevision && { revision }) };
    if (request.config.listen.host !== undefined) return launched;
    await sleep(this.#host.clock, drawMs(this.#fleet.random, addressDelayMs));
    return { ...launched, host: machine.address };
  }

  async stop(ref: MachineRef, { graceMs }: { graceMs: number }): Promise<void> {
    const stopMs = drawMs(this.#fleet.random, this.#fleet.options.stopMs ?? [0, 0]);
    if (stopMs > 0) await sleep(this.#host.clock, stopMs);
    if (this.#fleet.hasOutage('fail'))
      throw new LaunchError('not-launched', 'the runner is unavailable; try again');
    const machine = this.#fleet.cancel(ref.token);
    if (machine === 'called-off') return;
    if (machine.state === 'alive' && graceMs > 0) this.#fleet.terminate(machine);
    const killAtMs = this.#host.clock.now() + graceMs;
    while (machine.state !== 'exited') {
      if (this.#host.clock.now() >= killAtMs) this.#fleet.crash(machine);
      await sleep(this.#host.clock, POLL_MS);
    }
  }

  async kill(ref: MachineRef, { power = false }: { power?: boolean } = {}): Promise<void> {
    const machine = this.#machineOf(ref);
    if (machine !== undefined) this.#fleet.crash(machine, power ? 'machine' : 'process');
  }

  async pause(ref: MachineRef): Promise<void> {
    const machine = this.#machineOf(ref);
    if (machine !== undefined) this.#fleet.pause(machine);
  }

  async resume(ref: MachineRef): Promise<void> {
    const machine = this.#machineOf(ref);
    if (machine !== undefined) this.#fleet.resume(machine);
  }

  async list(clusterUid?: string): Promise<readonly LaunchedMachine[]> {
    await this.#responseDelay();
    return this.#fleet
      .living()
      .filter(({ ref }) => clusterUid === undefined || ref.clusterUid === clusterUid)
      .map(({ ref, name }) => ({ machine: ref, name }));
  }

  watch(onExit: (exit: MachineExit) => void): () => void {
    const listener = (exit: MachineExit) => onExit(exit);
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async logs({ token }: MachineRef, tailBytes: number): Promise<string> {
    return tailBytes > 0 ? this.#fleet.log(token).join('').slice(-tailBytes) : '';
  }

  async forget(_clusterUid: string): Promise<void> {
    // Nothing to clean up: simulated disks are discarded with the world.
  }

  #machineOf({ token }: MachineRef): FleetMachine | undefined {
    const machine = this.#fleet.of(token);
    return machine === 'called-off' ? undefined : machine;
  }

  #reportExit({ ref, evidence }: FleetMachine): void {
    const knownMs = drawMs(this.#fleet.random, this.#fleet.options.exitReportMs ?? [20, 2_000]);
    this.#host.clock.setTimer(knownMs, () => {
      for (const listener of [...this.#listeners]) listener({ machine: ref, evidence: evidence ?? 'gone' });
    });
  }

  #responseDelay(): Promise<void> {
    return sleep(
      this.#host.clock,
      drawMs(this.#fleet.random, this.#fleet.options.responseMs ?? [POLL_MS, POLL_MS]),
    );
  }
}

function notLaunched({ slot, generation }: MachineRef, why: string): LaunchError {
  return new LaunchError('not-launched', `${slot}@${generation} could not be launched: ${why}; try again`);
}
