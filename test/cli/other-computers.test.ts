/** Where a runner cannot work, Skep refuses once before the start, and `skep doctor` gives the same advice. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'skep-computers-'));
afterAll(() => rmSync(folder, { recursive: true }));

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text, { mode: 0o755 });
  return join(folder, name);
}

const programs = write(
  'programs.yaml',
  `name: programs
cluster: { groups: { app: { count: 2, command: tail -f /dev/null } } }
workload: { nodes: app, add: echo $SKEP_VALUE, read: 'true' }`,
);
const slowSwarm = write(
  'swarm.yaml',
  'name: swarm\ncluster: { peers: 2 }\nnetwork: { latency: 5ms }\nexpect: { invariants: true }',
);
const onMac = {
  NODE_OPTIONS: `--require ${write('mac.cjs', "Object.defineProperty(process, 'platform', { value: 'darwin' })")}`,
};
// Only a context names this engine, and it has a kernel of its own.
write(
  'docker',
  `#!/bin/sh
case "$*" in
  context*) echo unix:///colima.sock ;;
  *colima.sock*info*) echo 6.6.0-linuxkit ;;
  *colima.sock*) ;;
  *) exit 1 ;;
esac`,
);
const withColima = { PATH: `${folder}:${process.env.PATH}`, DOCKER_HOST: '' };
const out = ['--out', join(folder, 'runs')];
const skep = (args: string[], env: Record<string, string>) => runCli(args, join(folder, 'state'), env);

it.each([
  ['a program on a Mac', ['run', programs, ...out], onMac],
  ['a hunt on a Mac', ['hunt', programs, ...out], onMac],
  ['a cluster of programs on a Mac', ['up', programs], onMac],
  ['latency on a Mac', ['run', slowSwarm, '--runner', 'process', ...out], onMac],
  [
    'a study with an engine in a virtual machine',
    ['run', programs, '--runner', 'docker', '--repeats', '3', ...out],
    withColima,
  ],
  ['a cluster with such an engine', ['up', '--runner', 'docker'], withColima],
  ['the demo with such an engine', ['demo', '--runner', 'docker', '--exit'], withColima],
])('refuses %s, and names the container', async (_, args, env) => {
  const { code, stdout, stderr } = await skep(args, env);
  expect(stderr.match(/skep container/g), stderr).toHaveLength(1);
  expect(stdout + stderr).not.toMatch(/attackers|inconclusive/);
  expect(code).not.toBe(0);
  expect(readdirSync(folder)).not.toContain('runs');
});

it('the doctor gives a Mac no commands for Linux', async () => {
  const { stdout } = await skep(['doctor', 'process', 'docker', 'clients'], { ...onMac, PATH: '' });
  expect(stdout).toContain('skep container');
  expect(stdout).not.toMatch(/apt|sysctl|modprobe|systemctl/);
});

it('the doctor finds the engine of a context, and sees that it is in a virtual machine', async () => {
  const { code, stdout } = await skep(['doctor', 'docker'], withColima);
  expect(stdout).toMatch(/^docker: not ready.*ok +access to a running Docker engine.*skep container/s);
  expect(code).toBe(1);
});
