/**
 * The one account of a node. `statusOf` decides its state, and `statuses` has the words and the colours. The facts come from a
 * node's view, or for the past from the events (events/node-statuses.ts). It imports no schemas, which keeps zod out of the dashboard.
 */
import { type FaultFields, faultWords, stateDuring } from '../faults/kinds.ts';

/**
 * `colour` is one of the page's palette, and `sign` one of its symbols. With `outlook`, `skep status` judges the cluster:
 * a node is `fine` as it is, is `changing` by itself, or is in `trouble`.
 */
export const statuses = {
  missing: { word: 'missing', sign: 'gone', colour: 'dead', outlook: 'trouble' },
  crashing: { word: 'crashing', sign: 'dead', colour: 'dead', outlook: 'trouble' },
  dead: { word: 'dead', sign: 'dead', colour: 'dead', outlook: 'trouble' },
  down: { word: 'down by a fault', sign: 'dead', colour: 'dead', outlook: 'trouble' },
  cut: { word: 'cut off', sign: 'cut', colour: 'dead', outlook: 'trouble' },
  paused: { word: 'paused', sign: 'cut', colour: 'doubt', outlook: 'trouble' },
  suspected: { word: 'suspected', sign: 'doubt', colour: 'doubt', outlook: 'trouble' },
  silent: { word: 'silent', sign: 'doubt', colour: 'doubt', outlook: 'trouble' },
  unready: { word: 'unready', sign: 'doubt', colour: 'doubt', outlook: 'trouble' },
  starting: { word: 'starting', sign: 'new', colour: 'new', outlook: 'changing' },
  removed: { word: 'removed', sign: 'gone', colour: 'soft', outlook: 'changing' },
  stopped: { word: 'stopped on request', sign: 'gone', colour: 'soft', outlook: 'fine' },
  finished: { word: 'finished', sign: 'gone', colour: 'soft', outlook: 'fine' },
  serving: { word: 'serving', sign: 'ok', colour: 'soft', outlook: 'fine' },
} as const;
export type StatusName = keyof typeof statuses;
/** The worst comes first. */
export const statusNames = Object.keys(statuses) as [StatusName, ...StatusName[]];

export interface NodeStatus {
  readonly state: StatusName;
  /** A sentence. */
  readonly reason?: string | undefined;
}

export const missingStatus: NodeStatus = { state: 'missing', reason: 'The spec declares it.' };

export interface NodeFacts {
  /** A `killed` machine has been hit by a fault, and nobody has seen its end yet. */
  readonly machine: 'starting' | 'running' | 'killed' | 'dead' | 'removed';
  /** Absent for Skep's own nodes. A program is `down` because of a fault, and `failed` by itself. */
  readonly program?: 'starting' | 'ready' | 'unready' | 'paused' | 'down' | 'failed' | 'exited' | undefined;
  /** Why the machine is dead, or why the program has failed or is not ready. */
  readonly problem?: string | undefined;
  readonly isStopRequested?: boolean | undefined;
  /** It is in a crash loop, or its starts fail before it is ready. */
  readonly keepsFailing?: boolean | undefined;
  /** The active faults that affect its network or pause its machine. */
  readonly faults: readonly FaultFields[];
  readonly isSuspected?: boolean | undefined;
  readonly isSilent?: boolean | undefined;
}

export function statusOf(facts: NodeFacts): NodeStatus {
  const { machine, program, problem: reason } = facts;
  if (machine === 'removed') return { state: 'removed' };
  if (machine === 'dead') return { state: 'dead', reason };
  if (machine === 'killed') return { state: 'down', reason: 'Its machine was killed.' };
  // A stop counts only when the program has ended.
  if (facts.isStopRequested && program !== 'ready' && program !== 'unready' && program !== 'paused')
    return { state: 'stopped', reason: 'It stays down until someone starts it.' };
  if (facts.isSuspected)
    return { state: 'suspected', reason: 'It does not answer the other bootstrap nodes.' };
  const cut = facts.faults.find((fault) => stateDuring(fault) === 'cut off');
  const isPaused = program === undefined && facts.faults.some((fault) => stateDuring(fault) === 'paused');
  if (facts.isSilent && !cut && !isPaused) return { state: 'silent', reason: 'Its reports are overdue.' };
  if (program === 'down') return { state: 'down', reason: 'A fault has ended its program.' };
  if (isPaused || program === 'paused') return { state: 'paused', reason: 'A fault has frozen it.' };
  if (program === 'failed') return { state: 'crashing', reason };
  if (cut && (machine === 'running' || program !== undefined))
    return { state: 'cut', reason: `It was ${faultWords(cut)}.` };
  return statusOfWork(facts);
}

/** The status of a node that nothing holds back. */
function statusOfWork({ machine, program, problem: reason, keepsFailing }: NodeFacts): NodeStatus {
  // Only its check tells a job that has finished from a server that has gone.
  if (program === 'unready' || (program === 'exited' && reason !== undefined))
    return { state: 'unready', reason };
  if (keepsFailing) return { state: 'crashing', reason: 'It keeps failing.' };
  if ((program ?? machine) === 'starting') return { state: 'starting', reason };
  return { state: program === 'exited' ? 'finished' : 'serving' };
}

/** A crash loop is this many crashes within this time. Kubernetes also forgets a crash after ten minutes. */
export const crashLoop = { crashes: 3, withinMs: 600_000 } as const;

/** A crash loop is over when the node has run for twice as long as its last crashes have taken. -Infinity if there is none. */
export function endOfCrashLoop(crashesAtMs: readonly number[]): number {
  const latest = crashesAtMs.toSorted((one, other) => one - other).slice(-crashLoop.crashes);
  const spanMs = latest.at(-1)! - latest[0]!;
  if (latest.length < crashLoop.crashes || spanMs > crashLoop.withinMs) return -Infinity;
  return latest.at(-1)! + Math.min(2 * spanMs, crashLoop.withinMs);
}

/** One clause for each state, the worst first, such as `db-1, db-2 are unready`. */
export function describeStates(
  nodes: readonly { readonly slot: string; readonly state: StatusName }[],
  listOf: (slots: readonly string[]) => string,
): string[] {
  const byState = Map.groupBy(nodes, ({ state }) => state);
  return statusNames.flatMap((state) => {
    const slots = byState.get(state)?.map(({ slot }) => slot) ?? [];
    return slots.length === 0
      ? []
      : `${listOf(slots)} ${slots.length === 1 ? 'is' : 'are'} ${statuses[state].word}`;
  });
}
