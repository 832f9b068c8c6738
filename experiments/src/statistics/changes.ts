/** Says in words what happened to the cluster: which nodes died, were replaced or left. */
import { faultKinds, nodesHitIn, type RunRecord, type StageRecord, traitsOf } from '@skep/contract';
import { countOf, shortList } from '@skep/contract/words';

const MAX_NAMED = 5;

/** The slots of each change in a run. A slot appears once for each time that it happened. */
const changes: Record<string, (run: RunRecord) => readonly string[]> = {
  died: ({ faults }) =>
    faults.flatMap(({ kind, nodes }) =>
      kind !== 'update' && faultKinds[kind].kills ? nodesHitIn('machine', nodes) : [],
    ),
  replaced: ({ redeployments }) => redeployments.map(({ slot }) => slot),
  left: ({ left = [] }) => left,
};

/** Names the nodes of a single run, and counts those of several runs. Empty if no node changed. */
export function describeChanges(runs: readonly RunRecord[]): string {
  const clauses = Object.entries(changes).flatMap(([change, slotsOf]) => {
    const slots = runs.map(slotsOf);
    const all = slots.flat();
    if (all.length === 0)
      return change === 'replaced' && runs.flatMap(changes.died!).length > 0 ? 'none was replaced' : [];
    const counts = slots.map(({ length }) => length);
    const nouns = [...new Set(all.map((slot) => traitsOf(slot).noun))];
    const noun = nouns.length === 1 ? nouns[0] : 'node';
    const isOne = Math.max(...counts) === 1;
    const names = runs.length === 1 && all.length <= MAX_NAMED ? ` (${all.toSorted().join(', ')})` : '';
    const verb = change === 'replaced' ? `${isOne ? 'was' : 'were'} replaced` : change;
    return `${rangeOf(counts)} ${noun}${isOne ? '' : 's'}${names} ${verb}`;
  });
  if (clauses.length === 0) return '';
  const abandoned = runs.map(({ downloads }) =>
    downloads.reduce((sum, file) => sum + (file.abandoned ?? 0), 0),
  );
  const omitted = abandoned.some(Boolean)
    ? ` The results omit the downloads that this cut short: ${rangeOf(abandoned)}.`
    : '';
  const text = `${runs.length > 1 ? 'In each run, ' : ''}${new Intl.ListFormat('en').format(clauses)}.`;
  return text + omitted;
}

function rangeOf(counts: readonly number[]): string {
  return [...new Set([Math.min(...counts), Math.max(...counts)])].join(' to ');
}

/** For example "app-1 back to the old version". */
export function describeStage({ to, nodes, loseDisk, slots }: StageRecord): string {
  if (loseDisk !== undefined) return `${loseDisk} loses its disk`;
  const planned = nodes ? countOf(nodes, 'node') : 'all nodes';
  return `${slots.length > 0 ? shortList(slots) : planned} ${to === 'new' ? 'to the new' : 'back to the old'} version`;
}
