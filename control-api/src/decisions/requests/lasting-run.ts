/** Decisions about a run on a lasting cluster. Everything that the run brings has its key, so its end can remove that. */
import { rulesOf } from '@skep/contract';
import { type ClusterState, type Decision, put, refuse } from '../state/decision.ts';

export function decideBeginRun(state: ClusterState, runKey: string): Decision<undefined> {
  const { about } = state;
  if (!rulesOf(state.about).acceptsRuns)
    return refuse('bad-request', `${about.name} belongs to another run. Name a lasting cluster.`);
  return { answer: undefined, changes: [put.about({ ...about, runKey })] };
}

/** Ends the run's workload and its scripts. Its faults and its torrents need their own commits. */
export function decideEndRun(
  { about: { runKey, workload: _, ...about }, tests }: ClusterState,
  now: number,
): Decision<undefined> {
  if (runKey === undefined) return { answer: undefined };
  const scripts = [...tests.values()].filter(({ id, state }) => state === 'running' && id.startsWith(runKey));
  return {
    answer: undefined,
    changes: [put.about(about), ...scripts.map((row) => put.test({ ...row, state: 'done', untilMs: now }))],
  };
}
