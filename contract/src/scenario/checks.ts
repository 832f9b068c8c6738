/** Parses scenarios, and finds the mistakes that involve more than one field. */

import * as z from 'zod';
import { SlotName } from '../cluster/identity.ts';
import {
  countsByRole,
  groupNames,
  hasOnlyPrograms,
  hasPrograms,
  isProgram,
  joinRefusal,
  type Layout,
  membersOf,
  peerNames,
  programGroups,
} from '../cluster/layout.ts';
import { isUsageMetric } from '../cluster/programs.ts';
import { clusterKindOf, isPeerOrProgram } from '../cluster/roles.ts';
import { roleOf } from '../cluster/slot-names.ts';
import { CONTROL_API_NODE, Fault, faultDurationMs } from '../faults/fault.ts';
import { isPathFault } from '../faults/kinds.ts';
import { graphJoinRefusal } from '../faults/topology.ts';
import { isOwnMetric, metricNamed, parseMetric } from '../study/metric-names.ts';
import { type MeasureEntry, measureEntries } from './answers.ts';
import { boundSchemas, type MetricExpectation } from './conditions.ts';
import { below, broken, type Contradiction } from './contradiction.ts';
import {
  figureProblems,
  growthProblems,
  samplingProblems,
  waitProblems,
  windowProblems,
} from './expectation-checks.ts';
import { fileField, fileForm, withFileFieldNames } from './file-form.ts';
import { type ContentPlan, huntFaultKinds, ScenarioForm, type ScenarioPlan } from './scenario.ts';
import {
  choiceRefusal,
  choicesOf,
  countOfShare,
  type FaultPlan,
  type NodeChoice,
  type NodeSelector,
  nodeHint,
  proposedGroups,
  selectorFields,
  wordOf,
} from './selectors.ts';
import { planRefusals } from './support.ts';
import {
  actionNames,
  type ChurnPlan,
  countActions,
  firstTimeMs,
  isCheck,
  type JoinPlan,
  joiningGroups,
  peersAdded,
  plannedMembers,
  type ScriptPlan,
  type TimelineEntry,
  updateAbove,
} from './timeline.ts';
import { workloadProblems } from './workload.ts';

/** Parses the content of a scenario file into a plan and fills in the defaults. */
export const Scenario = fileForm(ScenarioForm).superRefine((plan, context) => {
  for (const { path, message } of [...contradictions(plan), ...slowStartProblems(plan)])
    context.addIssue({ code: 'custom', path, message });
});

/** The JSON Schema (2020-12) of scenario files, for editors and the reference docs. */
export function scenarioJsonSchema(): object {
  const { $schema, ...schema } = z.toJSONSchema(Scenario, { io: 'input' });
  // The skep command reads the cluster files before it checks a scenario.
  const { cluster, update } = schema.properties as Record<string, z.core.JSONSchema.ObjectSchema>;
  for (const section of [cluster!, update!]) Object.assign(section, { type: ['object', 'string'] });
  cluster!.properties!.file = {
    type: 'string',
    description: 'The path of a cluster file, relative to this file.',
  };
  return {
    $schema,
    title: 'Skep scenario',
    description: 'The actions and expectations of a run.',
    ...schema,
  };
}

/** Finds errors that involve more than one field. */
function contradictions(plan: ScenarioPlan): Contradiction[] {
  const refusals = planRefusals(plan);
  const isClusterRefused = refusals.some(({ path }) => path[0] === 'cluster');
  const found = [
    ...expectationProblems(plan),
    ...metricProblems(plan, isClusterRefused),
    ...waitProblems(plan),
    ...workloadProblems(plan),
    ...updateProblems(plan),
    ...plan.timeline.flatMap((_, index) => below(['timeline', index], duringProblems(plan, index))),
    ...below(['messages'], messageProblems(plan)),
    ...contentProblems(plan),
    ...Object.keys(plan.network?.links?.bySlot ?? {}).flatMap((slot) =>
      below(['network', 'links', 'bySlot'], selectorProblems(plan, slot, slot)),
    ),
    ...plan.timeline.flatMap((entry, index) => below(['timeline', index], entryProblems(plan, entry))),
    ...(plan.hunt?.actions ?? []).flatMap((action, index) =>
      below(['hunt', 'actions', index], entryProblems(plan, { ...action, atMs: 0 })),
    ),
    ...below(['hunt'], huntFaultProblems(plan)),
    ...(plan.expect.metrics ?? []).flatMap((each, index) =>
      below(
        ['expect', 'metrics', index],
        [
          ...conditionProblems(plan, each),
          ...windowProblems(plan, each),
          ...samplingProblems(each),
          ...growthProblems(plan, each),
        ],
      ),
    ),
  ];
  // The table cannot judge an action whose nodes do not exist.
  const actionOf = ({ path }: Contradiction) => path.slice(0, 3).join();
  return [...refusals.filter((each) => !found.some((other) => actionOf(other) === actionOf(each))), ...found];
}

