/** Keeps the events that show whether the programs have failed. */
import { formatMetric, type JournalEvent, type RunRecord } from '@skep/contract';
import { named } from '../basics/node-names.ts';
import type { ProgramEvidence } from '../evidence/programs.ts';

export class ProgramEvents implements ProgramEvidence {
  failure: ProgramEvidence['failure'];
  failedAssertion: ProgramEvidence['failedAssertion'];
  readonly assertions = new Map<string, NonNullable<RunRecord['assertions']>[number]>();
  readonly unusualExits = new Map<number, Set<string>>();
  readonly #execs: string[] = [];

  /** Call this for each event of the journal, with the time at which it happened. */
  takeEvent({ kind, data, slot = '' }: JournalEvent, atMs: number): void {
    if (kind === 'program-failed') this.failure ??= { data, slot, atMs };
    if (kind === 'assertion-failed') this.failedAssertion ??= { data, slot, atMs };
    if (kind === 'assertion-seen' && !this.assertions.get(data.message)?.hasHeld)
      this.assertions.set(data.message, data);
    if (kind === 'exec-started')
      this.#execs.push(`${data.program} on ${slot} at ${formatMetric(atMs, 'ms')}`);
    if (kind === 'program-stopped' && data.exitCode !== undefined) {
      const slots = this.unusualExits.get(data.exitCode) ?? new Set();
      slots.add(slot);
      this.unusualExits.set(data.exitCode, slots);
    }
  }

  warnings(): string[] {
    if (this.#execs.length === 0) return [];
    return [
      `Someone used skep exec during the run, which may have changed its result: ${named(this.#execs)}.`,
    ];
  }
}
