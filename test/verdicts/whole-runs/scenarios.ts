/**
 * The parts from which the property tests build scenarios. The store without a bug meets all these expectations. The test
 * compares the keys of each table with the schema of scenarios, so a new kind or field must get a row.
 */
import * as fc from 'fast-check';
import { PORT } from './scripted-store.ts';

/** Examples for each kind or field, or the reason why it has none. */
export type Table = Readonly<Record<string, readonly object[] | string>>;

const NO_PROGRAMS = 'Programs cannot have it.';
const NO_VERDICT = 'The verdict of a run does not depend on it.';
const REHEARSED = 'rehearsals.test.ts has it, because it changes the whole run.';
const IN_ALL = 'Another table has it.';

const lock = { name: 'lock', start: 'lock', end: 'unlock' };

export const faults: Table = {
  crash: [{}, { for: '3s' }, { for: '200ms' }, { for: '2s', power: true }, { for: '7s', disk: 'lose' }],
  stop: [{}, { for: '2s' }],
  pause: [{ for: '1s' }, { for: '8s' }],
  restart: [{ disk: 'keep' }, { disk: 'lose', power: true }],
  partition: [{ for: '8s' }, { for: '2s', from: 'store', way: 'in' }, { for: '3s', ports: [PORT] }],
  degrade: [{ for: '4s', delay: '50ms' }],
  clock: NO_PROGRAMS,
  disk: [{ for: '3s', full: true }],
  move: [{}],
  reset: [{}, { mayFail: true }],
  custom: [
    { ...lock, for: '3s' },
    { name: 'compact', start: 'true' },
    { name: 'abort', start: 'abort', exits: true },
  ],
};

export const faultsWithoutEffect = [
  { kind: 'partition', for: '2s', ports: [PORT + 1] },
  { kind: 'custom', name: 'broken', start: 'false' },
];

/** The actions on one node. */
export const actionsOn = (nodes: string): Table => ({
  fault: Object.entries(faults).flatMap(([kind, row]) =>
    examplesOf({ row }).map((fields) => ({ fault: { kind, nodes, ...fields } })),
  ),
  join: [{ join: { group: 'store' } }],
  leave: [{ leave: nodes }],
  addContent: NO_PROGRAMS,
  churn: [{ churn: { group: 'store', for: '5s', arriveEvery: '3s' } }],
  script: [{ script: 'true' }, { script: { command: 'false', mayFail: true } }],
  update: REHEARSED,
});

/** All of these pass. `repair` cures a bug, and `spoil` makes all later values bad. */
export const checks = [
  { at: 'end', script: 'true' },
  { at: 'end', script: 'repair' },
  { at: 'end', script: { command: 'spoil', nodes: 'store-1' } },
  { at: 'end', script: 'third-try', within: '10s' },
];

export const noErrors = { metric: 'store.errors', atMost: 0, holds: 'always' };
export const noLag = { metric: 'store.lag', atMost: 0 };
export const quickAtFirst = { metric: 'store.getMs.p100', atMost: '200ms', until: '4s' };
export const servesAgain = { metric: 'store.serves', atLeast: 1, from: 'lastFault', within: '6s' };

/** By the fields of an expectation, and by the values of `holds`. */
export const metrics: Table = {
  metric: [noLag, { metric: 'store.lag.distinct', atMost: 1 }, { metric: 'store.getMs.count', atLeast: 1 }],
  of: 'It selects a file of BitTorrent.',
  atLeast: [{ metric: 'store.ticks.sum', atLeast: 1 }],
  atMost: [{ metric: 'store.getMs.p99', atMost: '200ms' }],
  grows: [{ metric: 'store.ticks', grows: true, from: 'lastFault', within: '6s' }],
  withinMs: [{ metric: 'store.serves', atLeast: 1, within: '3s' }],
  fromMs: [servesAgain, { metric: 'store.getMs.p99', atMost: '200ms', from: '2s', until: '9s' }],
  untilMs: [quickAtFirst, { ...noLag, until: '8s' }],
  missing: [{ metric: 'store.failures.count', atMost: 0, missing: 'ignore' }],
  always: [noErrors],
  never: [{ metric: 'store.errors.max', atLeast: 1, holds: 'never' }],
  atEnd: [{ ...noLag, holds: 'atEnd' }],
  onAverage: [{ ...noLag, holds: 'onAverage' }],
};