function expectationProblems({
  cluster,
  expect,
  content,
  timeline,
  network,
  limitMs,
  forMs,
  waitFor,
  recoveryMs,
  workload,
  messages,
  measure,
  hunt,
  update,
}: ScenarioPlan): Contradiction[] {
  const found: Contradiction[] = [];
  const problem = (path: (string | number)[], message: string) => found.push({ path, message });
  const hasScript = timeline.some(({ script }) => script !== undefined);
  if (
    !hasScript &&
    !hasPrograms(cluster) &&
    Object.values({ ...expect, variants: undefined }).every((value) => value === undefined || value === false)
  ) {
    problem(
      ['expect'],
      `${expect.variants ? 'variants judges only the study, so a run' : 'a scenario without expectations'} ` +
        'cannot fail: add downloads, healed, lastFinisher, metrics or invariants',
    );
  }
  for (const key of ['downloads', 'lastFinisher'] as const) {
    if (expect[key] !== undefined && content.length === 0) {
      problem(['expect', key], 'there is nothing to download: add content');
    }
  }
  if (expect.healed !== undefined && !hunt && !timeline.some(({ fault }) => fault !== undefined)) {
    problem(['expect', 'healed'], 'there is no fault to heal from: add one to the timeline');
  }
  if (expect.lastFinisher !== undefined && network?.links === undefined) {
    problem(['expect', 'lastFinisher'], 'this expectation needs limited link rates: set network.links');
  }
  const waits =
    workload ??
    update ??
    messages?.reach ??
    waitFor ??
    recoveryMs ??
    measureEntries({ measure }).find(({ fromMs, untilMs }) => untilMs ?? fromMs) ??
    expect.metrics?.some(({ withinMs, fromMs, untilMs }) => withinMs ?? fromMs ?? untilMs);
  if (hasPrograms(cluster) && forMs === 0 && timeline.length + content.length === 0 && !waits && !hunt)
    problem(['for'], 'the run would end as soon as the programs are ready: set a duration, such as for: 30s');
  if (forMs > limitMs) problem(['for'], 'this is longer than the run’s limit: increase limit');
  return found;
}

/** A hunt counts its faults by their names. */
function huntFaultProblems({ hunt }: ScenarioPlan): Contradiction[] {
  const names = (hunt?.faults ?? []).flatMap((each) => (typeof each === 'string' ? [] : each.name));
  const taken = names.find((name, at) => [...huntFaultKinds, ...names.slice(0, at)].includes(name));
  return broken([taken !== undefined, 'faults', `another fault has the name ${taken}: choose a new one`]);
}

function messageProblems({ messages, cluster, limitMs }: ScenarioPlan): Contradiction[] {
  if (messages === undefined) return [];
  const groups = programGroups(cluster).map(({ name }) => name);
  const unknown = [messages.nodes].flat().find((name) => !groups.includes(name));
  const choices = groups.join(', ') || 'a group of cluster.groups that has a command';
  return broken(
    [unknown !== undefined, 'nodes', `there is no group of programs named ${unknown}: use ${choices}`],
    [messages.reach === 0, 'reach', 'every run would achieve this: raise it, or remove it to only measure'],
    [
      messages.warmUpMs + messages.withinMs >= limitMs,
      'within',
      'the run ends before any message has had this time: increase limit',
    ],
  );
}

