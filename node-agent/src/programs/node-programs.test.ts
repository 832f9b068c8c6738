import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { identifyProcess, isAlive } from '@skep/p2p-core/process-identity';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { nodePrograms } from './node-programs.ts';
import { MAX_OUTPUT_BYTES, ProgramNotFound } from './programs.ts';

const directory = mkdtempSync(join(tmpdir(), 'skep-programs-'));
afterAll(() => rmSync(directory, { recursive: true }));

const patient = { timeout: 20_000 };
const shell = (source: string) => ({ command: 'sh', args: ['-c', source], directory });
const leaveGroup = process.platform === 'linux' ? 'setsid' : '';
/** Prints its own pid, and those of a child without an environment and of a child in another group. */
const tree = shell(`env -i sleep 99 & one=$!; ${leaveGroup} sleep 99 & echo $$ $one $!; wait`);

function livingProcesses(pids: string) {
  const processes = pids.split(' ').map((pid) => identifyProcess(Number(pid))!);
  expect(processes.filter(isAlive)).toHaveLength(3);
  return () => processes.filter(isAlive);
}

it('passes only the given environment, and reports the exit code', async () => {
  vi.stubEnv('AGENT_SECRET', 'secret');
  const spec = shell('echo "$GIVEN,$AGENT_SECRET" >&2; exit 3');
  const program = await nodePrograms.start({ ...spec, env: { GIVEN: 'given' } });
  expect(await program.exited).toEqual({ code: 3, signal: null });
  expect(program.output()).toBe('given,\n');
});

it('keeps the end of long output', async () => {
  const program = await nodePrograms.start(shell('seq 100000'));
  await program.exited;
  expect(program.output()).toHaveLength(MAX_OUTPUT_BYTES);
  expect(program.output()).toMatch(/100000\n$/);
});

it('rejects a command that is not installed', async () => {
  await expect(nodePrograms.start({ ...tree, command: 'skep-absent' })).rejects.toThrow(ProgramNotFound);
});

it('stops the whole process tree', async () => {
  const program = await nodePrograms.start(tree);
  const living = livingProcesses(await vi.waitUntil(program.output, patient));
  expect(await program.stop(20_000)).toEqual({ code: null, signal: 'SIGTERM' });
  await expect.poll(living, patient).toEqual([]);
});

it('kills the whole process tree when the agent gets SIGKILL', async () => {
  const source = `
    const { nodePrograms } = await import('${new URL('node-programs.ts', import.meta.url)}');
    const program = await nodePrograms.start(${JSON.stringify(tree)});
    while (program.output() === '') await new Promise((done) => setTimeout(done, 10));
    console.log(program.output());`;
  const agent = spawn(process.execPath, ['--input-type=module', '--eval', source]);
  onTestFinished(() => void agent.kill('SIGKILL'));
  const living = livingProcesses(String(await once(agent.stdout, 'data')));
  agent.kill('SIGKILL');
  await expect.poll(living, patient).toEqual([]);
});
