/** Measures kernel shaping in a kernel that has netem, in QEMU. Exits with 1 if a figure misses its goal. */
import { runWithSkep } from '../../test/kernel/guest.ts';
import { measureNetem } from '../../test/kernel/netem-steps.ts';
import { currentBuild } from '../current-build.ts';

function print(name: string, found: number | undefined, least: number, most: number): void {
  const isMet = found !== undefined && found >= least && found <= most;
  const goal = `${least} to ${most}`;
  console.log(
    `${name.padEnd(52)}${`${found?.toFixed(2)}`.padEnd(10)}${goal.padEnd(16)}${isMet ? 'ok' : 'MISSED'}`,
  );
  if (!isMet) process.exitCode = 1;
}

const { roundTripsMs, bytesPerSecond } = await measureNetem();
const goals = { delay: 50, byHost: 70.5, api: 0, ended: 0 };
for (const step of ['delay', 'byHost', 'api', 'ended'] as const) {
  // The guest has one core, so its own work can hold up a packet.
  const eighthOfTen = roundTripsMs(step)[7];
  print(`round trip in the step ${step}, ms`, eighthOfTen, goals[step], goals[step] + 0.5);
}
const jitter = roundTripsMs('jitter');
print('10 ms with jitter up to 20 ms: shortest, ms', jitter[0], 10, 12);
print('the same: median, ms', jitter[100], 16.5, 23.5);
print('the same: 98th percentile, ms', jitter[196], 27, 30.5);
print('the same, with a ping each 2 ms: 95th percentile, ms', roundTripsMs('order')[190], 10, 31);
// The headers take 4.4 % of the link.
print('up, share of 1 MB/s', bytesPerSecond('up') / 1e6, 0.88, 1);
print('down, share of 2 MB/s', bytesPerSecond('down') / 2e6, 0.88, 1);

await currentBuild();
const run = (file: string) => `skep run ${file}; cat runs/*/merged.log; rm -r runs; echo '# next run'`;
// The module is in use until the kernel has removed the namespaces of the earlier runs.
const script = `${run('farewell.yaml')}
  ${run('load.yaml')}
  until rmmod sch_netem; do sleep 1; done
  ${run('load.yaml')}`;
const files = ['load.yaml', 'load.py', 'farewell.yaml', 'farewell.py'];
const [farewell = '', netem = '', nfqueue = ''] = runWithSkep(script, files).split('# next run');

const figure = (output: string, name: string) => Number(new RegExp(`${name}=([\\d.]+)`).exec(output)?.[1]);
for (const [means, output] of Object.entries({ netem, nfqueue })) {
  print(`idle round trip of a cluster with ${means}, ms`, figure(output, 'idleMs'), 20, 22);
  print(`arrivals of a burst with ${means}`, figure(output, 'arrived'), 1_000, 1_000);
}
const difference = figure(netem, 'busyMs') - figure(nfqueue, 'busyMs');
print('their difference beside a TCP stream, ms', difference, -5, 5);

const linesWith = (text: string) => farewell.split('\n').filter((line) => line.includes(text));
const secondsOf = (text: string) =>
  Number(
    linesWith(text)
      .at(-1)
      ?.match(/[\d.]+/)?.[0],
  );
const lastHeartbeat = secondsOf('heartbeat from talker-1') - secondsOf('| fault kind=crash');
print('last heartbeat after a crash, s', lastHeartbeat, -0.5, 0.5);
print('goodbyes of a crashed program', linesWith('goodbye from talker-1').length, 0, 0);
print('goodbyes of a leaving program', linesWith('goodbye from talker-2').length, 1, 1);