function metricProblems(plan: ScenarioPlan, isClusterRefused: boolean): Contradiction[] {
  const { cluster, expect, timeline } = plan;
  const metricProblem = (path: Contradiction['path'], text: string) => {
    const metric = parseMetric(text);
    const { source, group, name } = metric;
    if (source === 'messages')
      return plan.messages
        ? []
        : { path, message: 'this is a figure of messages: add the field messages, or use another metric' };
    if (source === 'workload')
      return plan.workload
        ? []
        : { path, message: 'this is a figure of a workload: add one, or use another metric' };
    const groups = proposedGroups(cluster);
    if (group !== undefined && !groupNames(cluster).includes(group)) {
      const advice = groups.length > 0 ? groups.join(', ') : 'another metric';
      return { path, message: `there is no group ${group}: add it to cluster.groups, or use ${advice}` };
    }
    const settings = cluster.groups?.[group ?? ''];
    const hasOwnValues = settings !== undefined && (isProgram(settings) || settings.strategy !== undefined);
    if (isUsageMetric(name) && !hasOwnValues)
      return { path, message: 'Skep measures this only for programs: use another group or metric' };
    if (
      clusterKindOf(cluster).hasEngine ||
      isClusterRefused ||
      ['serving', 'recoveryTime'].includes(text) ||
      isOwnMetric(metric)
    )
      return [];
    const advice = `use a metric that your program records, as in ${groups[0]}.METRIC`;
    return { path, message: `this measures Skep’s own nodes, which a cluster of programs lacks: ${advice}` };
  };
  const windowProblemsAt = (path: Contradiction['path'], entry: MeasureEntry) =>
    figureProblems(plan, entry).map((problem) => ({ ...problem, path: [...path, ...problem.path] }));
  return [
    ...timeline.flatMap(({ when }, index) =>
      when ? metricProblem(['timeline', index, 'when', 'metric'], when.metric) : [],
    ),
    ...measureEntries(plan).flatMap(({ metric }, index) => metricProblem(['measure', index], metric)),
    ...measureEntries(plan).flatMap((entry, index) => windowProblemsAt(['measure', index], entry)),
    ...(expect.variants ?? []).flatMap((entry, index) =>
      windowProblemsAt(['expect', 'variants', index], entry),
    ),
    ...(['metrics', 'variants'] as const).flatMap((key) =>
      (expect[key] ?? []).flatMap(({ metric }, index) =>
        metricProblem(['expect', key, index, 'metric'], metric),
      ),
    ),
  ];
}

function contentProblems({ content, cluster, timeline, expect }: ScenarioPlan): Contradiction[] {
  const isDownloadExpected = expect.downloads !== undefined || expect.lastFinisher !== undefined;
  // The table in support.ts refuses all content in such a cluster.
  if (hasOnlyPrograms(cluster)) return [];
  const initial = peerNames(membersOf(cluster));
  const all = peerNames(plannedMembers({ cluster, timeline }));
  return content.flatMap(({ name, seeders, leeches }, index) => {
    const found: Contradiction[] = [];
    const problem = (key: string, message: string) => found.push({ path: ['content', index, key], message });
    if (content.findIndex((other) => other.name === name) !== index)
      problem('name', 'another file has this name');
    if (typeof seeders === 'number' && seeders > initial.length) {
      problem(
        'seeders',
        `the cluster has only ${initial.length} peers: increase cluster.peers or use fewer seeders`,
      );
    }
    if (Array.isArray(seeders)) {
      const unknown = seeders.find((slot) => !initial.includes(slot));
      if (unknown !== undefined) problem('seeders', `${unknown} is not one of the initial peers`);
    }
    const seederCount = countSeeders({ seeders });
    const present = peerNames(plannedMembers({ cluster, timeline: joinsBefore(name, timeline) }));
    const left = Math.max(0, present.length - seederCount);
    if (typeof leeches === 'number' && leeches > left) {
      problem('leeches', `only ${left} peers are not seeders: increase cluster.peers or use fewer leeches`);
    }
    if (isDownloadExpected && content.every((plan) => countLeeches(plan, all.length) === 0))
      problem('leeches', 'no peer downloads this file: increase cluster.peers or use fewer seeders');
    if (Array.isArray(leeches)) {
      const unknown = leeches.find((slot) => !all.includes(slot));
      if (unknown !== undefined) problem('leeches', `${unknown} is not a peer in this scenario`);
    }
    const added = timeline.filter(({ addContent }) => addContent === name).length;
    if (added > 1) problem('name', 'the timeline adds this file more than once: keep one addContent');
    return found;
  });
}

