/** Runs a scenario whose timeline has scripts. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';

const directory = mkdtempSync(join(tmpdir(), 'skep-scenario-scripts-'));
afterAll(() => rmSync(directory, { recursive: true }));

const at = (name: string) => join(directory, name);
const run = (runner: string) =>
  runCli(['run', at('scripts.yaml'), '--runner', runner, '--out', at(runner)], at('state'));

writeFileSync(at('role.sh'), 'echo role $SKEP_ROLE; test $SKEP_ROLE = bootstrap');
writeFileSync(
  at('scripts.yaml'),
  `name: scripts
cluster: { bootstrap: 1, index: 0, peers: 1 }
sampleInterval: 100ms
timeline:
  - { at: 0s, script: { file: fine.sh, source: exit 0 } }
  # A failure ends the run at once.
  - { at: 5s, script: { file: role.sh } }
`,
);

it('fails a run whose script fails on one node, and stores the script in the bundle', async () => {
  const { code, stdout, stderr } = await run('process');
  expect(stderr).toContain('runs code on every node: fine.sh, role.sh');
  expect(stdout).toMatch(/role.sh .* failed on (at least )?1 of 2 nodes. peer-1: .* role peer/);
  expect(stdout).toMatch(/fine.sh .* passed on 2 of 2 nodes/);
  expect(code).toBe(1);
  const [stored] = globSync(at('process/**/scenario.yaml'));
  expect(readFileSync(stored!, 'utf8')).toContain('echo role $SKEP_ROLE');
}, 60_000);

it('refuses scripts in the simulator', async () => {
  expect(await run('sim')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('scripts.yaml:5: timeline[0].script: The simulator cannot run scripts'),
  });
}, 60_000);
