/**
 * Decides which nodes to add or remove so that a cluster matches the number of Compose containers per role.
 * The counts fluctuate while Compose works, so a difference must be stable for a while before it is applied.
 */
import type { NodeView } from '@skep/contract';

/** A Compose project runs only Skep's own nodes. */
export const composeRoles = ['bootstrap', 'index', 'peer'] as const;
type ComposeRole = (typeof composeRoles)[number];

export type Counts = Readonly<Record<ComposeRole, number>>;

/** For each role, `by` is the number of containers minus the number of nodes, unchanged since `sinceMs`. */
export type Differences = Readonly<Partial<Record<ComposeRole, { by: number; sinceMs: number }>>>;

export interface SizeChanges {
  readonly add: readonly ComposeRole[];
  /** Slot names. */
  readonly remove: readonly string[];
}

type SizedNode = Pick<NodeView, 'slot' | 'role' | 'state' | 'moving'>;

const ADD_AFTER_MS = 3_000;
/** Longer than Compose needs to recreate a project's containers, so that recreating them removes no nodes. */
const REMOVE_AFTER_MS = 20_000;

export function differencesOf(
  before: Differences,
  counts: Counts,
  nodes: readonly SizedNode[],
  now: number,
): Differences {
  return Object.fromEntries(
    composeRoles.flatMap((role) => {
      const by = counts[role] - nodes.filter((node) => node.role === role && isStaying(node)).length;
      if (by === 0) return [];
      const known = before[role];
      return [[role, { by, sinceMs: known?.by === by ? known.sinceMs : now }]];
    }),
  );
}

export function sizeChanges(
  differences: Differences,
  counts: Counts,
  nodes: readonly SizedNode[],
  now: number,
): SizeChanges {
  const add: ComposeRole[] = [];
  const remove: string[] = [];
  for (const role of composeRoles) {
    const difference = differences[role];
    if (difference === undefined) continue;
    const { by, sinceMs } = difference;
    if (by > 0 && now - sinceMs >= ADD_AFTER_MS) add.push(...Array.from({ length: by }, () => role));
    // Remove no nodes if the count is zero: the project is then shutting down or has not started yet.
    if (by < 0 && now - sinceMs >= REMOVE_AFTER_MS && counts[role] > 0) {
      remove.push(
        ...removalOrder(nodes.filter((node) => node.role === role && isStaying(node))).slice(0, -by),
      );
    }
  }
  return { add, remove };
}

function isStaying({ state, moving }: SizedNode): boolean {
  return moving !== 'leaving' && state !== 'stopping' && state !== 'stopped';
}

/** Sorts slots for removal: nodes that are not serving come first, then the highest slot numbers. */
function removalOrder(nodes: readonly SizedNode[]): string[] {
  const serves = ({ state }: SizedNode) => (state === 'serving' ? 1 : 0);
  const ordinal = ({ slot }: SizedNode) => Number(slot.split('-')[1]);
  return [...nodes].sort((a, b) => serves(a) - serves(b) || ordinal(b) - ordinal(a)).map(({ slot }) => slot);
}
