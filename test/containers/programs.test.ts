/** Programs on Docker: commands in Skep's image, and a group's own image beside the agent. */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { expectFaultsToReachPrograms } from '../cli/fault-table.ts';
import { runHungryProgram } from '../cli/hungry-program.ts';
import { describeDebugging } from '../cli/program-debugging.ts';
import { describeProgramLife } from '../cli/program-life.ts';
import { describeMachine } from '../cli/program-machine.ts';
import { BASE_IMAGE, productImage } from './image.ts';

const OWN_IMAGE = 'skep-test-own-image:1';
const directory = mkdtempSync(join(tmpdir(), 'skep-own-image-'));
const at = (name: string) => join(directory, name);
const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8', stdio: 'pipe' });

/** Exits if its surroundings are wrong. It counts its starts on the slot's disk. */
const program = `set -e
[ "$(id -u) $PWD $GREETING $1" = '1234 /srv hello two words' ]
grep -q 'CapEff:.0*$' /proc/self/status
[ -z "$(find /data -name agent.json -o -path '*/agent/*')" ]
echo >>"$SKEP_DATA/starts"
while echo "{\\"metrics\\":{\\"starts\\":$(wc -l <"$SKEP_DATA/starts")}}"; do sleep 1; done`;

beforeAll(() => {
  productImage();
  writeFileSync(at('program.sh'), program);
  const settings = ['WORKDIR /srv', 'COPY program.sh .', 'USER 1234', 'ENV GREETING=hello'];
  const command = ['ENTRYPOINT ["sh", "program.sh"]', 'CMD ["two words"]'];
  writeFileSync(at('Dockerfile'), [`FROM ${BASE_IMAGE}`, ...settings, ...command].join('\n'));
  docker('build', '--tag', OWN_IMAGE, directory);
}, 900_000);
afterAll(() => rmSync(directory, { recursive: true }));

const onDocker = (args: string[]) => [...args, '--runner', 'docker', '--image', productImage()];
const run = (args: string[]) => runCli(onDocker(args), at('state'));

describeMachine('Docker', {
  flags: () => onDocker([]),
  lacksLocalIpv6: () => docker('run', '--rm', BASE_IMAGE, 'cat', '/proc/net/if_inet6') === '',
});
describeProgramLife('images on Docker', { run, image: () => OWN_IMAGE });
describeDebugging('images on Docker', {
  prepare: async () => ({ flags: onDocker([]) }),
  image: () => OWN_IMAGE,
});

it('has resets, faults on ports and custom faults', () => expectFaultsToReachPrograms(run), 240_000);

it('gives a command the memory and the threads that it needs', async () => {
  const { code, said } = await runHungryProgram(run);
  expect(code, said).toBe(0);
}, 240_000);

it('does so for an image too, and measures it after it has changed its user', async () => {
  const image = 'skep-test-root-image:1';
  execFileSync('docker', ['build', '--quiet', '--tag', image, '-'], {
    input: `FROM ${productImage()}\nUSER root`,
  });
  const { code, said } = await runHungryProgram(run, image, ['setpriv', '--reuid=1234']);
  expect(code, said).toBe(0);
}, 240_000);

function runArguments(image: string, fields: object = { for: '1s' }): string[] {
  const cluster = { reportInterval: '200ms', groups: { app: { image } } };
  writeFileSync(at('own.yaml'), JSON.stringify({ name: 'own', cluster, limit: '2m', ...fields }));
  return onDocker(['run', at('own.yaml'), '--out', at('out')]);
}

it('runs an image unchanged and as another user, records it, and removes its containers', async () => {
  const check = `[ "$(id -u) $(stat -c %u $SKEP_DATA)" = "$ID $ID" ] && chmod 700 $SKEP_DATA`;
  const groups = {
    app: { image: OWN_IMAGE, env: { ID: 1234 }, ready: { command: check } },
    other: {
      image: OWN_IMAGE,
      command: `${check} && sleep 999`,
      ready: { command: check },
      user: 'nobody',
      env: { ID: 65534 },
    },
  };
  const fields = {
    setup: `test $SKEP_ARCH = ${process.arch === 'arm64' ? 'arm64' : 'amd64'}`,
    cluster: { reportInterval: '200ms', groups },
    timeline: [
      { at: '0s', script: { nodes: 'other', command: check } },
      { when: { metric: 'app.starts.max', atLeast: 1 }, fault: { kind: 'crash', nodes: 'app', for: '1s' } },
    ],
    recovery: '1s',
    expect: { metrics: [{ metric: 'app.starts.max', atLeast: 2, within: '90s' }] },
  };
  const { child, finished } = startCli([...runArguments(OWN_IMAGE, fields), '--json'], at('state'));
  const { code, stdout, stderr } = await finished;
  expect(code, stdout + stderr).toBe(0);
  const idOf = (image: string) => docker('image', 'inspect', '--format={{.Id}}', image).trim();
  expect(JSON.parse(stdout).images).toEqual({
    [productImage()]: [idOf(productImage())],
    [OWN_IMAGE]: [idOf(OWN_IMAGE)],
  });
  const format = ['--format', '{{.Label "skep.control-api"}}'];
  const owners = docker('ps', '--all', ...format) + docker('volume', 'ls', ...format);
  expect(owners).not.toContain(`command.${child.pid}.`);
}, 240_000);

it('says how to get a program that the image of the nodes lacks', async () => {
  const fields = { cluster: { groups: { app: { command: 'exec redis-server' } } }, for: '1s' };
  const { stdout } = await runCli(runArguments(OWN_IMAGE, fields), at('state'));
  expect(stdout.replace(/\s+/g, ' ')).toMatch(/seems to lack redis-server.*name that folder in `build`/);
}, 120_000);

it('refuses a missing image before the start', async () => {
  expect(await runCli(runArguments('skep-absent:1'), at('state'))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('docker pull skep-absent:1'),
  });
});
