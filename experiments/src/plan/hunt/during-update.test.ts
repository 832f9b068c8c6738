import { expect, it } from 'vitest';
import { planStudy } from '../plan.ts';
import { runDuringUpdate } from './during-update.ts';
import { scenarioWith } from './scenario-text.ts';
import { Targets } from './targets.ts';

const options = { seed: '1', runner: 'process', version: '1' } as const;
const restart = { env: { VERSION: 2 } };

/** The first runs during an update in which the group `db` gets these fields. */
function runsOf(db: object, fields: object = {}) {
  const text = JSON.stringify({
    name: 'store',
    cluster: { groups: { db: { count: 3, command: 'db' } } },
    update: { groups: { db } },
    workload: { nodes: 'db', add: 'add $SKEP_VALUE', read: 'read' },
    ...fields,
  });
  const { plan } = planStudy(text, options).hunt!;
  const targets = new Targets(plan);
  const runs = Array.from({ length: 14 }, (_, number) => runDuringUpdate(targets, '1', number) ?? []).flat();
  const planOf = (course: Parameters<typeof scenarioWith>[2]) =>
    planStudy(scenarioWith(text, plan, course), options).variants[0]!.plan;
  return { runs, planOf, faults: runs.flatMap(({ timeline }) => timeline) };
}

it('begins with a crash of each node during its own restart, in both directions', () => {
  const { runs, planOf } = runsOf(restart);
  const [forward, back] = runs.map((run) =>
    planOf(run).timeline.map(
      ({ update, during, fault }) => update?.to ?? `${during} ${fault!.kind} ${fault!.nodes}`,
    ),
  );
  const crashes = ['db-3 crash db-3', 'db-2 crash db-2', 'db-1 crash db-1'];
  expect(forward).toEqual(['new', ...crashes]);
  expect(back).toEqual(['new', 'old', ...crashes]);
});

it('aims the other kinds at the changing node and at the others', () => {
  const others = runsOf(restart).faults.filter(({ kind }) => kind !== 'crash');
  const aims = others.map(({ fault, during }) => fault.nodes.includes(during!));
  expect(new Set(aims)).toEqual(new Set([true, false]));
});

it.each(['always', 'part-way', 'never'])('writes valid scenarios with `rollback: %s`', (rollback) => {
  const { runs, planOf } = runsOf(restart, { rollback });
  const goesBack = runs.some((run) => planOf(run).timeline.some(({ update }) => update?.to === 'old'));
  expect(goesBack).toBe(rollback === 'always');
});

it.each([
  [5, ['db-4', 'db-5']],
  [2, ['db-3']],
])(
  'follows the nodes that come and go with `count: %i`, also with only the old version',
  (count, changed) => {
    const { runs, planOf, faults } = runsOf({ count });
    expect(new Set(faults.map(({ during }) => during))).toEqual(new Set(changed));
    for (const run of runs) {
      const { next } = planOf({ ...run, stages: { ...run.stages, keepsOldVersion: true } });
      expect(next!.groups!.db!.count).toBe(count);
      const isRemoving = count < 3 !== (run.stages.end === 'old');
      const hit = run.timeline.flatMap(({ fault }) => fault.nodes);
      if (isRemoving) expect(hit.filter((slot) => changed.includes(slot))).toEqual([]);
    }
  },
);

it('makes no such run beside the actions of the file', () => {
  expect(runsOf(restart, { timeline: [{ at: '5s', script: 'true' }] }).runs).toEqual([]);
});
