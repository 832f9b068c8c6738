/** The timeline action that runs a test script on the nodes. */
import {
  combinedOutcome,
  type ExpectationOutcome,
  formatTime,
  resolveNodes,
  type ScriptPlan,
  type SelfTestResult,
  scriptFields,
  scriptTitle,
} from '@skep/contract';
import { swarmOf } from '../../record/sampled-metrics.ts';
import { type ActionContext, logAction } from './action-context.ts';

const POLL_MS = 250;
const MAX_LINE_LENGTH = 200;

/** Starts the script, and collects its results in the background. Each node's result becomes an event. */
export async function runScript(plan: ScriptPlan, run: ActionContext): Promise<void> {
  const { monitor, subject } = run;
  const { file, source, command, nodes: selector, limitMs, mayFail } = scriptFields(plan);
  if (selector !== undefined) await monitor.poll();
  const nodes =
    selector === undefined ? undefined : resolveNodes(selector, swarmOf(monitor), run.draw, run.label);
  const script = { file, source: (command ?? source)!, nodes, limitMs };
  const title = `${scriptTitle(script)} at ${formatTime(Math.round(monitor.now() / 1_000) * 1_000)}`;
  let test = await subject.runScript(run.draw(run.label).slice(0, 16), script);
  logAction('script', run);
  run.background(async () => {
    const endsRun = () => !mayFail && test.results.some(({ outcome }) => outcome === 'failed');
    while (test.state !== 'done' && !endsRun()) {
      await run.sleep(POLL_MS);
      test = await subject.testRun(test.id);
    }
    for (const { slot, outcome, checks } of test.results) {
      const { detail = '', output = '' } = checks[0] ?? {};
      monitor.emit({
        kind: 'script-result',
        data: { script: scriptTitle(script), test: test.id, slot, outcome, detail, output },
      });
    }
    if (!mayFail) run.judge(scriptOutcome(title, test.results, test.nodes));
  });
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
  const lastLine = check.output?.trim().split('\n').at(-1)?.slice(0, MAX_LINE_LENGTH);
  // The text ends up in terminals, so remove control characters.
  return `${slot}: ${check.detail}${lastLine ? ` Last line: ${lastLine}` : ''}`.replace(/\p{C}/gu, ' ');
}
