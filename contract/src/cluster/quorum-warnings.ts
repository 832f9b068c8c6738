/** Warns before an action takes nodes down. Skep does not refuse, because an operator may need that, as for a restore. */
import { shortList } from '../words.ts';
import type { ClusterView } from './cluster.ts';
import { resolveGroups } from './groups.ts';
import { prefixOf } from './slot-names.ts';
import { batchSize } from './update.ts';

/** One warning for each group of programs that would have too many nodes down. A whole group gets none. */
export function quorumWarnings(
  { spec, nodes, missing = [] }: ClusterView,
  slots: readonly string[],
): string[] {
  const chosen = new Set(slots);
  const groups = resolveGroups(spec);
  return [...Map.groupBy(nodes, ({ group }) => group)].flatMap(([name, members]) => {
    const group = groups.get(name);
    const going = members.filter(({ slot }) => chosen.has(slot)).map(({ slot }) => slot);
    const size = members.length + missing.filter((slot) => prefixOf(slot) === name).length;
    const staying = members.filter(
      (node) => !chosen.has(node.slot) && !node.stop && ['serving', 'finished'].includes(node.status.state),
    );
    const down = size - staying.length;
    if (group?.role !== 'program' || going.length === 0 || going.length === size) return [];
    if (down <= batchSize(group, size)) return [];
    return `With ${shortList(going)}, ${down} of ${size} nodes of ${name} are down. That is more than its maxUnavailable, so it may lose its quorum.`;
  });
}
