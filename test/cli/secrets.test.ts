/** Secrets and copies on processes. secrets-and-access.ts has the test that all runners share. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';
import { expectSecretsAndAccess, textBelow } from './secrets-and-access.ts';

vi.setConfig({ testTimeout: 300_000 });

function openBench() {
  const bench = studyBench();
  onTestFinished(() => bench.skep('down', '--delete-disks', '--yes').then(() => undefined));
  function write(path: string, content: string | object): string {
    fs.mkdirSync(join(bench.at(path), '..'), { recursive: true });
    fs.writeFileSync(bench.at(path), typeof content === 'string' ? content : JSON.stringify(content));
    return bench.at(path);
  }
  const run = (...args: string[]) =>
    bench.skep(...args).then(({ code, stdout, stderr }) => `${stdout}${stderr}exit ${code}`);
  const up = (app: object) =>
    run('up', write('lab.yaml', { groups: { app: { command: 'exec sleep 1d', minReady: '1s', ...app } } }));
  return { ...bench, write, run, up };
}

it('nodes get their secrets, and their operator gets in', () => {
  const { skep, start, at } = openBench();
  return expectSecretsAndAccess({
    skep,
    start,
    deploy: (...args) => skep('up', ...args),
    saved: () => textBelow(at('state')),
  });
});

it('refuses a secret that is missing, in `files`, or Skep’s own', async () => {
  const { write, up, at } = openBench();
  write('app/keys/app-7', 'of a later node');
  write('state/admin-token', 'a'.repeat(64));
  fs.symlinkSync(at('state/admin-token'), at('link'));
  const secrets = { key: 'app/keys/$SKEP_SLOT' };
  expect(await up({ secrets, files: ['app'] })).toMatch(/secret .*app-7 is also in `files`.*exit 2$/s);
  expect(await up({ secrets: { key: 'link' } })).toMatch(/admin-token belongs to Skep itself.*exit 2$/s);
  expect(await up({ secrets: { key: 'keys/$SKEP_INDEX' } })).toMatch(
    /only variable is \$SKEP_SLOT.*exit 2$/s,
  );
  expect(await up({ secrets })).toMatch(
    /app-1 cannot get its secret `key`. The file .*keys\/app-1 does not exist.*exit 5$/s,
  );
});

it('a program restarts without the control API, and a new machine waits for its secret', async () => {
  const { write, up, run, skep, at, read } = openBench();
  write('key', 'first');
  const command = `cat $SKEP_SECRETS/key >>${at('out/seen')}; echo $$ >$SKEP_DATA/pid; echo $SKEP_SECRETS >$SKEP_DATA/folder; exec sleep 1d`;
  write('out/seen', '');
  expect(await up({ command, secrets: { key: 'key' } })).toMatch(/exit 0$/);
  const folder = (await skep('exec', 'app-1', 'cat $SKEP_DATA/folder')).stdout.trim();
  const killer = `sleep 3; kill -9 $(cat $SKEP_DATA/pid)`;
  await skep('exec', 'app-1', `(${killer}) >/dev/null 2>&1 &`);
  const { pid } = JSON.parse(read('state/control-api.json'));
  process.kill(pid, 'SIGSTOP');
  await expect
    .poll(() => read('out/seen'))
    .toBe('firstfirst')
    .finally(() => process.kill(pid, 'SIGCONT'));

  fs.rmSync(at('key'));
  expect(await run('nodes', 'redeploy', 'app-1')).toMatch(/key does not exist.*exit 5$/s);
  await run('kill', 'app-1');
  await expect
    .poll(() => run('status'), { timeout: 60_000, interval: 500 })
    .toMatch(/app-1 cannot get its secret `key`/);
  write('key', 'second');
  await expect.poll(() => read('out/seen'), { timeout: 60_000 }).toBe('firstfirstsecond');
  await skep('down', '--delete-disks', '--yes');
  expect(fs.existsSync(folder)).toBe(false);
});

it('a copy uses the program’s user, keeps links, and changes nothing if it fails', async () => {
  const { write, up, run, skep, start, at, read } = openBench();
  expect(await up({ user: 'nobody' })).toMatch(/exit 0$/);
  const onNode = async (command: string) => (await skep('exec', 'app-1', `cd $SKEP_DATA; ${command}`)).stdout;
  expect(await run('cp', 'app-1:/etc/shadow', at('shadow'))).toMatch(
    /user cannot read \/etc\/shadow.*exit 5$/s,
  );
  expect(await run('cp', write('note', 'new'), 'app-1:/etc')).toMatch(/user cannot write to \/etc.*exit 5$/s);
  expect(await run('cp', at('note'), 'app-1:renamed')).toMatch(/exit 0$/);
  expect(await onNode('stat -c %U renamed')).toBe('nobody\n');

  await onNode('mkdir -m 700 db; echo a >db/a; ln db/a db/b; ln -s /etc db/link; chmod 4755 db/a');
  expect(await run('cp', 'app-1:db', at('.'))).toMatch(/3 files.*exit 0$/s);
  const modes = ['db', 'db/b'].map((path) => fs.statSync(at(path)).mode & 0o7777);
  expect([read('db/b'), fs.readlinkSync(at('db/link')), modes]).toEqual(['a\n', '/etc', [0o700, 0o755]]);
  expect(await run('cp', 'app-1:db', at('.'))).toMatch(/has files.*exit 2$/s);
  expect(await run('cp', '--replace', at('db'), 'app-1:.')).toMatch(/is running.*exit 2$/s);

  await onNode('head -c 5000000 /dev/zero >db/large; touch db/private; chmod 0 db/private');
  expect(await run('cp', 'app-1:db', at('second'))).toMatch(/private.*Permission denied.*exit [15]$/s);

  execFileSync('truncate', ['--size=20G', at('huge')]);
  const upload = start('cp', at('huge'), 'app-1:renamed');
  await expect.poll(() => onNode('find .skep-copy-* -size +1M')).not.toBe('');
  upload.child.kill('SIGINT');
  await expect.poll(() => onNode('cat renamed; ls -A')).toBe('newdb\nrenamed\n');
  await onNode('truncate --size=20G huge');
  const download = start('cp', 'app-1:huge', at('note'));
  await expect
    .poll(() => execFileSync('find', [at('.'), '-path', '*/.skep-copy-*/huge']).length)
    .toBeGreaterThan(0);
  await skep('kill', 'app-1');
  expect(await download.finished).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('note is unchanged'),
  });
  expect([
    read('note'),
    fs.readdirSync(at('.')).filter((name) => /^(\.skep|second|shadow)/.test(name)),
  ]).toEqual(['new', []]);
});

