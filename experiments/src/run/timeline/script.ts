/** Runs test scripts on the nodes: as an action of the timeline, or as a check at the end. */
import {
  combinedOutcome,
  formatTime,
  isRunning,
  resolveNodes,
  type ScriptPlan,
  type SelfTestRun,
  scriptFields,
  scriptTitle,
  type TimelineEntry,
  VacantRole,
} from '@skep/contract';
import { swarmOf } from '../../record/sampled-metrics.ts';
import { type ActionContext, ELECTION_TIMEOUT_MS, logAction } from './action-context.ts';

const POLL_MS = 250;
const RETRY_MS = 1_000;

/** Starts the script, and collects its results in the background. */
export async function runScript(plan: ScriptPlan, run: ActionContext): Promise<void> {
  const { mayFail } = scriptFields(plan);
  const title = `${titleOf(plan)} at ${formatTime(Math.round(run.monitor.now() / 1_000) * 1_000)}`;
  const started = await start(plan, await select(plan, run), run.label, run);
  logAction('script', run);
  run.background(async () => {
    const test = await awaitResults(started, run, !mayFail);
    emitResults(plan, test, run);
    if (!mayFail) run.keep({ title, test, atMs: Math.round(run.monitor.now()) });
  });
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
    const test = started && (await awaitResults(started, run, false));
    const hasTime = monitor.now() < sinceMs + withinMs;
    if (test && (combinedOutcome(test.results) === 'passed' || !hasTime)) {
      emitResults(script!, test, run);
      const check = { tries, withinMs, skipped: chosen.skipped };
      run.keep({ title: titleOf(script!), test, atMs: Math.round(monitor.now()), check });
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

/** The nodes that a script selects now. Undefined for all. */
async function select(
  plan: ScriptPlan,
  { monitor, draw, label }: ActionContext,
): Promise<string[] | undefined> {
  const { nodes: selector } = scriptFields(plan);
  if (selector === undefined) return undefined;
  await monitor.poll();
  return resolveNodes(selector, swarmOf(monitor), draw, label);
}

/** A check skips the nodes that are down. If it has chosen only such nodes, it is meant for their data, and runs there. */
async function selectForCheck(plan: ScriptPlan, run: ActionContext) {
  const nodes = await select(plan, run);
  const { view, nodeValues } = run.monitor;
  const absent = nodeValues.absent();
  const chosen = nodes ?? view.nodes.filter(isRunning).map(({ slot }) => slot);
  const { present, skipped } = Object.groupBy(chosen, (slot) => (absent.has(slot) ? 'skipped' : 'present'));
  return present && skipped ? { nodes: present, skipped } : { nodes, skipped: [] };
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
  endsAtFailure: boolean,
): Promise<SelfTestRun> {
  let test = started;
  while (
    test.state !== 'done' &&
    !(endsAtFailure && test.results.some(({ outcome }) => outcome === 'failed'))
  ) {
    await run.sleep(POLL_MS);
    test = await run.subject.testRun(test.id);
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
