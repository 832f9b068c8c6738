/** Runs test scripts on the nodes: as an action of the timeline, or as a check at the end. */

import {
  combinedOutcome,
  formatTime,
  isRunning,
  resolveNodes,
  type ScriptPlan,
  type SelfTestResult,
  type SelfTestRun,
  scriptFields,
  scriptTitle,
  type TimelineEntry,
  VacantRole,
} from '@skep/contract';
import { duties } from '../../evidence/duties.ts';
import { swarmOf } from '../../record/sampled-metrics.ts';
import { type ActionContext, ELECTION_TIMEOUT_MS, logAction } from './action-context.ts';

const POLL_MS = 250;
const RETRY_MS = 1_000;

/** A script that runs on some of the chosen nodes. */
interface Attempt {
  readonly started: SelfTestRun;
  readonly sinceMs: number;
  readonly skipped: readonly string[];
}

/** Starts the script, and collects its results in the background. If an update is at work on all its nodes, it runs after that. */
export async function runScript(plan: ScriptPlan, run: ActionContext): Promise<void> {
  const title = `${titleOf(plan)} at ${formatTime(Math.round(run.monitor.now() / 1_000) * 1_000)}`;
  const begin = async (label: string): Promise<Attempt | undefined> => {
    const sinceMs = run.monitor.now();
    const { nodes, skipped } = await select(plan, run, 'passesScripts');
    return nodes?.length === 0
      ? undefined
      : { started: await start(plan, nodes, label, run), sinceMs, skipped };
  };
  let attempt = await begin(run.label);
  logAction('script', run);
  run.background(async () => {
    let result = attempt && (await collect(plan, attempt, run));
    for (let tries = 2; result === undefined; tries++) {
      await run.sleep(RETRY_MS);
      attempt = await begin(`${run.label}/${tries}`);
      result = attempt && (await collect(plan, attempt, run));
    }
    emitResults(plan, result.test, run);
    if (!scriptFields(plan).mayFail) run.keep({ title, ...result, atMs: Math.round(run.monitor.now()) });
  });
}

/** Waits for the results, and leaves out the nodes that an update has taken away meanwhile. Undefined if no node is left. */
async function collect(plan: ScriptPlan, { started, sinceMs, skipped }: Attempt, run: ActionContext) {
  const { monitor } = run;
  const isOwed = ({ slot, outcome }: SelfTestResult) =>
    outcome === 'passed' || !monitor.updates.hasTouched(slot, sinceMs);
  const isFatal = (result: SelfTestResult) =>
    result.outcome === 'failed' && isOwed(result) && !scriptFields(plan).mayFail;
  const all = await awaitResults(started, run, isFatal);
  const excused = all.results.filter((result) => !isOwed(result)).map(({ slot }) => slot);
  if (excused.length > 0 && excused.length === all.nodes) return undefined;
  const test = { ...all, results: all.results.filter(isOwed), nodes: all.nodes - excused.length };
  return { test, skipped: [...skipped, ...excused] };
}

/** Runs a check until it passes on all its nodes, or until `withinMs` has passed. Each try selects the nodes again. */
export async function runCheck({ script, withinMs = 0 }: TimelineEntry, run: ActionContext): Promise<void> {
  const { monitor } = run;
  const sinceMs = monitor.now();
  for (let tries = 1; ; tries++) {
    const chosen = await selectForCheck(script!, run).catch((error) => {
      if (error instanceof VacantRole && monitor.now() < sinceMs + Math.max(withinMs, ELECTION_TIMEOUT_MS))
        return;
      throw error;
    });
    const started = chosen && (await start(script!, chosen.nodes, `${run.label}/${tries}`, run));
    const test = started && (await awaitResults(started, run));
    const hasTime = monitor.now() < sinceMs + withinMs;
    if (test && (combinedOutcome(test.results) === 'passed' || !hasTime)) {
      emitResults(script!, test, run);
      const { skipped } = chosen;
      run.keep({
        title: titleOf(script!),
        test,
        skipped,
        atMs: Math.round(monitor.now()),
        check: { tries, withinMs },
      });
      return;
    }
    await run.sleep(RETRY_MS);
  }
}

/** The name of the script's file, or the beginning of its command. */
export function titleOf(plan: ScriptPlan): string {
  const { file, source, command } = scriptFields(plan);
  return scriptTitle({ file, source: (command ?? source)! });
}

/** The nodes that a script selects now, without those that lack this duty. `nodes` is undefined for all. */
async function select(
  plan: ScriptPlan,
  { monitor, draw, label }: ActionContext,
  duty: 'answers' | 'passesScripts',
): Promise<{ nodes: string[] | undefined; skipped: string[] }> {
  const { nodes: selector } = scriptFields(plan);
  if (selector !== undefined) await monitor.poll();
  const nodes = selector === undefined ? undefined : resolveNodes(selector, swarmOf(monitor), draw, label);
  const chosen = nodes ?? monitor.view.nodes.filter(isRunning).map(({ slot }) => slot);
  const { owing = [], skipped } = Object.groupBy(chosen, (slot) =>
    duties[monitor.stageOf(slot)][duty] ? 'owing' : 'skipped',
  );
  return skipped ? { nodes: owing, skipped } : { nodes, skipped: [] };
}

/** If a check has chosen only nodes that are down, it is meant for their data, and runs there. */
async function selectForCheck(plan: ScriptPlan, run: ActionContext) {
  const selected = await select(plan, run, 'answers');
  return selected.nodes?.length === 0 ? { nodes: selected.skipped, skipped: [] } : selected;
}

/** `label` must be new in this run, because it gives the test its id. */
function start(
  plan: ScriptPlan,
  nodes: string[] | undefined,
  label: string,
  run: ActionContext,
): Promise<SelfTestRun> {
  const { subject } = run;
  const { file, source, command, limitMs } = scriptFields(plan);
  return subject.runScript(run.draw(label).slice(0, 16), {
    file,
    source: (command ?? source)!,
    nodes,
    limitMs,
  });
}

async function awaitResults(
  started: SelfTestRun,
  run: ActionContext,
  isFatal: (result: SelfTestResult) => boolean = () => false,
): Promise<SelfTestRun> {
  const { monitor, subject } = run;
  let test = started;
  while (test.state !== 'done' && !test.results.some(isFatal)) {
    await run.sleep(POLL_MS);
    test = await subject.testRun(test.id);
    // Only a view that is newer than a bad result shows whether an update has caused it.
    if (monitor.updates.state !== 'idle' && test.results.some(({ outcome }) => outcome !== 'passed'))
      await monitor.poll();
  }
  return test;
}

function emitResults(plan: ScriptPlan, test: SelfTestRun, { monitor }: ActionContext): void {
  for (const { slot, outcome, checks } of test.results) {
    const { detail = '', output = '' } = checks[0] ?? {};
    monitor.emit({
      kind: 'script-result',
      data: { script: titleOf(plan), test: test.id, slot, outcome, detail, output },
    });
  }
}