/** Max executions of one entry, and max peers that it adds. */
const MAX_PER_ENTRY = 10_000;

function entryProblems(plan: ScenarioPlan, entry: TimelineEntry): Contradiction[] {
  const { atMs, everyMs, untilMs, afterMs, when, during, fault, leave, addContent, churn, script } = entry;
  const actions = actionNames.filter((name) => entry[name] !== undefined).length;
  const repeats = everyMs !== undefined;
  const count = countActions(entry);
  const lastMs = firstTimeMs(entry) + (count - 1) * (everyMs ?? 0);
  const endMs = lastMs + (fault === undefined ? (churn?.forMs ?? 0) : faultDurationMs(fault));
  const isKnownContent = addContent === undefined || plan.content.some(({ name }) => name === addContent);
  return [
    ...broken(
      [actions !== 1, '', `an entry needs exactly one action: set one of ${actionNames.join(', ')}`],
      [
        (atMs ?? everyMs ?? when ?? during) === undefined,
        '',
        'an entry needs a trigger: set at, every, when or during',
      ],
      [repeats && when !== undefined, 'every', 'an entry with when acts only once: remove every or when'],
      [repeats && untilMs === undefined, 'every', 'the action would repeat forever: add until'],
      [repeats && addContent !== undefined, 'every', 'a file can be added only once: use at or when'],
      [!repeats && untilMs !== undefined, 'until', 'this entry does not repeat: add every'],
      [
        !when && !during && afterMs !== undefined,
        'after',
        'this delay follows a condition: add when or during, or use at',
      ],
      [count === 0, 'until', 'this is before the first action: increase until'],
      [count > MAX_PER_ENTRY, 'every', `an entry can act at most ${MAX_PER_ENTRY} times: increase every`],
      [peersAdded([entry]) > MAX_PER_ENTRY, '', `an entry can add at most ${MAX_PER_ENTRY} peers`],
      [
        endMs >= plan.limitMs,
        repeats ? 'until' : 'at',
        'the run ends before this action finishes: increase limit',
      ],
      [!isKnownContent, 'addContent', `there is no content named ${addContent}`],
    ),
    ...checkProblems(entry),
    ...(when === undefined ? [] : below(['when'], conditionProblems(plan, when))),
    ...(fault === undefined ? [] : below(['fault'], faultProblems(plan, fault, during !== undefined))),
    ...(entry.join === undefined ? [] : joinProblems(plan, entry.join)),
    ...(churn === undefined ? [] : below(['churn'], churnProblems(plan, churn))),
    ...topologyProblems(plan, entry),
    ...choicesOf(leave ?? []).flatMap((choice) => leaveProblems(plan, choice)),
    ...(typeof script === 'object' ? below(['script'], scriptProblems(plan, script)) : []),
  ];
}

function checkProblems(entry: TimelineEntry): Contradiction[] {
  const { withinMs, everyMs, when, script } = entry;
  if (!isCheck(entry))
    return broken([
      withinMs !== undefined,
      'within',
      'only a check repeats: set at: end, or remove this field',
    ]);
  return broken(
    [script === undefined, 'at', 'only a script can run at the end: use a time'],
    [(everyMs ?? when) !== undefined, 'at', 'a check runs once, at the end: remove every and when'],
    [
      typeof script === 'object' && script.mayFail === true,
      'script',
      'a check always counts: remove mayFail',
    ],
  );
}

/** A run waits only five minutes for its cluster. */
const MAX_WITHIN_MS = 280_000;

function slowStartProblems({ cluster }: ScenarioPlan): Contradiction[] {
  return Object.entries(cluster.groups ?? {})
    .filter(([, { ready }]) => ready !== undefined && ready.withinMs > MAX_WITHIN_MS)
    .map(([name]) => ({
      path: ['cluster', 'groups', name, 'ready', 'within'],
      message: `The maximum is ${MAX_WITHIN_MS / 1_000}s in a run.`,
    }));
}

