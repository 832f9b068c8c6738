/** A program gets its values as the file spells them, on processes. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { programVariables } from '@skep/contract';
import fc from 'fast-check';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';

vi.setConfig({ testTimeout: 200_000 });

function newProject(files: Record<string, string>) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-typed-'));
  const state = join(folder, 'state');
  const skep = (...args: string[]) => runCli(args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(folder, { recursive: true });
  });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o755 });
  return {
    folder,
    state,
    skep,
    spec: join(folder, 'lab.yaml'),
    read: (name: string) => readFileSync(join(folder, name), 'utf8'),
  };
}

/** Texts that YAML reads as a number or a boolean, and some that only look so. */
const scalar = fc.oneof(
  fc.stringMatching(/^[-+]?\d{1,25}(\.\d{0,5})?([eE][-+]?\d{1,3})?$/),
  fc.stringMatching(/^0(x[0-9a-fA-F]{1,40}|o[0-7]{1,9})$/),
  fc.constantFrom(
    'true',
    'True',
    'FALSE',
    'yes',
    '.5',
    '.inf',
    '-.Inf',
    '.NaN',
    '-0',
    '1_000',
    '2027-01-08',
    '12:30',
  ),
);

it('each field that ends as text keeps the characters of random scalars', async () => {
  const typed = fc.sample(scalar, 150);
  const command = (name: string) => `[sh, save.sh, ${name}, ${typed.join(', ')}]`;
  const { folder, skep, spec, read } = newProject({
    'lab.yaml': `name: lab
groups:
  app:
    command: ${command('command')}
    preStop: ${command('preStop')}
    ready: { command: ${command('ready')} }
    env: { ${typed.map((text, at) => `V${at}: ${text}`).join(', ')} }
---
`,
  });
  const save = 'name=$1; shift; echo "$@" >$name; [ $name = command ] || exit 0; env >env; exec sleep 1d';
  writeFileSync(join(folder, 'save.sh'), `cd ${folder}; ${save}`);
  expectSuccess(await skep('up', spec));
  await expect.poll(() => read('env')).toContain('V149=');
  expectSuccess(await skep('nodes', 'stop', 'app-1'));
  for (const name of ['command', 'ready', 'preStop']) expect(read(name).trim().split(' ')).toEqual(typed);
  const env = new Map(
    read('env')
      .split('\n')
      .map((line) => line.split('=') as [string, string]),
  );
  expect(typed.map((_, at) => env.get(`V${at}`))).toEqual(typed);
  // Skep refuses a reference to any variable that this list lacks.
  const ofSkep = [...env.keys()].filter((name) => /^(SKEP|ANTITHESIS|PYTHON)/.test(name));
  expect(ofSkep.sort()).toEqual(
    programVariables({ groups: { app: { count: 1, command: 'app' } } }, {}).sort(),
  );
});

it('names the cause for an empty file and for a script with CRLF, and counts the lines of a log', async () => {
  const { skep, spec } = newProject({ 'lab.yaml': '# later\n', 'start.sh': 'cd .\r\nexit 1\r\n' });
  expect(await skep('up', spec)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('The file is empty'),
  });
  const app = (command: string) =>
    JSON.stringify({ name: 'lab', groups: { app: { command, minReady: '1s', ready: { log: '900' } } } });
  writeFileSync(spec, app('sh start.sh'));
  expect((await skep('up', spec)).stderr).toContain('start.sh has the line ends of Windows');
  writeFileSync(spec, app('seq 900; exec sleep 1d'));
  expectSuccess(await skep('up', spec));
  const tail = async (lines: number) =>
    (await skep('logs', 'app-1', '--tail', String(lines))).stdout.split('\n').slice(0, -1);
  expect([await tail(0), (await tail(3)).length, (await tail(800)).length]).toEqual([[], 3, 800]);
});

it('a program has the PATH of the command that has applied its spec, and another terminal restarts nothing', async () => {
  const project = newProject({});
  const command = `which-tool >>${project.folder}/seen; exec sleep 1d`;
  const spec = (release: number) =>
    JSON.stringify({ name: 'lab', groups: { app: { command, minReady: '1s', env: { release } } } });
  writeFileSync(project.spec, spec(1));
  const skepWith = (tools: string, ...args: string[]) => {
    const folder = join(project.folder, tools);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'which-tool'), `#!/bin/sh\necho ${tools}`, { mode: 0o755 });
    return runCli(args, project.state, { PATH: `${folder}:${process.env.PATH}` }).then(expectSuccess);
  };
  await skepWith('first', 'up', project.spec);
  writeFileSync(project.spec, spec(2));
  await skepWith('second', 'up', project.spec);
  expect(await skepWith('third', 'exec', 'app-1', 'which-tool')).toBe('second\n');
  await skepWith('third', 'nodes', 'redeploy', 'app');
  expect(await skepWith('third', 'up', project.spec)).toContain('No node needs a change.');
  expect(project.read('seen')).toBe('first\nsecond\nsecond\n');
});

it('uses processes for a file with `build` only on request, and then keeps that runner', async () => {
  const groups = "groups: { app: { build: ., minReady: 1s, command: 'exec sleep 1d' } }";
  const { folder, skep, spec } = newProject({
    Dockerfile: 'FROM scratch\n',
    'lab.yaml': `name: lab\n${groups}\n`,
    'other.yaml': `name: other\n${groups}\n`,
    'test.yaml': `name: test\ncluster: { ${groups} }\nfor: 1s\n`,
  });
  const beside = (name: string) => join(folder, name);
  const refusal = { code: 7, stderr: expect.stringMatching(/Group app has `build`.*add --runner process/) };
  const withoutDocker = ['--image', 'skep:absent'];
  expect(await skep('up', spec, ...withoutDocker)).toMatchObject(refusal);
  for (const command of ['run', 'hunt'])
    expect(await skep(command, beside('test.yaml'), ...withoutDocker)).toMatchObject(refusal);
  expectSuccess(await skep('up', spec, '--runner', 'process'));
  expect((await skep('up', spec)).stdout).toContain('No node needs a change');
  expect(await skep('up', beside('other.yaml'))).toMatchObject(refusal);
});
