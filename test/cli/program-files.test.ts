/** The `files` of a group, on real processes. */
import { mkdirSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';
import { runRumours } from './rumours.ts';

function benchWith(app: object, fields: object = {}) {
  const bench = studyBench();
  const cluster = { reportInterval: '200ms', groups: { app } };
  writeFileSync(bench.file, JSON.stringify({ name: 'files', cluster, for: '1s', ...fields }));
  return {
    ...bench,
    run: (...more: string[]) => bench.skep('run', bench.file, '--out', bench.at('runs'), ...more),
  };
}

describe('the files of a group', { timeout: 120_000 }, () => {
  it('let the Python example pass', async () => {
    const { at, skep } = studyBench();
    await runRumours(at('runs'), (args) => skep(...args));
  });

  it('arrive after the setup with their execute bits and links, also for scripts and updates', async () => {
    const check = 'test -L lib/link && test ! -x lib/link && test ! -e unlisted && grep -q far lib/outer';
    const { at, run } = benchWith(
      { files: ['./app', 'lib/'], command: ['./app'], ready: { log: 'hello' }, minReady: '1s' },
      {
        setup: 'cp source app; chmod +x app',
        update: { groups: { app: { command: './app' } } },
        timeline: [
          { at: '0s', script: { nodes: 'app', command: './app once' } },
          { at: '0s', update: { to: 'new' } },
        ],
      },
    );
    mkdirSync(at('lib'));
    writeFileSync(at('source'), `#!/bin/sh -e\n${check} || exit\ncat lib/link\n[ "$1" ] || sleep 99`);
    writeFileSync(at('lib/text'), 'hello\n');
    writeFileSync(at('unlisted'), 'far');
    symlinkSync('text', at('lib/link'));
    symlinkSync('../unlisted', at('lib/outer'));
    const { code, stdout, stderr } = await run();
    expect(code, stdout + stderr).toBe(0);
  });

  it.each([
    ['docker', undefined, /names app.sh, .* Set `files: \[app.sh\]` in the group app/],
    ['process', ['big'], /Set `files: \[big, app.sh\]`/],
    ['process', ['app.sh', 'absent'], /absent.* Correct `files`/],
    ['process', ['app.sh', 'big'], /limit is 256.* largest are big \(300/],
    ['process', ['../../etc/passwd'], /outside/],
  ])('are checked before the start on %s: %j', async (runner, files, message) => {
    const { at, run } = benchWith({ files, command: 'sh app.sh' });
    for (const name of ['app.sh', 'big']) writeFileSync(at(name), '');
    truncateSync(at('big'), 300 * 2 ** 20);
    expect(await run('--runner', runner)).toMatchObject({ code: 2, stderr: expect.stringMatching(message) });
  });

  it('are there for skep exec, and on a machine that replaces another', async () => {
    const { at, file, skep } = benchWith({ files: ['text'], command: 'sleep 99' });
    writeFileSync(at('text'), 'sent');
    onTestFinished(async () => void (await skep('down', '--delete-disks', '--yes')));
    expect(await skep('up', file)).toMatchObject({ code: 0 });
    writeFileSync(at('text'), 'edited');
    expect((await skep('up', file, '--dry-run')).stdout).toContain('app-1 (changed: files)');
    expect(await skep('exec', 'app-1', '--', 'rm', 'text')).toMatchObject({ code: 0 });
    await skep('kill', 'app-1');
    const read = async () => (await skep('exec', 'app-1', '--', 'cat', 'text')).stdout;
    await expect.poll(read, { timeout: 60_000, interval: 500 }).toBe('sent');
  });

  it('must be the same when a study continues', async () => {
    const { at, run, skep } = benchWith({ files: ['lib'], command: 'sleep 99' }, { repeats: 2 });
    mkdirSync(at('lib'));
    writeFileSync(at('lib/module'), 'old');
    expect(await run('--shard', '1/2')).toMatchObject({ code: 0 });
    writeFileSync(at('lib/module'), 'new');
    expect((await skep('run', at('runs/files-study-process'))).stderr).toMatch(/lib of `files` has changed/);
  });
});
