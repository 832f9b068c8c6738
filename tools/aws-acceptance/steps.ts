/** Runs the steps of the acceptance run and reports them. Ctrl-C ends all steps except those that clean up. */
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { AwsAccount } from 'skep/runners/aws/account';
import { flags } from './options.ts';
import { Report } from './report.ts';

const STEP_MS = 2_400_000;
/** The longest wait for one condition inside a step. */
export const WAIT_MS = 600_000;

export const report = new Report(resolve(flags.report));
const interrupt = new AbortController();
/** Aborts the current step. */
export let signal = interrupt.signal;

export const isInterrupted = (): boolean => interrupt.signal.aborted;
export const account = (): AwsAccount =>
  new AwsAccount({ region: flags.region, profile: flags.profile, signal });

for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(name, () => {
    console.log('Interrupted. The script ends as soon as it has removed everything that it deployed.');
    interrupt.abort(new Error('The user interrupted the script.'));
  });
// The cleanup must go on after the terminal has closed.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

/** Runs a step, and returns whether it passed. */
export async function step(
  name: string,
  work: () => Promise<unknown>,
  { cleansUp = false } = {},
): Promise<boolean> {
  signal = AbortSignal.any([AbortSignal.timeout(STEP_MS), ...(cleansUp ? [] : [interrupt.signal])]);
  console.log(`\n== ${name}`);
  return report.step(name, work);
}

/** Resolves with the next line of input, or with nothing if the input ends or the user interrupts. */
export async function ask(question: string): Promise<string> {
  console.log(question);
  const lines = createInterface({ input: process.stdin, signal: interrupt.signal });
  const answer = await new Promise<string>((done) => lines.once('line', done).once('close', () => done('')));
  lines.close();
  return answer;
}
