import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { codeOf } from '../../compliance/probe.ts';
import { lockPath } from './lock.ts';

test('a lock excludes other processes, even through a link, until its owner is killed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-lock-'));
  try {
    const script = `const { lockPath } = await import(${JSON.stringify(new URL('lock.ts', import.meta.url))});
      await lockPath(${JSON.stringify(join(directory, 'file'))}); console.log('locked'); setInterval(() => {}, 1e6);`;
    const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const exit = once(child, 'exit');
    await once(child.stdout, 'data');
    symlinkSync(directory, `${directory}-link`);
    expect(await codeOf(lockPath(join(`${directory}-link`, 'file')))).toBe('locked');
    child.kill('SIGKILL');
    await exit;
    await (await lockPath(join(directory, 'file'))).release();
  } finally {
    rmSync(`${directory}-link`, { force: true });
    rmSync(directory, { recursive: true });
  }
});
