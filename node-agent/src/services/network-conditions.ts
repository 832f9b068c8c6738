/**
 * Applies the base network conditions and active faults to the machine's ShapedHost or its kernel. Faults
 * expire by the local monotonic clock, because a fault may disconnect the machine from the control API.
 */

import type { Command, Conditions, KernelFacts, Report } from '@skep/contract';
import { combineConditions } from '@skep/contract/faults/combine-conditions';
import { MAX_FAULT_AGES, MAX_FAULTS } from '@skep/contract/faults/fault-id';
import type { Clock, Timer } from '@skep/host';
import type { KernelTarget } from '@skep/linux';
import type { MachineContext, Service } from '../ports/service.ts';

/** Implemented by ShapedHost. A target that needs time resolves to whether the conditions now apply. */
export interface ConditionsTarget {
  setConditions(conditions: Conditions, controlPaths: Conditions['paths']): unknown;
  readonly facts?: KernelFacts | undefined;
}

interface Fault {
  readonly id: string;
  readonly conditions: Conditions;
  readonly endsAtMs: number;
}

export function createNetworkConditionsService(context: MachineContext): Service {
  const { host, shapedHost, kernel } = context;
  const target = kernel === undefined ? shapedHost : splitTarget(context, kernel);
  return new NetworkConditionsService({ clock: host.clock, target });
}

/**
 * The kernel takes the network conditions, and the ShapedHost keeps the clock and the disk, unless the node has a real disk
 * of its own. The link to the control API has a ShapedHost of its own, because a socket file does not pass through the network.
 */
function splitTarget(context: MachineContext, kernel: KernelTarget): ConditionsTarget {
  const { shapedHost, controlHost, disk, emit, onFailed, state } = context;
  const fail = (error: Error): false => {
    if (state() === 'stopping') return false;
    const message = error.message.slice(0, 400);
    // A partition must not hold back the last report.
    controlHost.setConditions({});
    emit({ kind: 'shaping-failed', data: { message } });
    onFailed(message);
    return false;
  };
  void kernel.lost.then(fail);
  async function setConditions(
    conditions: Conditions,
    controlPaths: Conditions['paths'] = [],
  ): Promise<true> {
    const { link: _link, paths: _paths, ...local } = conditions;
    const [, filled] = await Promise.all([
      kernel.setConditions(conditions),
      disk?.setFull(local.disk?.full === true),
    ]);
    if (filled?.wasEmpty) emit({ kind: 'disk-unused', data: { fault: 'full' } });
    if (disk === undefined) shapedHost.setConditions(local);
    controlHost.setConditions({ paths: controlPaths });
    return true;
  }
  return { facts: kernel.facts, setConditions: (...both) => setConditions(...both).catch(fail) };
}

export class NetworkConditionsService implements Service {
  readonly #clock: Clock;
  readonly #target: ConditionsTarget;
  #base: Conditions = {};
  /** The faults in the latest command. Expired ones stay, so that a delayed command cannot restart them. */
  #faults: ReadonlyMap<string, Fault> = new Map();
  #timer: Timer | undefined;
  /** When each of the latest faults took effect, by its id. The oldest comes first. */
  #applied = new Map<string, number>();

  constructor(components: { clock: Clock; target: ConditionsTarget }) {
    this.#clock = components.clock;
    this.#target = components.target;
  }

  /** Clears all conditions if there is no command. Repeating a fault never prolongs it. */
  apply(commands: readonly Command[]): void | Promise<void> {
    const command = commands.find((each) => each.kind === 'set-conditions');
    const now = this.#clock.now();
    const faults = new Map<string, Fault>();
    for (const { id, conditions, forMs, ageMs } of command?.faults ?? []) {
      const endsAtMs = Math.min(
        now + forMs - ageMs,
        this.#faults.get(id)?.endsAtMs ?? Number.POSITIVE_INFINITY,
      );
      faults.set(id, { id, conditions, endsAtMs });
    }
    this.#base = command?.base ?? {};
    this.#faults = faults;
    return this.#update();
  }

  report(): Pick<Report, 'appliedFaults' | 'faultAgesMs' | 'kernel'> {
    const { facts } = this.#target;
    const ages = [...this.#applied]
      .slice(-MAX_FAULT_AGES)
      .map(([id, atMs]) => [id, Math.round(this.#clock.now() - atMs)]);
    return {
      ...(this.#applied.size > 0 && { appliedFaults: [...this.#applied.keys()] }),
      ...(facts && ages.length > 0 && { faultAgesMs: Object.fromEntries(ages) }),
      ...(facts && { kernel: facts }),
    };
  }

  close(): void {
    this.#timer?.cancel();
  }

  #update(): void | Promise<void> {
    this.#timer?.cancel();
    const now = this.#clock.now();
    const active = [...this.#faults.values()].filter(({ endsAtMs }) => endsAtMs > now);
    const layers = active.map(({ conditions }) => conditions);
    // A topology must not cut the control link, even while the control API cannot resolve its own address.
    const uncut = this.#base.paths?.filter(({ cut }) => cut === undefined) ?? [];
    const controlPaths = combineConditions([{ paths: uncut }, ...layers]).paths;
    const result = this.#target.setConditions(
      combineConditions([this.#base, ...layers]),
      controlPaths?.filter(({ ports }) => ports === undefined),
    );
    if (active.length > 0) {
      const nextMs = Math.min(...active.map(({ endsAtMs }) => endsAtMs));
      this.#timer = this.#clock.setTimer(nextMs - now, () => void this.#update());
    }
    const confirm = (isSet: boolean) => {
      if (!isSet) return;
      for (const { id } of active) if (!this.#applied.has(id)) this.#applied.set(id, this.#clock.now());
      this.#applied = new Map([...this.#applied].slice(-MAX_FAULTS));
    };
    return result instanceof Promise ? result.then(confirm) : confirm(true);
  }
}
