/** Runs test scripts on the nodes: as an action of the timeline, or as a check at the end. */
import {
  combinedOutcome,
  type ExpectationOutcome,
  formatTime,
  resolveNodes,
  type ScriptPlan,
  type SelfTestResult,
  type SelfTestRun,
  scriptFields,
  scriptTitle,
  type TimelineEntry,
  VacantRole,
} from '@skep/contract';
import type { Assessment } from '../../judge/assessment.ts';
import { swarmOf } from '../../record/sampled-metrics.ts';
import { type ActionContext, ELECTION_TIMEOUT_MS, logAction } from './action-context.ts';

const POLL_MS = 250;
const RETRY_MS = 1_000;
const MAX_LINE_LENGTH = 200;
const QUOTED_LINES = 15;

/** Starts the script, and collects its results in the background. Its first failure ends the run. */
export async function runScript(plan: ScriptPlan, run: ActionContext): Promise<void> {
  const { mayFail } = scriptFields(plan);
  const title = `${titleOf(plan)} at ${formatTime(Math.round(run.monitor.now() / 1_000) * 1_000)}`;
  const started = await start(plan, run.label, run);
  logAction('script', run);
  run.background(async () => {
    const test = await awaitResults(started, run, !mayFail);
    emitResults(plan, test, run);
    const outcome = scriptOutcome(title, test.results, test.nodes);
    if (!mayFail) run.judge({ ...outcome, isCertain: true, endsRun: outcome.outcome === 'failed' });
  });
}

/** Runs a check until it passes on all its nodes, or until `withinMs` has passed. Each try selects the nodes again. */
export async function runCheck({ script, withinMs = 0 }: TimelineEntry, run: ActionContext): Promise<void> {
  const { monitor } = run;
  const sinceMs = monitor.now();
  for (let tries = 1; ; tries++) {
    const started = await start(script!, `${run.label}/${tries}`, run).catch((error) => {
      if (error instanceof VacantRole && monitor.now() < sinceMs + Math.max(withinMs, ELECTION_TIMEOUT_MS))
        return;
      throw error;
    });
    const test = started && (await awaitResults(started, run, false));
    const hasTime = monitor.now() < sinceMs + withinMs;
    if (test && (combinedOutcome(test.results) === 'passed' || !hasTime)) {
      emitResults(script!, test, run);
      run.judge(checkOutcome(titleOf(script!), test, tries, monitor.now(), withinMs));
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

/** `label` must be new in this run, because it gives the test its id. */
async function start(plan: ScriptPlan, label: string, run: ActionContext): Promise<SelfTestRun> {
  const { monitor, subject } = run;
  const { file, source, command, nodes: selector, limitMs } = scriptFields(plan);
  if (selector !== undefined) await monitor.poll();
  const nodes =
    selector === undefined ? undefined : resolveNodes(selector, swarmOf(monitor), run.draw, run.label);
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

function checkOutcome(
  title: string,
  test: SelfTestRun,
  tries: number,
  atMs: number,
  withinMs: number,
): Assessment {
  const subject = tries > 1 ? `\`${title}\` (try ${tries})` : `\`${title}\``;
  const { outcome, detail } = scriptOutcome(subject, test.results, test.nodes);
  const common = { expectation: 'check', expected: title, outcome, isCertain: true };
  const failed = test.results.find((each) => each.outcome === 'failed');
  if (failed === undefined) return { ...common, detail };
  const lines = (failed.checks[0]?.output ?? '').trim().split('\n').slice(-QUOTED_LINES).map(printable);
  return {
    ...common,
    detail:
      lines.length > 1 ? [detail, `The output on ${failed.slot} ends with:`, ...lines].join('\n') : detail,
    violation: { atMs: Math.round(atMs), slot: failed.slot },
    // A check that Skep has repeated gets no excuse from load that ended before it began.
    allowedMs: withinMs || undefined,
  };
}

/** Combines the results of all nodes, and quotes the first node that explains a bad outcome. */
export function scriptOutcome(
  title: string,
  results: readonly SelfTestResult[],
  nodes = results.length,
): ExpectationOutcome {
  const outcome = combinedOutcome(results);
  const same = results.filter((result) => combinedOutcome([result]) === outcome);
  const verb = outcome === 'inconclusive' ? 'has no result' : outcome;
  const example = outcome === 'passed' || same[0] === undefined ? '' : `. ${explain(same[0])}`;
  // The first failure ends the run, so other nodes may not have answered yet.
  const count = outcome === 'failed' && results.length < nodes ? `at least ${same.length}` : same.length;
  return {
    expectation: 'script',
    outcome: outcome === 'inconclusive' ? 'not-judged' : outcome,
    detail: `${title} ${verb} on ${count} of ${nodes} nodes${example}`,
  };
}

function explain({ slot, checks: [check] }: SelfTestResult): string {
  if (check === undefined) return `${slot} did not report in time.`;
  const lastLine = printable(check.output?.trim().split('\n').at(-1) ?? '');
  return `${slot}: ${printable(check.detail)}${lastLine && ` Last line: ${lastLine}`}`;
}

/** The text ends up in terminals, so this removes control characters. */
const printable = (line: string) => line.slice(0, MAX_LINE_LENGTH).replace(/\p{C}/gu, ' ');
