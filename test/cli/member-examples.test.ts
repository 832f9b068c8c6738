/** The examples with `members`, besides etcd, which members.test.ts runs. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { openExamples } from './examples.ts';

const { copyExample } = openExamples();

it.concurrent.each(['sentinel', 'nats'])(
  'the example %s goes 3, 4, 3',
  { timeout: 600_000 },
  async (name) => {
    const { path, scenario, runWith } = await copyExample('members', `${name}/rehearsal.yaml`);
    const cluster = join(path, '../cluster.yaml');
    const spec = parse(readFileSync(cluster, 'utf8'));
    spec.groups.db.minReady = '2s';
    writeFileSync(cluster, stringify(spec));
    const { stages } = await runWith({
      update: { groups: { db: { count: 4 } } },
      workload: { ...scenario.workload, rate: 3 },
      recovery: '10s',
    });
    expect(stages).toContainEqual(expect.objectContaining({ slots: ['db-4'], outcome: 'passed' }));
  },
);
