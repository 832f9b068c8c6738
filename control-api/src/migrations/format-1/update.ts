/** Converts the row of a rolling update, which had a list for each phase. */
import { type Fields, parseMachineId, type UpdateView } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { NodeRecord } from '../../decisions/state/rows.ts';
import { pack } from '../../decisions/state/update-records.ts';

export interface Format1Update extends Omit<UpdateView, 'starting' | 'toAdd'> {
  readonly takesOutdated: boolean;
  readonly request?: Fields;
  readonly starting: readonly { readonly name: string }[];
  /** By pool. */
  readonly additions: Readonly<Record<string, readonly string[]>>;
  readonly changedAtMs: number;
  readonly failure?: { readonly machine?: string; readonly isOfProgram?: boolean };
}

/**
 * A running update ends as cancelled, because the migration replaces the machines that it watches. Each node
 * keeps its version of the spec, so the next `skep up` or deployment resumes the work.
 */
export function fromFormat1Update(old: Format1Update, groupOf: (slot: string) => string): Fields {
  const { id, startedAtMs, changedAtMs, takesOutdated, request, warnings, log, failure, message } = old;
  const machines = (phase: 'pending' | 'done', names: readonly string[]) =>
    names.map((name) => ({ phase, ...parseMachineId(name)! }));
  const slots = (phase: 'to-add' | 'removed', names: readonly string[]) =>
    names.map((slot) => ({ phase, slot, group: groupOf(slot) }));
  const records: NodeRecord[] = [
    ...machines('done', old.done),
    ...machines('pending', [...old.pending, ...old.starting.map(({ name }) => name)]),
    ...slots('to-add', Object.values(old.additions).flat()),
    ...old.toRemove.map((slot) => ({ phase: 'to-remove' as const, slot })),
    ...slots('removed', old.removed),
  ];
  const hasEnded = old.state !== 'running' && old.state !== 'stopping';
  const unlessEnded = failure ? 'failed' : 'cancelled';
  const ofMachine = failure?.isOfProgram ? 'program' : 'machine';
  return defined({
    id,
    state: hasEnded ? old.state : unlessEnded,
    startedAtMs,
    endedAtMs: old.endedAtMs ?? changedAtMs,
    changedAtMs,
    takesOutdated,
    request,
    warnings,
    log,
    message: failure && message,
    failure:
      failure &&
      defined({
        cause: failure.machine ? ofMachine : 'deadline',
        message: message ?? '',
        machine: failure.machine,
      }),
    nodes: pack(records),
    firstGroups: [],
  });
}