it('`skep up` brings a changed secret only to its own node', async () => {
  const { write, up, run, at } = openBench();
  write('keys/app-1', 'same');
  write('keys/app-2', 'first');
  const app = { count: 2, secrets: { key: 'keys/$SKEP_SLOT' } };
  expect(await up(app)).toMatch(/exit 0$/);
  write('keys/app-2', 'second');
  expect(await up(app)).toMatch(/replace +app-2 \(.*exit 0$/s);
  expect(await run('exec', 'app-2', 'cat $SKEP_SECRETS/key')).toBe('secondexit 0');
  expect(await run('status')).not.toContain('outdated');
  const folder = (await run('exec', 'app-2', 'echo $SKEP_SECRETS')).split('\n')[0]!;
  await run('nodes', 'remove', 'app-2');
  await expect.poll(() => fs.existsSync(folder)).toBe(false);
  expect(textBelow(at('state'))).not.toMatch(/secretsFingerprint/);
});

it('the commands of a restore can follow each other at once, and empty a disk only on request', async () => {
  const { write, up, run, at } = openBench();
  const command = "trap 'sleep 3; echo saved >$SKEP_DATA/state; exit' TERM; sleep 1d & wait";
  expect(await up({ command })).toMatch(/exit 0$/);
  write('backup/state', 'restored');
  for (const emptiesDisk of [false, true]) {
    if (emptiesDisk) await run('nodes', 'redeploy', 'app-1', '--empty-disk', '--yes');
    await run('nodes', 'stop', 'app-1');
    expect(await run('cp', '--replace', '--yes', `${at('backup')}/.`, 'app-1:.')).toMatch(/exit 0$/);
    await run('nodes', 'start', 'app-1');
    expect(await run('exec', 'app-1', 'sleep 4; cat $SKEP_DATA/state')).toBe('restoredexit 0');
  }

  expect(await run('fault', '{kind: restart, nodes: app-1, disk: lose}')).toMatch(/app-1.*--yes.*exit 2$/s);
  await run('nodes', 'stop', 'app-1');
  fs.mkdirSync(at('empty'));
  const replace = (...args: string[]) => run('cp', '--replace', ...args);
  expect(await replace(`${at('empty')}/.`, 'app-1:.')).toMatch(/disk of app-1.*--yes.*exit 2$/s);
  expect(await replace('--yes', `${at('empty')}/.`, 'app-1:.')).toMatch(/has no files.*exit [^0]$/s);
  expect(await replace('--yes', '/.', 'app-1:.')).toMatch(/Check your variables.*exit 2$/s);
  expect(await run('cp', 'app-1:state', at('state-copy'))).toMatch(/exit 0$/);
});

it('a new machine undoes the copy of one that has died', async () => {
  const { up, run, start, at } = openBench();
  expect(await up({ command: 'ls -A $SKEP_DATA >>$SKEP_DATA/seen; exec sleep 1d' })).toMatch(/exit 0$/);
  execFileSync('truncate', ['--size=20G', at('huge')]);
  const upload = start('cp', at('huge'), 'app-1:.');
  await expect.poll(() => run('exec', 'app-1', 'ls -A $SKEP_DATA')).toContain('.skep-copy-');
  await run('kill', 'app-1');
  await upload.finished;
  await expect
    .poll(() => run('exec', 'app-1', 'cat $SKEP_DATA/seen'), { timeout: 60_000, interval: 500 })
    .toBe('seen\nseen\nexit 0');
});

it('the operator can copy, run commands and delete while the disk is full', {
  tags: ['needs-root'],
}, async () => {
  const { up, run, at, read } = openBench();
  fs.mkdirSync(at('state'), { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m,mode=700', 'tmpfs', at('state')]);
  onTestFinished(async () => {
    execFileSync('mount', ['-o', 'remount,size=64m', at('state')]);
    await run('down', '--delete-disks', '--yes');
    execFileSync('umount', ['--lazy', at('state')]);
  });
  const fill = () => run('exec', 'app-1', 'cat /dev/zero >$SKEP_DATA/log');
  expect(await up({ command: 'echo precious >$SKEP_DATA/dump; exec sleep 1d' })).toMatch(/exit 0$/);
  expect(await fill()).toContain('No space left');
  expect(await run('cp', 'app-1:dump', at('saved'))).toMatch(/exit 0$/);
  expect(read('saved')).toBe('precious\n');
  expect(await run('exec', 'app-1', 'rm $SKEP_DATA/log')).toBe('exit 0');
  await fill();
  expect(await run('down', '--delete-disks', '--yes')).toMatch(/and its disks.*exit 0$/s);

  expect(await up({})).toMatch(/exit 0$/);
  await fill();
  expect(await run('down')).toMatch(/exit 0$/);
  expect(() => fs.writeFileSync(at('state/filler'), Buffer.alloc(24e6))).toThrow('ENOSPC');
  expect(await run('disks', 'delete', 'app-1', '--yes')).toMatch(/exit 0$/);
});
