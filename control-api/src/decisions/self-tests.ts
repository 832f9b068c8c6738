/**
 * Decisions about self-test runs.
 *
 * A run fixes its list of machines at the start, so a machine that dies during the run shows as missing.
 * There can be 10,000 results, so each has its own row and old runs are deleted in batches.
 */
import {
  type Command,
  type MachineId,
  parseMachineId,
  type SelfTestReport,
  type SelfTestResult,
} from '@skep/contract';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type Decided,
  type Decision,
  put,
  refuse,
  remove,
} from './decision.ts';
import { type MachineRow, machineKey, type TestResultRow, type TestRow, testResultKey } from './rows.ts';

/** Timeout of a run. Longer than the timeouts of a node's checks. */
const runLimitMs = 60_000;
/** Number of recent runs to keep. */
const rememberedRuns = 5;
/** Max result rows removed per commit. */
const maxPruned = 50;

const nothing: Decided<undefined> = { answer: undefined };

/** Starts a run with a unique `id`, or returns the run in progress. */
export function decideRunTests(state: ClusterState, id: string, now: number): Decision<TestRow> {
  const { about } = state;
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted and cannot be tested`);
  }
  const inProgress = runningTest(state);
  if (inProgress !== undefined) return { answer: inProgress };
  const machines = servingMachines(state);
  if (machines.length === 0) {
    return refuse('node-not-found', `No node of ${about.name} is serving. Wait for the nodes to start.`);
  }
  const row: TestRow = {
    id,
    state: 'running',
    startedAtMs: now,
    untilMs: now + runLimitMs,
    machines: machines.map(({ slot, generation }) => machineKey(slot, generation)),
  };
  return {
    answer: row,
    changes: [put.test(row)],
    guards: ['about'],
    events: [{ kind: 'tests-started', data: { test: id, nodes: machines.length } }],
  };
}

/** Whether the run is still waiting for this machine's result. */
export function isAwaited(state: ClusterState, machine: MachineId, { id }: SelfTestReport): boolean {
  const row = state.tests.get(id);
  const name = machineKey(machine.slot, machine.generation);
  return (
    row?.state === 'running' && placeOf(row, name) >= 0 && !state.testResults.has(testResultKey(id, name))
  );
}

/** Stores a machine's result, if the run is still waiting for it. */
export function decideTestReported(
  state: ClusterState,
  machine: MachineId,
  report: SelfTestReport,
): Decided<undefined> {
  if (!isAwaited(state, machine, report)) return nothing;
  const { slot, generation } = machine;
  const { id: test, checks } = report;
  const outcome = checks.some((check) => check.outcome === 'failed') ? 'failed' : 'passed';
  return {
    answer: undefined,
    changes: [put.testResult({ test, slot, generation, outcome, checks })],
  };
}

/** Whether `decideTestsStep` may have anything to do. */
export function isTesting(state: ClusterState): boolean {
  return state.tests.size > rememberedRuns || runningTest(state) !== undefined;
}

/** Finishes the current run when all nodes have reported or it times out. Between runs, prunes old ones. */
export function decideTestsStep(state: ClusterState, now: number): Decided<undefined> {
  const row = runningTest(state);
  if (row === undefined) return pruneRuns(state);
  const results = resultsOf(state, row);
  if (results.length < row.machines.length && now < row.untilMs) return nothing;
  const stored = { ...row, state: 'done' as const };
  const count = (outcome: SelfTestResult['outcome']) =>
    resultsOf(state, stored).filter((result) => result.outcome === outcome).length;
  return {
    answer: undefined,
    changes: [put.test(stored)],
    events: [
      {
        kind: 'tests-done',
        data: {
          test: row.id,
          passed: count('passed'),
          failed: count('failed'),
          missing: count('missing'),
          tookMs: Math.max(0, now - row.startedAtMs),
        },
      },
    ],
  };
}

/** Results in the order of the run's machines. Once the run is done, absent results show as `missing`. */
export function resultsOf({ testResults }: ClusterState, row: TestRow): SelfTestResult[] {
  return row.machines.flatMap((name): SelfTestResult[] => {
    const stored = testResults.get(testResultKey(row.id, name));
    if (stored !== undefined) {
      const { test: _, ...result } = stored;
      return [{ ...result, checks: [...result.checks] }];
    }
    if (row.state === 'running') return [];
    return [{ ...parseMachineId(name)!, outcome: 'missing', checks: [] }];
  });
}

/** The command for the current run. Each machine downloads from the next one, and the last from the first. */
export function selfTestCommand(
  state: ClusterState,
  { slot, generation }: MachineRow,
): Extract<Command, { kind: 'self-test' }> | undefined {
  const row = runningTest(state);
  if (row === undefined) return undefined;
  const place = placeOf(row, machineKey(slot, generation));
  if (place < 0) return undefined;
  const { id, machines } = row;
  const partner = state.machines.get(machines[(place + 1) % machines.length]!);
  const address = partner && state.slots.get(partner.slot)?.addresses.listen;
  if (address === undefined || machines.length === 1) return { kind: 'self-test', id };
  const machine = { slot: partner!.slot, generation: partner!.generation };
  return { kind: 'self-test', id, partner: { machine, address } };
}

function runningTest({ tests }: ClusterState): TestRow | undefined {
  for (const row of tests.values()) if (row.state === 'running') return row;
  return undefined;
}

/** Sorted by role and ordinal. */
function servingMachines(state: ClusterState): MachineRow[] {
  return [...state.slots.values()]
    .filter(({ leaving }) => !leaving)
    .sort((one, other) =>
      one.role === other.role ? one.ordinal - other.ordinal : one.role < other.role ? -1 : 1,
    )
    .map((slot) => currentMachine(state, slot))
    .filter((machine) => machine.state === 'serving');
}

/** Caches positions, because every change to a cluster looks up every machine. */
const places = new WeakMap<readonly string[], ReadonlyMap<string, number>>();

/** The machine's index in the run, or -1. */
function placeOf({ machines }: TestRow, name: string): number {
  let known = places.get(machines);
  if (known === undefined) {
    known = new Map(machines.map((each, index) => [each, index]));
    places.set(machines, known);
  }
  return known.get(name) ?? -1;
}

function pruneRuns(state: ClusterState): Decided<undefined> {
  const [oldest] = [...state.tests.values()]
    .sort((one, other) => other.startedAtMs - one.startedAtMs)
    .slice(rememberedRuns);
  if (oldest === undefined) return nothing;
  const rows = [...state.testResults.values()].filter(({ test }) => test === oldest.id);
  const changes: Change[] = rows.slice(0, maxPruned).map((row) => remove('testResults', resultKeyOf(row)));
  return {
    answer: undefined,
    changes: rows.length > maxPruned ? changes : [...changes, remove('tests', oldest.id)],
  };
}

function resultKeyOf({ test, slot, generation }: TestResultRow): string {
  return testResultKey(test, machineKey(slot, generation));
}
