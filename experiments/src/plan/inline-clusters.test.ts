import { describe, expect, it } from 'vitest';
import { inlineClusters } from './inline-clusters.ts';
import { planStudy } from './plan.ts';

const clusterFile = (fields = '', top = '') =>
  `name: lab\n${top}\ngroups: { db: { count: 3, command: db${fields} } }`;

async function planOf(scenario: string, files: Record<string, string>, runner = 'process') {
  const read = async (path: string) => files[path] ?? Promise.reject(new Error('no such file'));
  const text = await inlineClusters(`name: test\n${scenario}`, read);
  return planStudy(text, { seed: '1', runner, version: '1' }).variants[0]!.plan;
}

it('gives both versions the overrides, and removes a field that the next file lacks', async () => {
  const { cluster, next } = await planOf(
    'cluster: { file: a.yaml, groups: { db: { count: 2 } } }\nupdate: b.yaml',
    {
      'a.yaml': clusterFile(', env: { OLD: a }'),
      'b.yaml': clusterFile(', env: { NEW: b }'),
    },
  );
  const versions = [cluster, next!].map(({ groups }) => [groups!.db!.count, groups!.db!.env]);
  expect(versions).toEqual([
    [2, { OLD: 'a' }],
    [2, { NEW: 'b' }],
  ]);
});

it('runs each setup in the folder of its file', async () => {
  const { setup, cluster, next } = await planOf('cluster: deployed/a.yaml\nupdate: a.yaml', {
    'deployed/a.yaml': clusterFile(', files: [db]', 'setup: make'),
    'a.yaml': clusterFile(', files: [db]', 'setup: make'),
  });
  expect(setup).toBe('(\ncd ./deployed\nmake\n) && (\nmake\n)');
  expect([cluster.folder, next!.folder]).toEqual(['deployed', undefined]);
});

describe('a secret of a cluster file', () => {
  const files = { 'a.yaml': clusterFile(), 'b.yaml': clusterFile(', secrets: { key: prod/key }') };

  it('is refused, also if only the next version has it', async () => {
    await expect(planOf('cluster: a.yaml\nupdate: b.yaml', files)).rejects.toThrow(
      'would get the secret key of the deployed cluster',
    );
  });

  it('reaches neither version if the scenario has its own', async () => {
    const cluster = '{ file: b.yaml, groups: { db: { secrets: { key: test/key } } } }';
    const plan = await planOf(`cluster: ${cluster}\nupdate: { groups: { db: { command: new } } }`, files);
    expect(JSON.stringify(plan)).not.toContain('prod/key');
  });
});

it.each([
  ['cluster: missing.yaml\nupdate: a.yaml', 'Cannot read missing.yaml'],
  ['cluster: a.yaml\nupdate: wrong.yaml', 'wrong.yaml'],
  ['cluster: a.yaml\nrollback: never', 'update'],
  ['cluster: a.yaml\ntimeline: [{ at: 1s, update: { to: new } }]', 'update'],
])('refuses %j', async (scenario, message) => {
  const files = { 'a.yaml': clusterFile(), 'wrong.yaml': clusterFile(', cuont: 2') };
  await expect(planOf(scenario, files)).rejects.toThrow(message);
});
