/** Parses scenarios, and finds the mistakes that involve more than one field. */
import * as z from 'zod';
import { controlApiNode, Fault } from './fault.ts';
import { fileField, fileForm, withFileFieldNames } from './file-form.ts';
import type { Role } from './identity.ts';
import {
  type ContentPlan,
  countPeers,
  ScenarioForm,
  type ScenarioPlan,
  type TimelineEntry,
} from './scenario.ts';
import {
  choicesOf,
  type FaultPlan,
  type NodeChoice,
  type NodeSelector,
  selectorFields,
} from './scenario-selectors.ts';

/** Parses the content of a scenario file into a plan and fills in the defaults. */
export const Scenario = fileForm(ScenarioForm)
  .transform(countPeers)
  .superRefine((plan, context) => {
    for (const { path, message } of contradictions(plan)) context.addIssue({ code: 'custom', path, message });
  });

/** The JSON Schema (2020-12) of scenario files, for editors and the reference docs. */
export function scenarioJsonSchema(): object {
  const { $schema, ...schema } = z.toJSONSchema(Scenario, { io: 'input' });
  return {
    $schema,
    title: 'Skep scenario',
    description: 'The actions and expectations of a run.',
    ...schema,
  };
}

export interface Contradiction {
  /** The field's path, using the names in the file. */
  readonly path: (string | number)[];
  readonly message: string;
}

/** Finds errors that involve more than one field. */
function contradictions(plan: ScenarioPlan): Contradiction[] {
  return [
    ...expectationProblems(plan),
    ...contentProblems(plan),
    ...plan.timeline.flatMap((entry, index) =>
      entryProblems(plan, entry).map(({ path, message }) => ({
        path: ['timeline', index, ...path],
        message,
      })),
    ),
  ];
}

function expectationProblems({
  expect,
  content,
  timeline,
  network,
  limitMs,
  forMs,
}: ScenarioPlan): Contradiction[] {
  const found: Contradiction[] = [];
  const problem = (path: (string | number)[], message: string) => found.push({ path, message });
  if (Object.values(expect).every((value) => value === undefined || value === false)) {
    problem(
      ['expect'],
      'a scenario without expectations cannot fail: add downloads, healed, lastFinisher or invariants',
    );
  }
  for (const key of ['downloads', 'lastFinisher'] as const) {
    if (expect[key] !== undefined && content.length === 0) {
      problem(['expect', key], 'there is nothing to download: add content');
    }
  }
  if (expect.healed !== undefined && !timeline.some(({ fault }) => fault !== undefined)) {
    problem(['expect', 'healed'], 'there is no fault to heal from: add one to the timeline');
  }
  if (expect.lastFinisher !== undefined && network?.links === undefined) {
    problem(['expect', 'lastFinisher'], 'this expectation needs limited link rates: set network.links');
  }
  if (forMs > limitMs) problem(['for'], 'this is longer than the run’s limit: increase limit');
  return found;
}

function contentProblems({ content, cluster, timeline, limitMs, expect }: ScenarioPlan): Contradiction[] {
  const isDownloadExpected = expect.downloads !== undefined || expect.lastFinisher !== undefined;
  return content.flatMap(({ name, seeders, leeches, atMs }, index) => {
    const found: Contradiction[] = [];
    const problem = (key: string, message: string) => found.push({ path: ['content', index, key], message });
    if (content.findIndex((other) => other.name === name) !== index)
      problem('name', 'another file has this name');
    if (atMs > limitMs) problem('at', 'the run ends before this time: increase limit');
    if (typeof seeders === 'number' && seeders > cluster.peers) {
      problem(
        'seeders',
        `the cluster has only ${cluster.peers} peers: increase cluster.peers or use fewer seeders`,
      );
    }
    if (Array.isArray(seeders)) {
      const unknown = seeders.find((slot) => !isPeerUpTo(slot, cluster.peers));
      if (unknown !== undefined) problem('seeders', `${unknown} is not one of the initial peers`);
    }
    const peers = cluster.peers + peersAdded(timeline);
    const seederCount = typeof seeders === 'number' ? seeders : seeders.length;
    const left = Math.max(0, peersBefore(name, cluster.peers, timeline) - seederCount);
    if (typeof leeches === 'number' && leeches > left) {
      problem('leeches', `only ${left} peers are not seeders: increase cluster.peers or use fewer leeches`);
    }
    if (isDownloadExpected && content.every((plan) => countLeeches(plan, peers) === 0))
      problem('leeches', 'no peer downloads this file: increase cluster.peers or use fewer seeders');
    if (Array.isArray(leeches)) {
      const unknown = leeches.find((slot) => !isPeerUpTo(slot, peers));
      if (unknown !== undefined) problem('leeches', `${unknown} is not a peer in this scenario`);
    }
    const added = timeline.filter(({ addContent }) => addContent === name).length;
    if (added > 1 || (added === 1 && atMs > 0)) problem('at', 'the file is added more than once');
    return found;
  });
}

