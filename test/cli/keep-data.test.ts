/** `--keep-data` on real processes. Power cuts and `user` need root. */
import { globSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';

// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });

const directory = mkdtempSync(join(tmpdir(), 'skep-keep-data-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);

const command = `cd $SKEP_DATA; mkdir -p db; echo $SKEP_SLOT >db/key; chmod 4755 db/key; sync db/key db .
ln -sf /etc/passwd link; ln -sfn /etc folder; mkfifo fifo; echo up; sleep 60`;
const failure = { at: '1s', script: 'false' };

async function skep(name: string, fields: object, ...args: string[]) {
  writeFileSync(at(`${name}.yaml`), JSON.stringify({ name, for: '1s', limit: '50s', ...fields }));
  const [verb = 'run', ...options] = args;
  const words = [verb, at(`${name}.yaml`), '--keep-data', '--out', at(name), ...options];
  const { code, stdout, stderr } = await runCli(words, at('state'));
  return { code, said: stdout + stderr, data: globSync(at(`${name}/**/data`))[0]! };
}

const scenario = (timeline: object[], group: object = {}) => ({
  cluster: { groups: { app: { count: 2, command, ready: { log: 'up' }, ...group } } },
  timeline,
});

function expectCopy(data: string, slot: string): void {
  expect(readdirSync(join(data, slot), { recursive: true })).toEqual(['db', 'db/key']);
  expect(readFileSync(join(data, slot, 'db/key'), 'utf8')).toBe(`${slot}\n`);
  const modes = ['', `${slot}/db`, `${slot}/db/key`].map((path) => statSync(join(data, path)).mode & 0o7777);
  expect(modes).toEqual([0o700, 0o700, 0o600]);
}

it.concurrent('copies the data of another user from the disk for power cuts', {
  tags: ['needs-root'],
}, async () => {
  const cut = { at: '0s', fault: { kind: 'crash', nodes: 'app-1', power: true } };
  const { code, said, data } = await skep('power', scenario([cut, failure], { user: 'nobody' }));
  expect(code, said).toBe(1);
  for (const slot of ['app-1', 'app-2']) expectCopy(data, slot);
});

it.concurrent('keeps the result and the other nodes if a data folder has become a link', async () => {
  const swap = '[ $SKEP_SLOT = app-2 ] || { mv $SKEP_DATA $SKEP_DATA.old; ln -s $SKEP_DATA.old $SKEP_DATA; }';
  const { code, said, data } = await skep(
    'link',
    scenario([failure], { command: command.replace('echo up', `${swap}; echo up`) }),
  );
  expect(code, said).toBe(1);
  expect(said).toContain('Skep could not keep the data of app-1');
  expect(readdirSync(data)).toEqual(['app-2']);
});

it.concurrent('keeps a private copy of the files of a run that passes, without links and FIFOs', async () => {
  const { code, said, data } = await skep('passed', scenario([]));
  expect(code, said).toBe(0);
  expect(said).toContain(`data          ${data}\n`);
  for (const slot of ['app-1', 'app-2']) expectCopy(data, slot);
});

it.each([
  [['run', '--runner', 'docker'], scenario([]), '--keep-data requires --runner process'],
  [['hunt', '--runner', 'sim'], scenario([]), '--keep-data requires --runner process'],
  [['run', '--keep'], scenario([]), "cannot be used with option '--keep'"],
  [['run', '--runner', 'process'], { expect: { invariants: true } }, 'no programs'],
])('refuses the option where it would have no effect: %j', async (args, fields, message) => {
  const { code, said } = await skep('refused', fields, ...args);
  expect(said).toContain(message);
  expect(code).toBe(2);
});
