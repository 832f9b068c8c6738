/** The examples with `members`, besides etcd, which members.test.ts runs. */
import { expect, it } from 'vitest';
import { openExamples } from './examples.ts';

const { copyExample } = openExamples();

it.concurrent.each(['sentinel', 'nats'])(
  'the example %s goes 3, 4, 3',
  { timeout: 600_000 },
  async (name) => {
    const { runWith } = await copyExample('members', `${name}/rehearsal.yaml`);
    const { stages } = await runWith({ update: { groups: { db: { count: 4 } } } });
    expect(stages).toContainEqual(expect.objectContaining({ slots: ['db-4'], outcome: 'passed' }));
  },
);