export const workload = { nodes: 'store', add: 'add $SKEP_VALUE', read: 'read', rate: 4 };
export const messages = { nodes: 'store', within: '1s', reach: 1 };

export const workloadOptions: Table = {
  nodes: IN_ALL,
  add: IN_ALL,
  read: IN_ALL,
  rate: [{ rate: 2 }],
  promises: [{ promises: [] }, { promises: ['linearizable', 'ordered'] }],
  quietRecovery: [{ quietRecovery: true }, { quietRecovery: true, promises: ['linearizable'] }],
};

export const expectations: Table = {
  metrics: IN_ALL,
  invariants: 'Only the simulator of BitTorrent checks them.',
  variants: NO_VERDICT,
  downloads: NO_PROGRAMS,
  lastFinisher: NO_PROGRAMS,
  healed: 'It needs a ring.',
};

const withReason = (reason: string, fields: string) =>
  Object.fromEntries(fields.split(' ').map((field) => [field, reason]));

/** By the fields of a scenario. */
export const options: Table = {
  workload: examplesOf(workloadOptions).map((fields) => ({ workload: { ...workload, ...fields } })),
  messages: [{ messages }, { messages: { ...messages, warmUp: '2s' } }],
  measure: [{ measure: ['store.ticks'] }],
  failFast: [{ failFast: true }],
  forMs: [{ for: '5s' }, { for: '25s' }],
  recoveryMs: [{ recovery: '4s' }, { recovery: '8s' }],
  limitMs: [{ limit: '3m' }],
  sampleIntervalMs: [{ sampleInterval: '400ms' }, { sampleInterval: '3s' }],
  waitFor: 'The store never finishes. ../evidence.properties.test.ts has programs that do.',
  content: NO_PROGRAMS,
  ...withReason(REHEARSED, 'update rollback loseDisk'),
  ...withReason(IN_ALL, 'cluster timeline expect'),
  ...withReason(
    NO_VERDICT,
    'name question description setup vary byRunner repeats runners network hunt sim sources',
  ),
};

export function examplesOf(table: Table): object[] {
  return Object.values(table).flatMap((row) => (typeof row === 'string' ? [] : row));
}

/** Some options, with at most one example of each field. */
const mixedOptions = fc
  .tuple(
    ...Object.values(options).map((row) =>
      fc.oneof(fc.constant({}), fc.constantFrom({}, ...examplesOf({ row }))),
    ),
  )
  .map((parts): object => Object.assign({}, ...parts));

/** The simplest files have none. */
export const someOptions = fc.oneof(fc.constant({}), mixedOptions, mixedOptions);

/** Often there is no `expect` at all, or only one entry, because any entry can keep a run going. */
export const someExpectations = fc.oneof(
  fc.constant({}),
  fc.constantFrom(...examplesOf(metrics)).map((metric) => ({ expect: { metrics: [metric] } })),
  fc.subarray(examplesOf(metrics), { minLength: 1 }).map((some) => ({ expect: { metrics: some } })),
);

/** Up to three actions between 6 s and 14 s, which may overlap. They spare store-1 and store-4, so the store can recover. */
export function someActions(nodes: readonly string[]) {
  const all = nodes.flatMap((node) => [
    ...examplesOf(actionsOn(node)),
    ...faultsWithoutEffect.map((fault) => ({ fault: { ...fault, nodes: node } })),
  ]);
  const entry = fc
    .tuple(fc.integer({ min: 60, max: 140 }), fc.constantFrom(...all))
    .map(([tenths, action]) => ({ at: `${tenths * 100}ms`, ...action }));
  return fc.array(entry, { maxLength: 3 });
}

export const update = { groups: { store: { env: { VERSION: 2 } } } };
