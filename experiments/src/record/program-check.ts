/** Checks that no program fails, and that none of their Antithesis assertions does. */
import { type ExpectationOutcome, formatMetric, type JournalEvent, type RunRecord } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { type Check, stillUndecided } from '../judge/checks.ts';
import { failedOutcome, named } from '../judge/reasons.ts';

function passed(expectation: string, detail: string): ExpectationOutcome {
  return { expectation, outcome: 'passed', detail };
}

export class ProgramCheck implements Check {
  /** The assertions of the events `assertion-seen`, by their message. */
  readonly assertions = new Map<string, NonNullable<RunRecord['assertions']>[number]>();
  /** The nodes whose programs had an unusual exit code after SIGTERM, by that code. */
  readonly #unusualExits = new Map<number, Set<string>>();
  readonly #execs: string[] = [];
  #failedProgram: ExpectationOutcome | undefined;
  #failedAssertion: ExpectationOutcome | undefined;

  /** Call this for each event of the journal, with the time at which it happened. */
  takeEvent({ kind, data, slot = '' }: JournalEvent, atMs: number): void {
    if (kind === 'program-failed')
      this.#failedProgram ??= failedOutcome({ kind: 'program', ...data }, { atMs, slot });
    if (kind === 'assertion-failed')
      this.#failedAssertion ??= failedOutcome({ kind: 'assertion', ...data, slot, atMs }, { atMs, slot });
    if (kind === 'assertion-seen' && !this.assertions.get(data.message)?.hasHeld)
      this.assertions.set(data.message, data);
    if (kind === 'exec-started')
      this.#execs.push(`${data.program} on ${slot} at ${formatMetric(atMs, 'ms')}`);
    if (kind === 'program-stopped' && data.exitCode !== undefined) {
      const slots = this.#unusualExits.get(data.exitCode) ?? new Set();
      slots.add(slot);
      this.#unusualExits.set(data.exitCode, slots);
    }
  }

  warnings(): string[] {
    if (this.#execs.length === 0) return [];
    return [
      `Someone used skep exec during the run, which may have changed its result: ${named(this.#execs)}.`,
    ];
  }

  endsRun(): boolean {
    return this.#failedProgram !== undefined || this.#failedAssertion !== undefined;
  }

  isDecided(): boolean {
    return true;
  }

  outcomes(): ExpectationOutcome[] {
    if (this.endsRun()) return this.outcomesSoFar();
    const warnings = [...this.#unusualExits].map(([code, [first, ...others]]) => {
      const nodes = others.length === 0 ? first : `${first} and ${others.length} more`;
      return `${nodes} ended with exit code ${code} after SIGTERM`;
    });
    const warning = warnings.length === 0 ? '' : ` (warning: ${warnings.join('; ')})`;
    const programs = passed('programs', `no program failed${warning}`);
    const { size } = this.assertions;
    if (size === 0) return [programs];
    return [programs, passed('assertions', `Skep saw ${countOf(size, 'assertion')}, and none failed`)];
  }

  outcomesSoFar(): ExpectationOutcome[] {
    const programs = this.#failedProgram ?? stillUndecided('programs');
    return this.#failedAssertion ? [this.#failedAssertion, programs] : [programs];
  }
}
