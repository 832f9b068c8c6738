/**
 * Runs a whole cluster with a NAT, a move and rate limits in one kernel, first with netem and then without it.
 * Another cluster has a crash and a leave.
 */
import { beforeAll, expect, it } from 'vitest';
import { runWithSkep } from './guest.ts';

const RUN = 'skep run load.yaml; cat runs/*/merged.log; grep \'"delay"\' runs/*/run.json; rm -r runs';
const outputs = { netem: '', nfqueue: '' };
let farewell: string;

beforeAll(() => {
  // The module is in use until the kernel has removed the namespaces of the first run.
  const script = `skep run farewell.yaml; cat runs/*/merged.log; rm -r runs
    echo '# next run'
    ${RUN}
    until rmmod sch_netem; do sleep 1; done
    echo '# next run'
    ${RUN}`;
  const files = ['load.yaml', 'load.py', 'farewell.yaml', 'farewell.py'];
  const [first, netem, nfqueue] = runWithSkep(script, files).split('# next run');
  farewell = first!;
  Object.assign(outputs, { netem, nfqueue });
}, 1_200_000);

const result = (means: keyof typeof outputs, name: string) =>
  Number(new RegExp(`${name}=([\\d.]+)`).exec(outputs[means])?.[1]);

it.each(['netem', 'nfqueue'] as const)('delays packets with %s, and delivers a whole burst', (means) => {
  expect(outputs[means]).toContain(`"${means}"`);
  expect(outputs[means]).not.toContain('overflowed');
  expect(result(means, 'idleMs')).toSatisfy((ms: number) => ms >= 20 && ms < 22);
  expect(result(means, 'arrived')).toBe(1_000);
});

it('has the same round trip beside a TCP stream with both', () => {
  expect(Math.abs(result('netem', 'busyMs') - result('nfqueue', 'busyMs'))).toBeLessThan(5);
});

it('ends a crashed program at once, and gives a leaving one its SIGTERM', () => {
  const secondsOf = (text: string) =>
    Number(
      farewell
        .split('\n')
        .findLast((line) => line.includes(text))
        ?.match(/[\d.]+/)?.[0],
    );
  expect(secondsOf('heartbeat from talker-1') - secondsOf('| fault kind=crash')).toSatisfy(
    (seconds: number) => Math.abs(seconds) < 0.5,
  );
  expect(farewell).not.toContain('goodbye from talker-1');
  expect(farewell).toMatch(/listener-1 +\| goodbye from talker-2/);
});
