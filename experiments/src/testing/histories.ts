/** Writes the history of a workload in a few words. */
import { differenceOf, type HistoryEntry, makeValue } from '@skep/contract/study/history';

/**
 * Each line is `NODE SECONDS KIND VALUES`, such as `1 2-4 add 7` or `2 5 read 7 8`. The nodes are named `store-NODE`.
 * An operation with one time takes 0.1 s. A `!` at the end means that the command failed. Times before the timeline
 * are negative.
 */
export function historyOf(lines: readonly string[]): HistoryEntry[] {
  const views = new Map<string, Set<string>>();
  return lines.map((line): HistoryEntry => {
    const [node, times, kind, ...numbers] = line.replace(/!$/, '').split(' ');
    const [beganMs = 0, endedMs = beganMs + 100] = times!.split(/\b-/).map((each) => 1_000 * Number(each));
    const slot = `store-${node}`;
    const timing = { slot, beganMs, endedMs, clockErrorMs: 0 };
    if (kind === 'stop') return { kind, ...timing };
    const values = numbers.map((number) => makeValue('v', 0, Number(number)));
    const result = { ...timing, code: line.endsWith('!') ? 1 : 0, output: '' };
    if (kind === 'add') return { kind, ...result, value: values[0]! };
    if (result.code !== 0) return { kind: 'read', ...result };
    const difference = differenceOf(views.get(slot) ?? new Set(), values, true);
    views.set(slot, new Set(values));
    return { kind: 'read', ...result, ...difference };
  });
}