function topologyProblems({ cluster, network }: ScenarioPlan, entry: TimelineEntry): Contradiction[] {
  return [...new Set(joiningGroups({ cluster, timeline: [entry] }))]
    .flatMap((group) => graphJoinRefusal({ ...cluster, network }, group) ?? [])
    .map((message) => ({ path: [entry.join ? 'join' : 'churn'], message }));
}

function arrivalRefusal(cluster: Layout, group: string | undefined): string | undefined {
  if (group !== 'bootstrap' && group !== 'index') return joinRefusal(cluster, group);
  return 'A timeline adds only peers and programs. Name another group.';
}

function joinProblems({ cluster }: ScenarioPlan, { group }: JoinPlan): Contradiction[] {
  const message = arrivalRefusal(cluster, group);
  return message === undefined ? [] : [{ path: ['join'], message }];
}

function churnProblems({ cluster }: ScenarioPlan, churn: ChurnPlan): Contradiction[] {
  const { group, arriveEveryMs, returnAfterMs, leaveBy, stayMs, seedForMs, abortAfterMs } = churn;
  const refusal = group === undefined ? undefined : arrivalRefusal(cluster, group);
  if (refusal !== undefined) return [{ path: ['group'], message: refusal }];
  const isOfPrograms = programGroups(cluster).some(({ name }) => name === group);
  const returns = returnAfterMs !== undefined;
  const onlyPrograms = 'this works only for programs: set group to a group that runs one';
  const noDownload = 'a program finishes no download: use stay instead';
  return broken(
    [
      returns === (arriveEveryMs !== undefined),
      '',
      'set either arriveEvery for new peers, or returnAfter for peers that come back',
    ],
    [returns && !isOfPrograms, 'returnAfter', onlyPrograms],
    [leaveBy !== undefined && !isOfPrograms, 'leaveBy', onlyPrograms],
    [(returns || leaveBy !== undefined) && stayMs === undefined, '', 'no peer would leave: set stay'],
    [isOfPrograms && seedForMs !== undefined, 'seedFor', noDownload],
    [isOfPrograms && abortAfterMs !== undefined, 'abortAfter', noDownload],
  );
}

function leaveProblems(plan: ScenarioPlan, choice: NodeChoice): Contradiction[] {
  const message = /^(bootstrap|index|leader|control-api)\b/.test(wordOf(choice))
    ? 'only peers can leave: use a crash fault for other nodes'
    : choiceProblem(choice, plan);
  return message === undefined ? [] : [{ path: ['leave'], message }];
}

function scriptProblems(plan: ScenarioPlan, script: Exclude<ScriptPlan, string>): Contradiction[] {
  const { file, source, command, nodes = [] } = script;
  return [
    ...broken(
      [(file === undefined) === (command === undefined), '', 'set either file or command'],
      [command !== undefined && source !== undefined, 'source', 'this is the text of a file: remove it'],
      [
        file !== undefined && source === undefined,
        '',
        'the text of the script is missing: add source, or let skep run read it from the file',
      ],
      [
        choicesOf(nodes).includes(CONTROL_API_NODE),
        'nodes',
        'the control API runs no scripts: name only nodes',
      ],
    ),
    ...selectorProblems(plan, 'nodes', nodes),
  ];
}

function updateProblems({ update, rollback, loseDisk, hunt, timeline }: ScenarioPlan): Contradiction[] {
  const hasStages = timeline.some((entry) => entry.update !== undefined);
  return [
    ...broken(
      [
        rollback !== undefined && update === undefined,
        'rollback',
        'there is nothing to roll back: add update',
      ],
      [
        rollback !== undefined && hasStages,
        'rollback',
        'the timeline has its own updates: remove this field',
      ],
      [
        loseDisk !== undefined && update === undefined,
        'loseDisk',
        'this is a stage of a rehearsal: add update',
      ],
      [
        loseDisk !== undefined && hasStages,
        'loseDisk',
        'the timeline has its own updates: move this field into one of them',
      ],
      [
        hunt !== undefined && hasStages,
        'timeline',
        'a hunt chooses the stages of the update: remove them here',
      ],
    ),
    ...timeline.flatMap((entry, index) =>
      below(
        ['timeline', index],
        broken(
          [
            !!entry.update && update === undefined,
            'update',
            'the scenario has no next version: add update beside cluster',
          ],
          [
            !!entry.update && (entry.update.to === undefined) === (entry.update.loseDisk === undefined),
            'update',
            'set either to or loseDisk',
          ],
          [
            entry.update?.loseDisk !== undefined && entry.update.nodes !== undefined,
            'update',
            'loseDisk names its node: remove nodes',
          ],
          [
            !!entry.update && (entry.everyMs ?? entry.when) !== undefined,
            'update',
            'later entries wait for an update: use only at',
          ],
        ),
      ),
    ),
  ];
}

