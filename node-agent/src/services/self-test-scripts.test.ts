import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { nodePrograms } from '@skep/linux/programs';
import { afterAll, beforeEach, expect, it, vi } from 'vitest';
import { type ScriptCommand, ScriptService } from './self-test-scripts.ts';

const host = createNodeHost();
const patient = { timeout: 20_000 };
const emit = vi.fn();
let dataDirectory: string;
let service: ScriptService;

beforeEach(() => {
  dataDirectory = mkdtempSync(join(tmpdir(), 'skep-scripts-'));
  service = createService();
  return async () => {
    vi.unstubAllEnvs();
    await service.close();
    rmSync(dataDirectory, { recursive: true });
  };
});
afterAll(() => host.close());

function createService(): ScriptService {
  const config = {
    cluster: 'bees',
    slot: 'peer-2',
    role: 'peer',
    generation: 1,
    healthPort: 1,
    dataDirectory,
  } as const;
  return new ScriptService({ host, config, programs: nodePrograms, reportNow: () => undefined, emit });
}

function commandFor(file: string, source: string, limitMs = 20_000): ScriptCommand {
  const address = { host: '10.0.0.2', port: 6881 };
  return { kind: 'run-script', id: 'a', address, script: { file, source, limitMs } };
}

async function run(...commands: ScriptCommand[]) {
  await service.apply(commands);
  return vi.waitUntil(() => service.report().scripts?.[0]?.checks[0], patient);
}

async function expectCleanRun(file: string, source: string, output: string): Promise<void> {
  expect(await run(commandFor(file, source))).toMatchObject({ outcome: 'passed', output });
  expect(readdirSync(join(dataDirectory, 'scripts'))).toEqual(['a.started']);
}

it.each([
  ['a.sh', 'echo $SKEP_SLOT', 'peer-2\n'],
  ['../a.ts', 'const host: string = await process.env.SKEP_ADDRESS!; console.log(host)', '10.0.0.2\n'],
])('runs %s and removes its folder', expectCleanRun);

it('runs a.py and removes its folder', { tags: ['needs-python'] }, async () => {
  await expectCleanRun('a.py', 'import os; print(os.environ["SKEP_ROLE"])', 'peer\n');
});

it.each([
  ['exit 3', 20_000, 'Exited with status 3.'],
  ['kill -KILL $$', 20_000, 'Killed by SIGKILL.'],
  ['trap "exit 0" TERM; sleep 99 & wait', 100, 'Killed at the time limit of 0.1 s.'],
])('fails `%s`', async (source, limitMs, detail) => {
  expect(await run(commandFor('a.sh', source, limitMs))).toMatchObject({ outcome: 'failed', detail });
});

it('is inconclusive without the interpreter', async () => {
  vi.stubEnv('PATH', dataDirectory);
  expect(await run(commandFor('a.py', 'pass'))).toMatchObject({
    outcome: 'inconclusive',
    detail: expect.stringContaining('python3 is not installed'),
  });
});

it('runs a script once, although the command repeats and the agent restarts', async () => {
  const command = commandFor('a.sh', 'echo ran >> "$SKEP_DATA/log"');
  await service.apply([command]);
  expect(await run(command)).toMatchObject({ outcome: 'passed' });
  service = createService();
  expect(await run(command)).toMatchObject({ outcome: 'inconclusive' });
  expect(readFileSync(join(dataDirectory, 'log'), 'utf8')).toBe('ran\n');
});

it('runs scripts side by side, and kills one whose command is withdrawn', async () => {
  const pidFile = join(dataDirectory, 'pid');
  const slow = { ...commandFor('a.sh', 'echo $$ > pid; mv pid "$SKEP_DATA"; sleep 99', 99_000), id: 'b' };
  expect(await run(slow, commandFor('a.sh', 'true'))).toMatchObject({ outcome: 'passed' });
  await vi.waitUntil(() => existsSync(pidFile), patient);
  await service.apply([]);
  expect(() => process.kill(Number(readFileSync(pidFile, 'utf8')), 0)).toThrow('ESRCH');
  expect(service.report()).toEqual({});
});

it('warns once about observations on a node without a program', async () => {
  emit.mockClear();
  const check = await run(commandFor('a.sh', `yes '{"observe":{"getMs":1}}' | head -3`));
  expect(check.outcome).toBe('passed');
  expect(emit.mock.calls).toMatchObject([[{ kind: 'node-warning' }]]);
});

it('has no result for a script whose last line is an invalid observation', async () => {
  const check = await run(commandFor('a.sh', `printf '{"observe":{"getMs":}}'`));
  expect(check).toMatchObject({ outcome: 'inconclusive', detail: expect.stringContaining('not valid JSON') });
});
