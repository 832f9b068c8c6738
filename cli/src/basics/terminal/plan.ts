/** Formats the plan that `skep up` and `skep aws deploy` show before they change a cluster. */
import { type ClusterPlan, describeParts, hasWork, type OutdatedNode } from '@skep/contract';
import { shortList } from '@skep/contract/words';

export type PlanRow = readonly [label: string, text: string];

/** Nodes with the same reasons share a row. */
function outdatedRows(label: string, nodes: readonly OutdatedNode[]): PlanRow[] {
  const byReason = Map.groupBy(nodes, ({ parts }) => describeParts(parts));
  return [...byReason].map(([reason, same]) => [
    label,
    `${shortList(same.map(({ slot }) => slot))} (changed: ${reason})`,
  ]);
}

/** Returns the lines to print. `more` has the rows that only one command knows. */
export function describePlan(plan: ClusterPlan, more: readonly PlanRow[] = []): string[] {
  const rows: PlanRow[] = [
    ['change', shortList(plan.changed)],
    ['add', shortList(plan.add)],
    ['adopt', shortList(plan.adopt)],
    ...outdatedRows('restart', plan.restart),
    ...outdatedRows('replace', plan.replace),
    ['remove', shortList(plan.remove)],
    ...outdatedRows('stay outdated', plan.stayOutdated),
    ...more,
  ];
  const lines = rows.filter(([, text]) => text !== '').map(([label, text]) => `${label.padEnd(14)}${text}`);
  if (!hasWork(plan)) lines.push('No node needs a change.');
  return [
    'Plan:',
    ...[...lines, ...plan.notes, ...plan.risks.map(({ text }) => text)].map((line) => `  ${line}`),
  ];
}
