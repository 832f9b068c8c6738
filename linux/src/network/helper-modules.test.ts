import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

it.each(['netlink', 'folders'])('%s.py passes its tests', { tags: ['needs-python'] }, (name) => {
  const tests = join(import.meta.dirname, `../../test/test_${name}.py`);
  const env = { ...process.env, PYTHONPATH: join(import.meta.dirname, 'skep-network-helper') };
  const { status, stderr } = spawnSync('python3', ['-B', tests], { env, encoding: 'utf8' });
  expect(status, stderr).toBe(0);
});
