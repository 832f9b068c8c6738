/**
 * Decisions about self-test runs. A run executes either the built-in checks or a script. The built-in checks
 * have one run at a time. Scripts may overlap, so that a timeline can start each on time.
 *
 * A run fixes its list of machines at the start, so a machine that dies during the run shows as missing.
 * There can be 10,000 results, so each has its own row and old runs are deleted in batches.
 */

import {
  type Address,
  type Command,
  clusterKindOf,
  combinedOutcome,
  type MachineId,
  parseMachineId,
  rulesOf,
  type Script,
  type SelfTestReport,
  type SelfTestResult,
  scriptLimits,
  scriptTitle,
  traitsOf,
} from '@skep/contract';
import { addressOf } from '../nodes/addresses.ts';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type Decided,
  type Decision,
  inSlotOrder,
  put,
  refuse,
  remove,
} from '../state/decision.ts';
import { isBehindNat } from '../state/groups.ts';
import { isLeaving } from '../state/intent.ts';
import {
  type MachineRow,
  machineKey,
  type TestResultRow,
  type TestRow,
  testResultKey,
} from '../state/rows.ts';

/** Timeout of a run. Longer than the timeouts of a node's checks. */
const RUN_LIMIT_MS = 60_000;
/** Number of recent runs to keep. */
const REMEMBERED_RUNS = 5;
/** Script runs are also kept this long after their timeout, because many can finish before a caller polls. */
const SCRIPT_KEPT_MS = 120_000;
/** Max result rows removed per commit. */
const MAX_PRUNED = 50;

const nothing: Decided<undefined> = { answer: undefined };

/** Starts a run with a unique `id`, or returns the run in progress. */
export function decideRunTests(state: ClusterState, id: string, now: number): Decision<TestRow> {
  const inProgress = runningChecks(state);
  if (inProgress !== undefined) return { answer: inProgress };
  return startRun(state, { id, startedAtMs: now, untilMs: now + RUN_LIMIT_MS });
}

/** Starts a run of `script`. A repeated request returns the existing run. */
export function decideRunScript(
  state: ClusterState,
  id: string,
  script: Script,
  now: number,
): Decision<TestRow> {
  const known = state.tests.get(id);
  if (known !== undefined) {
    const isSame = (['file', 'source', 'limitMs', 'nodes'] as const).every(
      (key) => String(known.script?.[key]) === String(script[key]),
    );
    return isSame
      ? { answer: known }
      : refuse('test-conflict', `Another test has the id ${id}. Choose a new id.`);
  }
  const { concurrent, reportMs } = scriptLimits;
  if (runningTests(state).filter((row) => row.script !== undefined).length >= concurrent) {
    return refuse('test-conflict', `${concurrent} scripts are already running. Wait for one to finish.`);
  }
  return startRun(state, { id, script, startedAtMs: now, untilMs: now + script.limitMs + reportMs });
}

function startRun(
  state: ClusterState,
  run: Omit<TestRow, 'state' | 'machines' | 'absent'>,
): Decision<TestRow> {
  const { about } = state;
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted and cannot be tested`);
  }
  const { script } = run;
  // The built-in checks test Skep's engine, but a script can run on any node.
  const all = currentMachines(state).filter(({ slot }) => script || traitsOf(slot).hasEngine);
  const serving = all.filter((machine) => machine.state === 'serving');
  const named = new Set(script?.nodes);
  const machines = serving.filter(({ slot }) => named.size === 0 || named.has(slot));
  if (machines.length < named.size) {
    const absent = [...named].find((name) => !machines.some(({ slot }) => slot === name));
    return refuse('node-not-found', `${absent} is not serving in ${about.name}. Name other nodes.`);
  }
  if (script === undefined && !clusterKindOf(about.spec).hasEngine) {
    return refuse('node-not-found', 'Programs have no built-in checks. Run a script of your own.');
  }
  if (machines.length === 0) {
    return refuse(
      'node-not-found',
      `No node of ${about.name} is serving. See why with \`skep nodes --cluster ${about.name}\`.`,
    );
  }
  // A scenario stops nodes on purpose. Elsewhere, a run without them would report a success for the whole cluster.
  const down =
    named.size === 0 && rulesOf(state.about).raisesAlarms
      ? all.filter((each) => each.state !== 'serving')
      : [];
  const keyOf = ({ slot, generation }: MachineRow) => machineKey(slot, generation);
  const row: TestRow = { ...run, state: 'running', machines: machines.map(keyOf), absent: down.map(keyOf) };
  return {
    answer: row,
    changes: [put.test(row)],
    guards: ['about'],
    events: [
      {
        kind: 'tests-started',
        data: { test: run.id, nodes: machines.length, ...(script && { script: scriptTitle(script) }) },
      },
    ],
  };
}

