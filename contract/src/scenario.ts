/**
 * A scenario defines a run's actions and expectations, independent of runner and seed. `Scenario` parses the
 * file form, whose values have units (see file-form.ts). The result is a `ScenarioPlan`, which uses
 * milliseconds, bytes and bytes per second.
 */
import * as z from 'zod';
import { ClusterSpec } from './cluster.ts';
import { controlApiNode, Fault } from './fault.ts';
import { fileField, fileForm, withFileFieldNames } from './file-form.ts';
import { Role, SlotName } from './identity.ts';

/** The command line checks the name against its registry of runners. */
export const RunnerName = z.string().regex(/^[a-z][a-z0-9-]{0,31}$/, 'the name of a runner, such as sim');
export type RunnerName = z.infer<typeof RunnerName>;

const maxDurationMs = 30 * 86_400_000;
const TimeMs = z.number().min(0).max(maxDurationMs);
const Share = z.number().min(0).max(1);

const nodeHint = 'Name a slot such as peer-3, or use bootstrap, index, peer, leader or control-api.';

/** A slot, a role (all its slots), the current leader, or the control API. */
const NodeWord = z
  .string()
  .regex(new RegExp(`^((${Role.options.join('|')})(-[1-9][0-9]{0,5})?|leader|control-api)$`), nodeHint);

const SomeNodes = z.strictObject({
  some: z
    .int()
    .min(1)
    .max(10_000)
    .describe("Number of nodes to choose at random. The run's seed determines the choice."),
  of: Role.describe('The role to choose from.'),
});

/** Selects a fault's nodes. It is resolved at injection time because the leader can change. */
export const NodeSelector = z
  .union(
    [
      NodeWord,
      SomeNodes,
      z
        .array(z.union([NodeWord, SomeNodes]))
        .min(1)
        .max(1_000),
    ],
    { error: `${nodeHint} For random nodes, write {some: 3, of: peer}.` },
  )
  .describe(
    'Use a slot, a role, `leader`, `control-api`, a random choice such as `{some: 3, of: peer}`, or a list of these.',
  );
export type NodeSelector = z.infer<typeof NodeSelector>;
export type NodeChoice = z.infer<typeof NodeWord> | z.infer<typeof SomeNodes>;

const selectorFields = { nodes: NodeSelector, from: NodeSelector.optional(), with: NodeSelector.optional() };
type WithSelectors<F> = F extends unknown
  ? { readonly [K in keyof F]: K extends keyof typeof selectorFields ? NodeSelector : F[K] }
  : never;

/** A fault whose node selectors are not resolved yet. */
export type FaultPlan = WithSelectors<Fault>;

const FaultPlans = z.discriminatedUnion(
  'kind',
  Fault.options.map((option) => {
    const shape = Object.entries(option.shape as Record<string, z.ZodType>).map(([key, field]) => [
      key,
      Object.hasOwn(selectorFields, key)
        ? selectorFields[key as keyof typeof selectorFields].describe(
            `${field.description} ${NodeSelector.description}`,
          )
        : field,
    ]);
    return z.strictObject(Object.fromEntries(shape));
  }) as unknown as [z.ZodObject],
) as unknown as z.ZodDiscriminatedUnion<[z.ZodObject<Record<never, never>>]> & z.ZodType<FaultPlan>;

const ContentName = z
  .string()
  .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$/, 'use 1 to 100 letters, digits, dots and dashes');

export const ContentPlan = z.strictObject({
  name: ContentName.describe('Name of the file.'),
  bytes: z
    .int()
    .min(1)
    .max(2 ** 43)
    .describe('Size of the file.'),
  seeds: z
    .union([z.int().min(1).max(10_000), z.array(SlotName).min(1)])
    .default(1)
    .describe('Peers that start with the file: a list of slots, or a number N for the first N peers.'),
  leeches: z
    .union([z.literal('all'), z.int().min(0).max(10_000), z.array(SlotName)])
    .default('all')
    .describe(
      'Peers that download the file: a number, a list of slots, or `all`. `all` means every peer that ' +
        'is not a seed, including peers added later.',
    ),
  atMs: TimeMs.default(0).describe('When to add the file, measured from when the cluster is ready.'),
});
export type ContentPlan = z.infer<typeof ContentPlan>;

export const TimelineEntry = z.strictObject({
  atMs: TimeMs.describe('When to perform the action, measured from when the cluster is ready.'),
  fault: FaultPlans.optional().describe('A fault to inject.'),
  addPeers: z.int().min(1).max(10_000).optional().describe('Number of peers to add.'),
  addContent: ContentName.optional().describe(
    'Name of a file in `content` to add at this time instead of at the start. ' +
      'Omit `at` in its `content` entry.',
  ),
});
export type TimelineEntry = z.infer<typeof TimelineEntry>;

