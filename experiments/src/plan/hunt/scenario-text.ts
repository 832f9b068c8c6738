/** Turns a scenario with `hunt` and some faults into a plain scenario. */
import {
  fileField,
  hasOnlyPrograms,
  hasPrograms,
  isCheck,
  isOwnMetric,
  parseMetric,
  scriptFields,
  scriptLimits,
  updatedSlots,
} from '@skep/contract';
import { readYaml, type YamlFile } from '@skep/contract/yaml/read-yaml';
import { type Document, isAlias, isMap, isSeq, visit } from 'yaml';
import { commonGroups } from './during-update.ts';
import type { Stages } from './stages.ts';
import {
  allNodes,
  endOfTimeline,
  faultsIn,
  type HuntPlan,
  isDuringUpdate,
  type Timed,
  type TimedFault,
} from './targets.ts';

/** Time after the recovery for programs to become ready, and for the last reports. */
const SLACK_MS = 120_000;
/** No generated fault is earlier. The later times stand still during an update, so all faults with `at` meet its result. */
const FIRST_STAGE_MS = 1_000;
/** The time between the end of the faults and the last stage. */
const LAST_STAGE_DELAY_MS = 2_000;
const seconds = (ms: number) => `${ms / 1_000}s`;

function entryOf({ atMs, fault, role, during }: TimedFault): object {
  const fields = Object.entries(fault).flatMap(([key, value]) => {
    if (key === 'way' && value === 'both') return [];
    if (key === 'lossRate') return [[key, `${Math.round(Number(value) * 100)}%`]];
    if (key === 'nodes' && role) return [[key, { highest: role }]];
    // Any node may have the role. A partition leaves its own nodes out of `from`.
    if (key === 'from' && role) return [[key, [...fault.nodes, ...(value as string[])].sort()]];
    return [[fileField(key).name, key.endsWith('Ms') ? seconds(Number(value)) : value]];
  });
  const trigger = during ? { during, after: seconds(atMs) } : { at: seconds(atMs) };
  return { ...trigger, fault: Object.fromEntries(fields) };
}

/** The longest time that the checks and the end of a custom fault can take. */
function commandsMs({ timeline }: HuntPlan, faults: readonly TimedFault[]): number {
  const ofFaults = faults.map(({ fault }) =>
    fault.kind === 'custom' ? 3 * (fault.limitMs ?? scriptLimits.defaultMs) : 0,
  );
  const ofChecks = timeline
    .filter(isCheck)
    .map(({ script, withinMs = 0 }) => withinMs + scriptFields(script!).limitMs);
  return ofChecks.reduce((sum, ms) => sum + ms, Math.max(0, ...ofFaults));
}

/** Adds a value to a list, in one line. */
function append(document: Document, path: string[], value: object): void {
  if (!isSeq(document.getIn(path))) document.setIn(path, document.createNode([]));
  document.addIn(path, document.createNode(value, { flow: true, aliasDuplicateObjects: false }));
}

/** Replaces YAML aliases by copies. Otherwise an edit would change every use of the anchor. */
function expandAliases({ document, value }: YamlFile, key: string): void {
  let isShared = isAlias(document.get(key));
  visit(document.get(key) as null, {
    Alias() {
      isShared = true;
    },
  });
  if (!isShared) return;
  document.set(key, document.createNode(Object(value)[key], { aliasDuplicateObjects: false }));
}

/** Moves the deadlines of the expected metrics behind the faults, which end at `quietMs`. */
function postponeMetrics(
  document: Document,
  { cluster, expect: { metrics = [] } }: HuntPlan,
  { quietMs, endMs, hasFault }: { quietMs: number; endMs: number; hasFault: boolean },
): void {
  const waitsForPrograms = hasOnlyPrograms(cluster);
  for (const [index, { metric, holds, withinMs, fromMs }] of metrics.entries()) {
    const entry = document.getIn(['expect', 'metrics', index]);
    const parsed = parseMetric(metric);
    const hasSamples = isOwnMetric(parsed) || parsed.source === 'cluster';
    if (!hasSamples || holds === 'always' || holds === 'never' || !isMap(entry)) continue;
    if (withinMs !== undefined && hasFault && (waitsForPrograms || fromMs === 'lastFault')) {
      entry.set('from', 'lastFault');
      continue;
    }
    if (withinMs !== undefined) for (const key of ['within', 'from']) entry.delete(key);
    if (!waitsForPrograms) entry.set('until', seconds(withinMs === undefined ? endMs : quietMs + withinMs));
  }
}

/** Replaces the update by a variable that no program reads. That restarts the same programs. The groups still change their sizes. */
function keepOldVersion(document: Document, plan: HuntPlan): void {
  const restarted = updatedSlots(plan);
  const groups: Record<string, object> = {};
  for (const [name, count] of commonGroups(plan))
    groups[name] = { count, ...(restarted.has(name) && { env: { ONLY_A_RESTART: 1 } }) };
  document.set('update', document.createNode({ groups }, { flow: true }));
}