function entryProblems(plan: ScenarioPlan, entry: TimelineEntry): Contradiction[] {
  const { atMs, fault, addPeers, addContent } = entry;
  const actions = [fault, addPeers, addContent].filter((action) => action !== undefined).length;
  if (actions !== 1)
    return [{ path: [], message: 'an entry needs exactly one action: set fault, addPeers or addContent' }];
  const endMs = atMs + (fault !== undefined && 'forMs' in fault ? fault.forMs : 0);
  if (endMs > plan.limitMs)
    return [{ path: ['at'], message: 'the run ends before this action finishes: increase limit' }];
  if (addContent !== undefined && !plan.content.some(({ name }) => name === addContent)) {
    return [{ path: ['addContent'], message: `there is no content named ${addContent}` }];
  }
  return fault === undefined
    ? []
    : faultProblems(plan, fault).map(({ path, message }) => ({ path: ['fault', ...path], message }));
}

function faultProblems({ cluster, network, timeline }: ScenarioPlan, fault: FaultPlan): Contradiction[] {
  const found: Contradiction[] = [];
  const counts = {
    bootstrap: cluster.bootstrap,
    index: cluster.index,
    peer: cluster.peers + peersAdded(timeline),
  };
  for (const key of Object.keys(selectorFields) as (keyof typeof selectorFields)[]) {
    const selector = (fault as Partial<Record<keyof typeof selectorFields, NodeSelector>>)[key];
    if (selector === undefined) continue;
    for (const choice of choicesOf(selector)) {
      const problem = choiceProblem(choice, counts);
      if (problem !== undefined) found.push({ path: [key], message: problem });
    }
  }
  const needsNetwork = !['crash', 'pause', 'restart'].includes(fault.kind);
  if (needsNetwork && network === undefined) {
    found.push({
      path: ['kind'],
      message: 'this fault needs a separate address for each machine: add `network: {}` to the scenario',
    });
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

function choiceProblem(choice: NodeChoice, counts: Readonly<Record<Role, number>>): string | undefined {
  if (typeof choice === 'object') {
    if (choice.some <= counts[choice.of]) return undefined;
    return `there are only ${counts[choice.of]} ${choice.of} nodes`;
  }
  const [role, ordinal] = choice.split('-');
  if (ordinal === undefined || choice === controlApiNode) return undefined;
  return Number(ordinal) <= counts[role as Role] ? undefined : `there is no ${choice} in this scenario`;
}

function peersAdded(timeline: readonly TimelineEntry[]): number {
  return timeline.reduce((sum, { addPeers = 0 }) => sum + addPeers, 0);
}

/** The number of peers at the time when the file is added. */
function peersBefore(content: string, peers: number, timeline: readonly TimelineEntry[]): number {
  const added = timeline.findIndex(({ addContent }) => addContent === content);
  if (added < 0) return peers;
  const { atMs } = timeline[added]!;
  const isBefore = (entry: TimelineEntry, index: number) =>
    entry.atMs < atMs || (entry.atMs === atMs && index < added);
  return peers + peersAdded(timeline.filter(isBefore));
}

/** `peers` includes the peers that the timeline adds. */
function countLeeches({ seeders, leeches }: ContentPlan, peers: number): number {
  if (leeches === 'all') return Math.max(0, peers - (typeof seeders === 'number' ? seeders : seeders.length));
  return typeof leeches === 'number' ? leeches : leeches.length;
}

function isPeerUpTo(slot: string, peers: number): boolean {
  const [role, ordinal] = slot.split('-');
  return role === 'peer' && Number(ordinal) <= peers;
}
