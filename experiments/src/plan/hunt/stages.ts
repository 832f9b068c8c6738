/** The updates around the faults of a hunt, if its scenario has `update`. */
import { maxMixedNodes, type ScenarioPlan, type UpdatePlan } from '@skep/contract';
import { RandomStream, randomInt } from '@skep/host';

export interface Stages {
  /** How many nodes of each group get the new version in the first stage. By default, all. */
  readonly nodes?: number | undefined;
  /** The version that all nodes get in a second stage. Without it, they stay as they are. */
  readonly end?: UpdatePlan['to'] | undefined;
  /** Restarts the same nodes at the same times, but with the old version. */
  readonly keepsOldVersion?: true;
}

/** The stages of a run of the search. `index` counts from 0. Undefined without an update. */
export function stagesOf(plan: ScenarioPlan, seed: string, index: number): Stages | undefined {
  if (plan.next === undefined) return undefined;
  const { rollback = 'always' } = plan;
  const most = maxMixedNodes(plan);
  if (most === 0) return rollback === 'always' ? { end: 'old' } : {};
  const random = new RandomStream(seed, `hunt/stages/${index}`);
  const nodes = 1 + randomInt(random, most);
  return { nodes, end: rollback !== 'never' && random.float() < 0.5 ? 'old' : 'new' };
}

/** Simpler stages, the simplest first. */
export function simplerStages(stages: Stages | undefined): Stages[] {
  if (stages === undefined) return [];
  const counts = new Set([stages.nodes && 1, stages.nodes]);
  return [...new Set([undefined, stages.end])]
    .flatMap((end) => [...counts].map((nodes) => ({ ...stages, nodes, end })))
    .slice(0, -1);
}
