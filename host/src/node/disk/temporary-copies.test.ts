import { spawnSync } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { LocalSwarm } from '../../../../p2p-core/src/testing/local-swarm.ts';
import { removeStaleCopies, replaceByCopy } from './temporary-copies.ts';

const swarm = new LocalSwarm();

test('a download removes the copy that a killed process left, and no other file', async () => {
  const metainfo = await swarm.makeContent({ a: 100 });
  const root = join(swarm.scratch, 'seed');
  const list = async () => (await readdir(join(root, 'content'))).sort();
  const script = `import('${new URL('./temporary-copies.ts', import.meta.url)}').then(({ replaceByCopy }) =>
    replaceByCopy(process.argv[1], 'content/a', () => process.kill(process.pid, 'SIGKILL')))`;
  expect(spawnSync(process.execPath, ['-e', script, root]).signal).toBe('SIGKILL');
  const [copy] = await list();
  await removeStaleCopies(root, [{ path: 'content/other' }]);
  await removeStaleCopies(root, [{ path: 'content/a' }, { path: `content/${copy}` }]);
  expect(await list()).toEqual([copy, 'a']);
  await swarm.seed(await swarm.makeNode(), metainfo, { mode: 'download' });
  expect(await list()).toEqual(['a']);
});

test('keeps a copy that is still being written', async () => {
  await swarm.makeContent({ a: 100 });
  const path = 'seed/content/a';
  const cleanUp = () => removeStaleCopies(swarm.scratch, [{ path }]);
  await expect(replaceByCopy(swarm.scratch, path, cleanUp)).resolves.toBeUndefined();
});
