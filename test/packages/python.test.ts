/** Runs the checks of the Python bindings. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';

const project = join(import.meta.dirname, '../../bindings/python');
const TIMEOUT = 900_000;

/** Rejects with the program's output if it fails. */
async function run(program: string, ...args: string[]): Promise<void> {
  // After SIGINT, pytest still stops its clusters.
  const options = { cwd: project, timeout: TIMEOUT - 60_000, killSignal: 'SIGINT' } as const;
  await promisify(execFile)(join(project, program), args, options).catch((error) => {
    throw new Error(`${error.message}\n${error.stdout}`);
  });
}

const pytest = (...args: string[]) =>
  run('.venv/bin/pytest', '--tb=short', '-p', 'no:cacheprovider', ...args);

it('the Python bindings start a cluster and replace its leader, with no other package', {
  timeout: TIMEOUT,
}, async () => {
  const PATH = `${join(project, '../../node_modules/.bin')}:${process.env.PATH}`;
  const options = { cwd: project, env: { ...process.env, PATH, PYTHONPATH: 'src' } };
  // -S hides the installed packages.
  const { stdout } = await promisify(execFile)('python3', ['-S', 'examples/kill_the_leader.py'], options);
  expect(stdout).toMatch(/elected.*redeployment-complete.*has been replaced/s);
});

// The two halves of pytest overlap, because clusters spend much of their time waiting for timers.
describe.concurrent('the Python bindings', { timeout: TIMEOUT }, () => {
  beforeAll(() => run('scripts/install-tools'), TIMEOUT);

  // scripts.test.ts runs mypy too, but in the gate it lacks the types of pandas, polars and pytest.
  it('pass mypy with the types of their dependencies', async () => {
    const options = { cwd: join(project, '../..') };
    const args = ['--disallow-any-unimported', '--cache-dir', join(project, '.mypy_cache'), project];
    await promisify(execFile)(join(project, '.venv/bin/mypy'), args, options).catch((error) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    });
  });
  it('pass their tests', () => pytest('--ignore', 'tests/test_examples.py'));
  it('run the example scripts and the notebook', () => pytest('tests/test_examples.py'));
});