export const Expectations = z.strictObject({
  downloads: z
    .strictObject({
      withinMs: TimeMs.describe(
        'Max download time, measured from when the file is added. A leech that is added later is timed ' +
          'from its arrival.',
      ),
      share: Share.default(1).describe(
        "Fraction of each file's leeches that must finish in time, from 0 to 1.",
      ),
    })
    .optional()
    .describe('Expects leeches to download and verify each file in time.'),
  healed: z
    .strictObject({ withinMs: TimeMs.describe('Max time to heal, measured from the end of the last fault.') })
    .optional()
    .describe(
      'Expects the ring to have a leader and all slots with a role in `heal` to serve again after the ' +
        'faults.',
    ),
  lastFinisher: z
    .strictObject({
      timesBound: z
        .number()
        .min(1)
        .max(1_000)
        .describe('Max download time of the slowest leech, as a multiple of the theoretical minimum.'),
    })
    .optional()
    .describe(
      'Expects the slowest download to be close to the minimum time that the link rates allow. Requires ' +
        '`network.links`.',
    ),
  invariants: z
    .boolean()
    .optional()
    .describe(
      'If true, expects no safety invariant to be violated. The simulator checks invariants even without ' +
        'this field. Other runners cannot check them and report `not-judged`.',
    ),
});
export type Expectations = z.infer<typeof Expectations>;

export const SimulationPlan = z.strictObject({
  boot: z
    .strictObject({ minMs: TimeMs.describe('Min boot time.'), maxMs: TimeMs.describe('Max boot time.') })
    .default({ minMs: 50, maxMs: 1_500 })
    .describe('Range of the random time that a machine takes to boot. By default, 50ms to 1.5s.'),
  launchFailureRate: Share.default(0).describe(
    'Fraction of launches that fail and must be retried, from 0 to 1.',
  ),
});

/** The parsed form of a scenario. The file form is derived from it. */
const ScenarioForm = z.strictObject({
  name: z
    .string()
    .regex(
      /^[a-z][a-z0-9-]{0,58}[a-z0-9]$/,
      'use 2 to 60 lower-case letters, digits and dashes, starting with a letter',
    )
    .describe('Name of the scenario, also used in the name of each bundle.'),
  description: z.string().max(10_000).optional().describe('Free text that explains the scenario.'),
  runners: z
    .array(RunnerName)
    .min(1)
    .optional()
    .describe('Runners that can run the scenario. By default, all runners.'),
  cluster: ClusterSpec.omit({ name: true, network: true, ephemeral: true })
    .prefault({})
    .describe('Size and settings of the cluster.'),
  network: ClusterSpec.shape.network,
  content: z
    .array(ContentPlan)
    .max(100)
    .default([])
    .describe("Files to distribute. Their bytes are generated from the run's seed."),
  timeline: z
    .array(TimelineEntry)
    .max(1_000)
    .default([])
    .describe('Timed actions. Each entry has exactly one of `fault`, `addPeers` and `addContent`.'),
  expect: Expectations.describe('Expectations that the run must meet to pass. At least one is required.'),
  forMs: TimeMs.default(0).describe('Min duration of the run, even if all expectations are met earlier.'),
  limitMs: TimeMs.min(1_000)
    .default(600_000)
    .describe('Max duration of the run. Expectations that are not met by then fail.'),
  sampleIntervalMs: z
    .number()
    .min(50)
    .max(600_000)
    .default(1_000)
    .describe("Interval between samples of the nodes' state."),
  sim: SimulationPlan.optional().describe('Settings that only the simulator uses.'),
});
export type ScenarioPlan = z.infer<typeof ScenarioForm>;

/** Parses the content of a scenario file into a plan and fills in the defaults. */
export const Scenario = fileForm(ScenarioForm).superRefine((plan, context) => {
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
  return content.flatMap(({ name, seeds, leeches, atMs }, index) => {
    const found: Contradiction[] = [];
    const problem = (key: string, message: string) => found.push({ path: ['content', index, key], message });
    if (content.findIndex((other) => other.name === name) !== index)
      problem('name', 'another file has this name');
    if (atMs > limitMs) problem('at', 'the run ends before this time: increase limit');
    if (typeof seeds === 'number' && seeds > cluster.peers) {
      problem(
        'seeds',
        `the cluster has only ${cluster.peers} peers: increase cluster.peers or use fewer seeds`,
      );
    }
    if (Array.isArray(seeds)) {
      const unknown = seeds.find((slot) => !isPeerUpTo(slot, cluster.peers));
      if (unknown !== undefined) problem('seeds', `${unknown} is not one of the initial peers`);
    }
    const peers = cluster.peers + peersAdded(timeline);
    const seedCount = typeof seeds === 'number' ? seeds : seeds.length;
    const left = Math.max(0, peersBefore(name, cluster.peers, timeline) - seedCount);
    if (typeof leeches === 'number' && leeches > left) {
      problem('leeches', `only ${left} peers are not seeds: increase cluster.peers or use fewer leeches`);
    }
    if (isDownloadExpected && content.every((plan) => countLeeches(plan, peers) === 0))
      problem('leeches', 'no peer downloads this file: increase cluster.peers or use fewer seeds');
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

export function choicesOf(selector: NodeSelector): readonly NodeChoice[] {
  return Array.isArray(selector) ? selector : [selector];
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
function countLeeches({ seeds, leeches }: ContentPlan, peers: number): number {
  if (leeches === 'all') return Math.max(0, peers - (typeof seeds === 'number' ? seeds : seeds.length));
  return typeof leeches === 'number' ? leeches : leeches.length;
}

function isPeerUpTo(slot: string, peers: number): boolean {
  const [role, ordinal] = slot.split('-');
  return role === 'peer' && Number(ordinal) <= peers;
}
