/** Runs side by side in one namespace, without enough room for all. */
import { globSync, readFileSync } from 'node:fs';
import type { RunRecord } from '@skep/contract';
import { expect, it, vi } from 'vitest';
import { openLab } from './lab.ts';

vi.setConfig({ testTimeout: 600_000 });

type Lab = Awaited<ReturnType<typeof openLab>>;

const idle = (count: number, rest: string) =>
  `name: idle\ncluster: { groups: { app: { count: ${count}, command: sleep 999 } } }\n${rest}`;

async function runStudy(lab: Lab, scenario: string, ...args: string[]) {
  const file = lab.write('jobs.yaml', scenario);
  const { code, stdout, stderr } = await lab.skep('run', file, ...lab.flags, '--out', lab.at('out'), ...args);
  const records = globSync(lab.at('out/**/run.json'))
    .sort()
    .map((path): RunRecord => JSON.parse(readFileSync(path, 'utf8')));
  await lab.expectNothingLeft();
  return { code, said: stderr + stdout, records };
}

/** The control API has a pod too. */
const allowNodes = (lab: Lab, nodes: number) =>
  lab.kubectl('create', 'quota', 'room', `--hard=pods=${nodes + 1}`);

it('repeats a run that lacks room only later, and gives no verdict to one that never fits', async () => {
  const lab = await openLab();
  await allowNodes(lab, 4);
  const growing = `for: 15s
timeline: [{ at: 8s, join: { group: app, count: 1 } }]
vary: { timeline.0.join.count: [1, 3] }`;
  const { code, said, records } = await runStudy(lab, idle(2, growing), '--jobs', '2');
  expect(records, said).toMatchObject([
    { verdict: 'passed' },
    { verdict: 'inconclusive', wasShared: false, problem: expect.stringContaining('quota') },
  ]);
  expect(code).toBe(9);
});

it('does not let two runs wait for each other when the Kubernetes nodes are full', async () => {
  const lab = await openLab();
  // Only this test asks for this resource, so the nodes stay free for other tests.
  const seats = `skep.test/${lab.name}`;
  const status = JSON.stringify({ status: { capacity: { [seats]: 3 }, allocatable: { [seats]: 3 } } });
  await lab.kubectl('patch', 'node', 'node1', '--subresource=status', '--patch', status);
  const values = lab.write('values.yaml', `nodes: { resources: { limits: { ${seats}: 1 } } }`);
  const { said, records } = await runStudy(
    lab,
    idle(3, 'for: 2s\nrepeats: 3'),
    '--jobs',
    '3',
    '--values',
    values,
  );
  expect(
    records.map(({ verdict }) => verdict),
    said,
  ).toEqual(Array(3).fill('passed'));
  expect(said).toContain('did not fit beside the others');
});
