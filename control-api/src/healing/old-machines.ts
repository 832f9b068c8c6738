/** Deletes what the machines have left on the runner, once the rows have forgotten them. decisions/nodes/retention.ts has the rule. */
import { formatMachineId, rulesOf } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { keepsRemains, keptBuilds } from '../decisions/nodes/retention.ts';
import type { MachineRef, MachineRemains } from '../ports/launcher.ts';

/** Runs a task in the place of a slot's effects, which go on afterwards. Returns false if the slot is busy. */
export type BetweenEffects = (record: ClusterRecord, slot: string, task: () => Promise<void>) => boolean;

export class OldMachines {
  readonly #remains: MachineRemains;
  readonly #betweenEffects: BetweenEffects;
  readonly #onError: (message: string) => void;
  readonly #due = new Set<ClusterRecord>();

  constructor(remains: MachineRemains, betweenEffects: BetweenEffects, onError: (message: string) => void) {
    this.#remains = remains;
    this.#betweenEffects = betweenEffects;
    this.#onError = onError;
  }

  /** Call this when the rows of a cluster have changed. */
  note(record: ClusterRecord): void {
    if (rulesOf(record.about).limitsHistory) this.#due.add(record);
  }

  /** Begins the deletions in all noted clusters. Rejects with the launcher's errors. */
  async sweep(): Promise<void> {
    for (const record of [...this.#due]) {
      const machines = isActive(record) ? await this.#remains.list(record.uid) : [];
      this.#due.delete(record);
      const old = machines.filter((machine) => !keepsRemains(record, machine));
      for (const [slot, own] of Map.groupBy(old, (machine) => machine.slot))
        if (!this.#betweenEffects(record, slot, () => this.#discard(record, own))) this.#due.add(record);
    }
  }

  /** A failure waits for the next change of the cluster, so that it cannot delay a launch. */
  async #discard(record: ClusterRecord, machines: readonly MachineRef[]): Promise<void> {
    for (const machine of machines) {
      const { slot } = machine;
      // A launch goes first, and its commit makes the cluster due again.
      if (!isActive(record) || record.firstEffect(slot) !== undefined) return;
      if (keepsRemains(record, machine)) continue;
      const endsSlot = !record.slots.has(slot) && !record.disks.has(slot);
      await this.#remains
        .discard(machine, { endsSlot, keptBuilds: keptBuilds(record) })
        .catch((error) =>
          this.#onError(`the remains of ${formatMachineId(machine)} stay for now: ${messageOf(error)}`),
        );
    }
  }
}

const isActive = (record: ClusterRecord) => !record.ended && record.about.state === 'active';
