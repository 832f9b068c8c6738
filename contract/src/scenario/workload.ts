/** The defaults and the checks of a scenario's `workload`. */

import * as z from 'zod';
import { hasOwnCommand, programGroups } from '../cluster/layout.ts';
import { below, broken, type Contradiction } from './contradiction.ts';
import type { ScenarioPlan } from './scenario.ts';

/** The program of a group that only runs the workload. */
export const IDLE_COMMAND = 'sleep 999999999';
/** Each operation starts a process and adds to the journal, so one node cannot do more. */
const MAX_RATE_PER_NODE = 50;
const WORKLOAD_RECOVERY_MS = 20_000;
const MIN_WORKLOAD_RECOVERY_MS = 2_000;

/** The length of a run's recovery in milliseconds. Undefined if it lasts until the cluster is at rest. */
export function recoveryOf({
  recoveryMs,
  workload,
}: Pick<ScenarioPlan, 'recoveryMs' | 'workload'>): number | undefined {
  return recoveryMs ?? (workload && WORKLOAD_RECOVERY_MS);
}

/** Gives the workload's group a program if it has none. The input is not checked yet. */
export function withIdleClients(scenario: unknown): unknown {
  const Shape = z.looseObject({
    workload: z.looseObject({ nodes: z.string() }),
    cluster: z.looseObject({ groups: z.record(z.string(), z.looseObject({})) }),
  });
  const { data } = Shape.safeParse(scenario);
  const group = data?.cluster.groups[data.workload.nodes];
  if (data === undefined || group === undefined || hasOwnCommand(group)) return scenario;
  data.cluster.groups[data.workload.nodes] = { ...group, command: IDLE_COMMAND };
  return data;
}

/** The two commands, in the form that groups have. */
export function workloadCommands({ workload }: Pick<ScenarioPlan, 'workload'>): { command: string }[] {
  return workload ? [{ command: workload.add }, { command: workload.read }] : [];
}

/** Whether the workload's nodes are only clients. Their program then just sleeps. */
export function hasSeparateClients({
  workload,
  cluster,
}: {
  workload?: { nodes: string } | undefined;
  cluster: Pick<ScenarioPlan['cluster'], 'groups'>;
}): boolean {
  return /^sleep \w+$/.test(String(cluster.groups?.[workload?.nodes ?? '']?.command));
}

export function workloadProblems(plan: ScenarioPlan): Contradiction[] {
  const { workload, messages, cluster, hunt, limitMs } = plan;
  const ofHunt = broken([
    !!hunt && hunt.nodes === undefined && !messages && (!workload || hasSeparateClients(plan)),
    '',
    'name the nodes that get faults, as in hunt: { nodes: GROUP }',
  ]);
  const recoveryMs = recoveryOf(plan);
  const ofRecovery = broken(
    [
      !!hunt && recoveryMs === undefined && !messages,
      'recovery',
      'a hunt needs the time to recover: add a line such as recovery: 20s',
    ],
    [!!workload && recoveryMs! < MIN_WORKLOAD_RECOVERY_MS, 'recovery', 'a workload needs at least 2s'],
    [
      !!workload && 2 * recoveryMs! >= limitMs,
      'recovery',
      'the run may need twice this time: increase limit',
    ],
  );
  if (workload === undefined) return [...below(['hunt'], ofHunt), ...ofRecovery];
  const groups = programGroups(cluster);
  const count = groups.find(({ name }) => name === workload.nodes)?.count ?? 0;
  const choices = groups.map(({ name }) => name).join(', ') || 'a group of cluster.groups';
  const found = broken(
    [
      !!workload.quietRecovery && !!plan.update,
      'quietRecovery',
      'Skep cannot tell when an update will end: remove this field',
    ],
    [count === 0, 'nodes', `there is no group of programs with this name and with nodes: use ${choices}`],
    [
      count > 0 && workload.rate > count * MAX_RATE_PER_NODE,
      'rate',
      `a node can do ${MAX_RATE_PER_NODE} adds per second: lower this, or use more nodes`,
    ],
  );
  return [...below(['hunt'], ofHunt), ...ofRecovery, ...below(['workload'], found)];
}
