/** Runs a whole cluster with a NAT, a move and rate limits in one kernel, first with netem and then without it. */
import { beforeAll, expect, it } from 'vitest';
import { runWithSkep } from './guest.ts';

const RUN = 'skep run load.yaml; cat runs/*/merged.log; grep \'"delay"\' runs/*/run.json; rm -r runs';
const outputs = { netem: '', nfqueue: '' };

beforeAll(() => {
  // The module is in use until the kernel has removed the namespaces of the first run.
  const script = `${RUN}
    until rmmod sch_netem; do sleep 1; done
    echo '# second run'
    ${RUN}`;
  const [netem, nfqueue] = runWithSkep(script, ['load.yaml', 'load.py']).split('# second run');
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