function duringProblems({ timeline }: ScenarioPlan, index: number): Contradiction[] {
  const { during, atMs, everyMs, when, fault } = timeline[index]!;
  if (during === undefined) return [];
  return broken(
    [fault === undefined, 'during', 'only a fault can happen during an update: use at'],
    [
      (atMs ?? everyMs ?? when) !== undefined,
      'during',
      'the update decides the time of this fault: remove at, every and when, and use after for a delay',
    ],
    [
      updateAbove(timeline, index) < 0,
      'during',
      'no update comes before this entry: add one above it, such as { at: 5s, update: { to: new } }',
    ],
  );
}

function selectorProblems(plan: ScenarioPlan, field: string, selector: NodeSelector): Contradiction[] {
  return choicesOf(selector).flatMap((choice) => {
    const isEmpty = typeof choice === 'object' && 'some' in choice && countOfShare(choice.some, 1) === 0;
    const message = isEmpty ? 'select at least one node' : choiceProblem(choice, plan);
    return message === undefined ? [] : { path: [field], message };
  });
}

function conditionProblems(plan: ScenarioPlan, condition: MetricExpectation): Contradiction[] {
  const found: Contradiction[] = [];
  const [low = -Infinity, high = Infinity] = (['atLeast', 'atMost'] as const).map((key) => {
    const { data, error } = boundSchemas[metricNamed(condition.metric).unit]
      .optional()
      .safeParse(condition[key]);
    if (error !== undefined) found.push({ path: [key], message: error.issues[0]!.message });
    return data;
  });
  for (const choice of choicesOf(condition.of ?? [])) {
    const isMeasurable = typeof choice === 'string' && choice !== CONTROL_API_NODE;
    const message = isMeasurable
      ? choiceProblem(choice, plan)
      : 'name a slot, a role, a group, seeder, leech or leader';
    if (message !== undefined) found.push({ path: ['of'], message });
  }
  return found.concat(
    broken(
      [
        (condition.atLeast ?? condition.atMost ?? condition.grows) === undefined,
        '',
        'a bound is missing: set atLeast or atMost',
      ],
      [low > high, 'atLeast', 'this is more than atMost, so no value fits'],
    ),
  );
}

/** A cache, because a timeline can have thousands of selectors. */
const knownCounts = new WeakMap<ScenarioPlan, Record<string, number>>();

/** The largest possible number of nodes of each role and group. The name of each peer and program counts as 1. */
function countSelectable(plan: ScenarioPlan): Record<string, number> {
  if (knownCounts.has(plan)) return knownCounts.get(plan)!;
  const { cluster, content } = plan;
  const members = plannedMembers(plan).filter(({ slot }) => isPeerOrProgram(roleOf(slot)));
  const torrentPeers = peerNames(members).length;
  const inAllFiles = (count: (file: ContentPlan) => number) =>
    Math.min(
      torrentPeers,
      content.reduce((sum, file) => sum + count(file), 0),
    );
  const counts = {
    ...Object.fromEntries(groupNames(cluster).map((name) => [name, 0])),
    ...countsByRole(cluster),
    peer: torrentPeers,
    program: members.length - torrentPeers,
    seeder: inAllFiles(countSeeders),
    leech: inAllFiles((file) => countLeeches(file, torrentPeers)),
  } as Record<string, number>;
  for (const { slot, group } of members) {
    counts[slot] = 1;
    if (Object.hasOwn(counts, group)) counts[group]! += 1;
  }
  knownCounts.set(plan, counts);
  return counts;
}

const isSlotName = (choice: NodeChoice): choice is string => SlotName.safeParse(choice).success;