/** Whether the run is still waiting for this machine's result. */
export function isAwaited(state: ClusterState, machine: MachineId, { id }: Pick<TestRow, 'id'>): boolean {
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
  const outcome = combinedOutcome(checks);
  return {
    answer: undefined,
    changes: [put.testResult({ test, slot, generation, outcome, checks })],
  };
}

/** Whether `decideTestsStep` may have anything to do. */
export function isTesting(state: ClusterState): boolean {
  return state.tests.size > REMEMBERED_RUNS || runningTests(state).length > 0;
}

/** Finishes a run when all nodes have reported or it times out. Otherwise prunes old ones. */
export function decideTestsStep(state: ClusterState, now: number): Decided<undefined> {
  const row = runningTests(state).find(
    (run) => now >= run.untilMs || resultsOf(state, run).length === run.machines.length,
  );
  if (row === undefined) return pruneRuns(state, now);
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
          inconclusive: count('inconclusive'),
          tookMs: Math.max(0, now - row.startedAtMs),
        },
      },
    ],
  };
}

/** Results in the order of the run's machines. Once the run is done, absent results show as `missing`. */
export function resultsOf({ testResults }: ClusterState, row: TestRow): SelfTestResult[] {
  return [...row.machines, ...row.absent].flatMap((name): SelfTestResult[] => {
    const stored = testResults.get(testResultKey(row.id, name));
    if (stored !== undefined) {
      const { test: _, ...result } = stored;
      return [{ ...result, checks: [...result.checks] }];
    }
    if (row.state === 'running') return [];
    return [{ ...parseMachineId(name)!, outcome: 'missing', checks: [] }];
  });
}

/** The command for the current run. Each machine downloads from the next one that is not behind a NAT. */
export function selfTestCommand(
  state: ClusterState,
  { slot, generation }: MachineRow,
): Extract<Command, { kind: 'self-test' }> | undefined {
  const row = runningChecks(state);
  if (row === undefined) return undefined;
  const place = placeOf(row, machineKey(slot, generation));
  if (place < 0) return undefined;
  const { id, machines } = row;
  let step = 1;
  const next = () => machines[(place + step) % machines.length]!;
  while (step < machines.length && isBehindNat(state, parseMachineId(next())!.slot)) step += 1;
  const partner = state.machines.get(next());
  const home = partner && state.slots.get(partner.slot);
  const address = home && addressOf(state, { ...home, generation: partner.generation });
  if (address === undefined || step === machines.length) return { kind: 'self-test', id };
  const machine = { slot: partner!.slot, generation: partner!.generation };
  return { kind: 'self-test', id, partner: { machine, address } };
}

/** A command for each script whose result from this machine is still awaited. */
export function scriptCommands(
  state: ClusterState,
  address: Address,
  machine: MachineId,
): Extract<Command, { kind: 'run-script' }>[] {
  return runningTests(state).flatMap(({ id, script }) =>
    script !== undefined && isAwaited(state, machine, { id })
      ? [{ kind: 'run-script', id, script: { ...script, nodes: undefined }, address }]
      : [],
  );
}

function runningTests({ tests }: ClusterState): TestRow[] {
  return [...tests.values()].filter((row) => row.state === 'running');
}

function runningChecks(state: ClusterState): TestRow | undefined {
  return runningTests(state).find((row) => row.script === undefined);
}

function currentMachines(state: ClusterState): MachineRow[] {
  return [...state.slots.values()]
    .filter((slot) => !isLeaving(slot))
    .sort(inSlotOrder(state))
    .map((slot) => currentMachine(state, slot));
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

function pruneRuns(state: ClusterState, now: number): Decided<undefined> {
  const [oldest] = [...state.tests.values()]
    .filter((row) => row.script === undefined || now >= row.untilMs + SCRIPT_KEPT_MS)
    .sort((one, other) => other.startedAtMs - one.startedAtMs)
    .slice(REMEMBERED_RUNS)
    .filter((row) => row.state === 'done');
  if (oldest === undefined) return nothing;
  const rows = [...state.testResults.values()].filter(({ test }) => test === oldest.id);
  const changes: Change[] = rows.slice(0, MAX_PRUNED).map((row) => remove('testResults', resultKeyOf(row)));
  return {
    answer: undefined,
    changes: rows.length > MAX_PRUNED ? changes : [...changes, remove('tests', oldest.id)],
  };
}

function resultKeyOf({ test, slot, generation }: TestResultRow): string {
  return testResultKey(test, machineKey(slot, generation));
}
