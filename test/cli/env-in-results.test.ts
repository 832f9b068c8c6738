/** Results that are written to be shared leave out the values of `env` and `secrets`, also if a program prints them. */
import { globSync, writeFileSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

vi.setConfig({ testTimeout: 240_000 });

const PASSWORD = 'plum-4711';
const SECRET = 'pear-0815';
/** It fails after each restart. With `CRASH`, it fails at its first start too. */
const PROGRAM = `echo up
echo "{\\"metrics\\":{\\"login\\":\\"$DB_PASSWORD\\"}}"
[ "$SKEP_INCARNATION" = 1 ] && [ -z "$CRASH" ] && exec sleep 1000
sleep 1; echo "error: cannot log in with $DB_PASSWORD or $(cat $SKEP_SECRETS/key)"; exit 3`;

it.each([
  ['run', { for: '5s' }, { CRASH: 1 }],
  ['run', { for: '5s', repeats: 2 }, { CRASH: 1 }],
  ['hunt', { hunt: { nodes: 'app', faults: ['crash'], longest: '1s' }, recovery: '3s' }, {}],
])('skep %s with %j', async (command, fields, more) => {
  const { at, read, root, start } = studyBench();
  const env = { DB_PASSWORD: PASSWORD, MODE: 'x7', ...more };
  const app = { count: 1, command: PROGRAM, ready: { log: 'up' }, env, secrets: { key: 'key' } };
  writeFileSync(at('key'), `${SECRET}\n`);
  const metrics = [{ metric: 'app.cpuMs', atLeast: 0 }];
  writeFileSync(
    at('leak.yaml'),
    JSON.stringify({ name: 'leak', cluster: { groups: { app } }, expect: { metrics }, ...fields }),
  );
  const options = [
    '--json',
    '--out',
    at('runs'),
    '--junit',
    at('runs/junit.xml'),
    '--markdown',
    at('runs/summary.md'),
  ];
  const { child, finished } = start(command, at('leak.yaml'), ...options);
  if (command === 'hunt') {
    // The reruns of a finding would take minutes.
    const hasFinding = () => globSync('runs/*/*/finding.md', { cwd: root }).length > 0;
    await vi.waitUntil(hasFinding, { timeout: 200_000, interval: 200 });
    child.kill('SIGINT');
  }
  const { code, stdout, stderr } = await finished;
  expect(code, stdout + stderr).toBe(command === 'hunt' ? 130 : 1);
  expect(stdout + stderr).not.toContain(PASSWORD);
  expect(stdout).toContain('cannot log in with [env DB_PASSWORD] or [secret key]');

  const files = globSync('runs/**/*.*', { cwd: root });
  expect([stdout, stderr, ...files.map(read)].filter((text) => text.includes(SECRET))).toEqual([]);
  const complete = files.filter((path) => read(path).includes(PASSWORD));
  expect(complete.filter((path) => !/(scenario\.yaml|study\.json)$/.test(path))).toEqual([]);
  expect(complete).toEqual(expect.arrayContaining(files.filter((path) => path.endsWith('scenario.yaml'))));
  const reports = files.filter((path) => /(report\.html|finding\.md)$/.test(path));
  expect(reports.some((path) => path.endsWith('finding.md'))).toBe(command === 'hunt');
  for (const path of reports) {
    expect(read(path).includes('leaves out the values of'), path).toBe(true);
    expect(read(path).includes('MODE=x7'), path).toBe(false);
  }
});