/** What a run of a hunt adds to the scenario. */
export interface Course {
  readonly timeline: readonly Timed[];
  /** The min length of the run. */
  readonly forMs?: number | undefined;
  /** Without them, a scenario with `update` has the stages of `skep run`. */
  readonly stages?: Stages | undefined;
}

/**
 * `plan` is the parsed form of `text`. The result keeps the comments and the layout of the user's file.
 */
export function scenarioWith(text: string, plan: HuntPlan, { timeline, forMs = 0, stages }: Course): string {
  const source = readYaml(text);
  const { document } = source;
  const actions: object[] = Object(source.value).hunt?.actions ?? [];
  const faults = faultsIn(timeline);
  expandAliases(source, 'expect');
  expandAliases(source, 'timeline');
  document.delete('hunt');
  // The runs without such a fault get the same disks, so that a control differs only in its faults.
  if (plan.hunt.faults?.some((kind) => kind === 'power' || kind === 'disk') && hasPrograms(plan.cluster))
    document.setIn(['cluster', 'powerCuts'], true);
  if (stages?.keepsOldVersion) keepOldVersion(document, plan);
  // The stages in the timeline take the place of this field.
  if (stages) for (const field of ['rollback', 'loseDisk']) document.delete(field);
  const quietMs = Math.ceil(endOfTimeline(plan, timeline) / 1_000) * 1_000;
  const first = stages && { at: seconds(FIRST_STAGE_MS), update: { to: 'new', nodes: stages.nodes } };
  const lastMs = Math.max(forMs, quietMs + LAST_STAGE_DELAY_MS);
  const last = stages?.end && { at: seconds(lastMs), update: { to: stages.end } };
  const entries = timeline.map((each) =>
    'fault' in each ? entryOf(each) : { at: seconds(each.atMs), ...actions[each.action] },
  );
  for (const entry of isDuringUpdate(timeline) ? [first, last, ...entries] : [first, ...entries, last])
    if (entry) append(document, ['timeline'], entry);

  const { downloads, healed, metrics = [] } = plan.expect;
  const { recoveryMs } = plan;
  const endMs = Math.max(plan.forMs, forMs, quietMs + recoveryMs);
  const hasFault = faults.length > 0 || plan.timeline.some(({ fault }) => fault);
  // The recovery of programs starts when they are ready. Skep's own nodes get a fixed time, which includes their start.
  const waitsForPrograms = hasOnlyPrograms(plan.cluster);
  postponeMetrics(document, plan, { quietMs, endMs, hasFault });
  const expectAt = (untilMs: number, metric: string, atLeast: unknown) =>
    append(document, ['expect', 'metrics'], { metric, atLeast, until: seconds(untilMs) });
  if (downloads) document.setIn(['expect', 'downloads', 'within'], seconds(quietMs + downloads.withinMs));
  // `downloads` counts only a peer's first download, and not the one after it has lost its disk.
  if (downloads && faults.some(({ fault }) => 'disk' in fault && fault.disk === 'lose'))
    expectAt(quietMs + downloads.withinMs, 'complete', downloads.share);
  if (healed && !hasFault) {
    document.deleteIn(['expect', 'healed']);
    expectAt(endMs, 'serving', allNodes(plan).length);
  }
  const waitsMs = [downloads, healed, ...metrics].map((each) => quietMs + (each?.withinMs ?? 0));
  const workloadEndMs = endMs + (plan.workload ? 2 * recoveryMs : 0);
  const readyMs = Object.values(plan.cluster.groups ?? {}).map(({ ready }) => ready?.withinMs ?? 0);
  // Each fault during an update can hold that up.
  const heldMs = isDuringUpdate(timeline) ? timeline.length * quietMs : 0;
  const limitMs =
    Math.max(workloadEndMs, ...waitsMs) +
    heldMs +
    Math.max(0, ...readyMs) +
    commandsMs(plan, faults) +
    SLACK_MS;
  if (!waitsForPrograms) document.set('for', seconds(endMs));
  else if (forMs > plan.forMs) document.set('for', seconds(forMs));
  if (plan.messages && !document.has('recovery')) document.set('recovery', seconds(recoveryMs));
  if (limitMs > plan.limitMs) document.set('limit', seconds(limitMs));
  document.set('failFast', true);
  return document.toString({ lineWidth: 0 });
}

/** The timeline of a finding's file. As a regression test, that must not pass if its faults no longer happen. */
export function asSaved(timeline: readonly Timed[]): Timed[] {
  return timeline.map((each) =>
    'fault' in each && 'mayFail' in each.fault ? { ...each, fault: { ...each.fault, mayFail: true } } : each,
  );
}
