/** Brings a new image to programs on simulated EC2 instances. The control API and the state machine of each agent are real. */
import { Lab, params } from '../../test/bug-search/spec-changes/lab.ts';

const PULL_MS = 30_000;
const goalsInSeconds = { '100%': 90, '10%': 240 };

async function measure(count: number, maxUnavailable: keyof typeof goalsInSeconds) {
  const lab = await Lab.open('aws');
  lab.pullMs = PULL_MS;
  const db = { count, command: 'serve', ready: { command: 'check' }, maxUnavailable };
  const apply = (image: string) => lab.api.applySpec({ params, body: { groups: { db: { ...db, image } } } });
  await apply('one');
  while (lab.membersOf('db').filter(({ isReady }) => isReady).length < count) await lab.pass(1);
  const { machines } = lab.world.launcher;
  const machinesBefore = machines.size;
  await apply('two');
  const { state, done, startedAtMs, endedAtMs } = await lab.finish();
  await lab.close();
  const seconds = (endedAtMs! - startedAtMs) / 1_000;
  const launched = machines.size - machinesBefore;
  if (state !== 'complete' || launched > 0 || seconds >= goalsInSeconds[maxUnavailable]) process.exitCode = 1;
  return {
    update: `new image for programs, maxUnavailable ${maxUnavailable}`,
    state,
    nodes: done.length,
    launched,
    seconds,
  };
}

/** Returns a row for each value of `maxUnavailable`. Sets the exit code if one misses its goal. */
export const updatePrograms = async (count: number) => [
  await measure(count, '100%'),
  await measure(count, '10%'),
];