/** The fields of a fault that select nodes, each with its choices. */
function choicesIn(fault: FaultPlan): [field: string, choices: readonly NodeChoice[]][] {
  const selectors = Object.entries(fault).filter(([key]) => Object.hasOwn(selectorFields, key));
  return selectors.map(([key, selector]) => [key, choicesOf((selector ?? []) as NodeSelector)]);
}

/** An entry with `during` may name a node that only one version has. So this check needs a plan that has `next`. */
export function unknownNodesDuringUpdates(plan: ScenarioPlan): Contradiction[] {
  if (plan.next === undefined) return [];
  const known = new Set([...plannedMembers(plan), ...membersOf(plan.next)].map(({ slot }) => slot));
  return plan.timeline.flatMap(({ during, fault }, index) => {
    if (during === undefined) return [];
    const named = [during, ...choicesIn(fault!).flatMap(([, choices]) => choices.filter(isSlotName))];
    return [...new Set(named).difference(known)].map((slot) => ({
      path: ['timeline', index],
      message: `Neither version has a node ${slot}. Correct the name.`,
    }));
  });
}

function faultProblems(plan: ScenarioPlan, fault: FaultPlan, isDuringUpdate: boolean): Contradiction[] {
  const found = broken([
    choicesOf(fault.nodes).includes(CONTROL_API_NODE) && !isPathFault(fault),
    'nodes',
    `a ${fault.kind} fault cannot affect the control API: use a partition to take it away`,
  ]);
  for (const [key, choices] of choicesIn(fault)) {
    // `unknownNodesDuringUpdates` checks the others.
    const checked = choices.filter((choice) => !isDuringUpdate || !isSlotName(choice));
    found.push(...selectorProblems(plan, key, checked));
  }
  // Check the rules that span several fields of the fault, using placeholder nodes.
  const whole = Fault.safeParse({
    ...fault,
    nodes: ['peer-1'],
    ...('from' in fault ? { from: ['peer-2'] } : {}),
    ...('with' in fault ? { with: ['peer-2'] } : {}),
  });
  for (const issue of whole.error?.issues ?? []) {
    found.push({
      path: issue.path.map((part) => fileField(String(part)).name),
      message: withFileFieldNames(issue.message),
    });
  }
  return found;
}

function choiceProblem(choice: NodeChoice, plan: ScenarioPlan): string | undefined {
  const [word, counts] = [wordOf(choice), countSelectable(plan)];
  const refusal = choiceRefusal(choice, plan.cluster);
  if (refusal !== undefined || word === 'leader' || word === CONTROL_API_NODE) return refusal;
  const count = counts[word];
  if (count === 0) return `there are no ${word} nodes in this scenario: ${nodeHint(plan.cluster)}`;
  if (typeof choice === 'object' && 'some' in choice && countOfShare(choice.some, count!) > count!)
    return `there are only ${count} ${word} nodes: choose fewer`;
  const [prefix, number] = word.split('-');
  const exists =
    count !== undefined || (!isPeerOrProgram(roleOf(word)) && Number(number) <= counts[prefix!]!);
  return exists ? undefined : `there is no ${word} in this scenario: ${nodeHint(plan.cluster)}`;
}

/** The joins that have certainly happened when the timeline adds a file. Repeated ones are added up. */
function joinsBefore(name: string, timeline: readonly TimelineEntry[]): TimelineEntry[] {
  const position = timeline.findIndex(({ addContent }) => addContent === name);
  const addedAtMs = position < 0 ? 0 : firstTimeMs(timeline[position]!);
  return timeline.flatMap((entry, index) => {
    if (entry.join === undefined || entry.when !== undefined) return [];
    // Actions with the same time keep their order, and `content` comes before `timeline`.
    const times = countActions(entry, index < position ? addedAtMs : addedAtMs - 1);
    return { join: { ...entry.join, count: entry.join.count * times } };
  });
}

function countSeeders({ seeders }: Pick<ContentPlan, 'seeders'>): number {
  return typeof seeders === 'number' ? seeders : seeders.length;
}

/** `peers` includes the peers that the timeline adds. */
function countLeeches({ seeders, leeches }: ContentPlan, peers: number): number {
  if (leeches === 'all') return Math.max(0, peers - countSeeders({ seeders }));
  return typeof leeches === 'number' ? leeches : leeches.length;
}
