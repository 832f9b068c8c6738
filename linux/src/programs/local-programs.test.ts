import { execFileSync, execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { guardedPrograms, nodePrograms } from './local-programs.ts';
import { MAX_OUTPUT_BYTES, ProgramNotFound } from './programs.ts';
import { execScript, exportsOf } from './shell.ts';

const directory = mkdtempSync(join(tmpdir(), 'skep-programs-'));
afterAll(() => rmSync(directory, { recursive: true }));

const patient = { timeout: 20_000 };
const shell = (source: string) => ({ command: 'sh', args: ['-c', source], directory });
const leaveGroup = process.platform === 'linux' ? 'setsid' : '';
/** Leaves its parent, its group and its environment, and prints its pid. */
const daemon = `(env -i ${leaveGroup} sleep 99 >/dev/null & echo $!)`;
/** Prints its own pid, and those of a child and of a daemon. */
const tree = shell(`sleep 99 & echo $$ $! $( ${daemon} ); wait`);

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

it('lets a variable extend its inherited value, also in the script for an image or for `skep exec`', async () => {
  const spec = { ...shell('echo "$PATH,$LIBS"'), env: { PATH: "/it's:$PATH", LIBS: '$LIBS_2:$LIBS' } };
  const expected = `/it's:${process.env.PATH},$LIBS_2:\n`;
  const program = await nodePrograms.start(spec);
  await program.exited;
  expect(program.output()).toBe(expected);
  expect(String(execSync([...exportsOf(spec.env), spec.args[1]].join('\n')))).toBe(expected);
  await expect(nodePrograms.start({ ...spec, env: { PATH: '/opt' } })).rejects.toThrow("'/opt:$PATH'");
});

it('kills a daemon that `skep exec` has left behind', { tags: ['needs-linux'] }, async () => {
  const guard = await nodePrograms.newMark();
  const script = execScript(tree, {}, guard.mark);
  const pid = execFileSync('sh', ['-c', script, 'exec', 'sh', '-c', `${daemon} 2>/dev/null`]);
  const left = identifyProcess(Number(pid))!;
  expect(isAlive(left)).toBe(true);
  await guard.killAll();
  expect(isAlive(left)).toBe(false);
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

it('freezes the process group before it searches /proc', { tags: ['needs-linux'] }, async () => {
  // The guard's search ends with awk. This one prints the state of the program at that moment.
  const awk =
    '#!/bin/sh\ncat >/dev/null; read -r pid <"$0.pid"; cut -d " " -f 3 "/proc/$pid/stat" >>"$0.states"';
  const folder = mkdtempSync(join(directory, 'bin-'));
  writeFileSync(join(folder, 'awk'), awk, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const program = await nodePrograms.start(shell('exec sleep 99'));
  writeFileSync(join(folder, 'awk.pid'), `${program.group}\n`);
  await program.pause();
  process.kill(program.group, 'SIGKILL');
  await program.exited;
  expect(readFileSync(join(folder, 'awk.states'), 'utf8')).toMatch(/^T$/m);
});

it('stops a shell before its child, so that it cannot start its next command', async () => {
  const pair = `(sh -c 'echo; exec sleep 99'; echo next command) 2>/dev/null`;
  const program = await nodePrograms.start(shell(`for _ in $(seq 100); do ${pair} & done; wait`));
  await expect.poll(program.output, patient).toHaveLength(100);
  await program.stop(20_000);
  expect(program.output().trim()).toBe('');
});

it('gives the program behind a shell time to end after SIGTERM', { tags: ['slow'] }, async () => {
  const saving = `trap "sleep 0.3; echo saved; exit" TERM; echo started; while :; do sleep 0.1; done`;
  const program = await nodePrograms.start(shell(`cd . && sh -c '${saving}' 2>/dev/null; echo after`));
  await vi.waitUntil(program.output, patient);
  await program.stop(20_000);
  expect(program.output()).toBe('started\nsaved\n');
});

it('kills a program that ignores SIGTERM', async () => {
  const program = await nodePrograms.start(shell('trap "" TERM; echo started; sleep 99'));
  await vi.waitUntil(program.output, patient);
  expect(await program.stop(100)).toEqual({ code: null, signal: 'SIGKILL' });
});

it('lets a daemon live on only if its command exits with 0', async () => {
  const start = (code: number) =>
    nodePrograms.start({ ...shell(`${daemon}; exit ${code}`), mayDetach: true });
  const [good, bad] = [await start(0), await start(1)];
  expect(await bad.exited).toEqual({ code: 1, signal: null });
  const runs = (pid: string) => [identifyProcess(Number(pid))].some((each) => each && isAlive(each));
  const pid = await vi.waitUntil(good.output, patient);
  expect([runs(pid), runs(bad.output())]).toEqual([true, false]);
  process.kill(Number(pid));
  expect(await good.exited).toEqual({ code: 0, signal: null });
});

it('kills the whole process tree when the agent gets SIGKILL', async () => {
  const source = `
    const { nodePrograms } = await import('${new URL('local-programs.ts', import.meta.url)}');
    const program = await nodePrograms.start(${JSON.stringify(tree)});
    while (program.output() === '') await new Promise((done) => setTimeout(done, 10));
    console.log(program.output());`;
  const agent = spawn(process.execPath, ['--input-type=module', '--eval', source]);
  onTestFinished(() => void agent.kill('SIGKILL'));
  const living = livingProcesses(String(await once(agent.stdout, 'data')));
  agent.kill('SIGKILL');
  await expect.poll(living, patient).toEqual([]);
});

it('kills several programs together, also their daemons, and no other', {
  tags: ['needs-linux'],
}, async () => {
  const spec = { command: 'sh', args: ['-c', '(setsid sleep 600 & echo $!); sleep 600'], directory };
  const [spared, ...others] = await Promise.all([1, 2, 3, 4].map(() => nodePrograms.start(spec)));
  const all = [spared!, ...others];
  await expect.poll(() => all.every((program) => program.output().endsWith('\n'))).toBe(true);
  const daemons = all.map((program) => identifyProcess(Number(program.output()))!);
  await nodePrograms.killTogether(others);
  const alive = daemons.map(isAlive);
  await spared!.stop();
  expect(alive).toEqual([true, false, false, false]);
});

it('lets other work run during a flood of output, and loses none of it', async () => {
  let turns = 0;
  const timer = setInterval(() => turns++, 1);
  onTestFinished(() => clearInterval(timer));
  const bytesByTurn = new Map<number, number>();
  const onOutput = (chunk: Uint8Array) => {
    bytesByTurn.set(turns, (bytesByTurn.get(turns) ?? 0) + chunk.length);
    // Blocks the thread, as the handling of many short lines does.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, chunk.length / 1_000);
  };
  const program = await nodePrograms.start({ ...shell('head -c 200000 /dev/zero; sleep 99'), onOutput });
  await expect.poll(() => bytesByTurn.values().reduce((sum, each) => sum + each, 0)).toBe(200_000);
  await program.stop();
  expect(Math.max(...bytesByTurn.values())).toBeLessThan(20_000);
});

it('lets other work run between the starts of several processes', async () => {
  let isBlocked = false;
  const programs = guardedPrograms({
    isProxy: false,
    run(script, mark, stdio) {
      expect(isBlocked).toBe(false);
      isBlocked = true;
      setImmediate(() => {
        isBlocked = false;
      });
      return spawn('sh', [join(import.meta.dirname, script), String(mark), 'true'], {
        stdio,
        detached: true,
      });
    },
  });
  await Promise.all([1, 2, 3].map(async () => (await programs.start(shell(''))).exited));
});

describe.runIf(process.platform === 'linux')('a stop', () => {
  const server = `sh -c 'trap "echo server; exit" TERM; echo up; while :; do sleep 0.05; done 2>/dev/null'`;
  const drain = 'trap "sleep 0.4; echo drained; exit" TERM';
  writeFileSync(join(directory, 'entry.sh'), `${drain}; ${server} & wait`);

  async function linesOfStop(source: string, graceMs: number): Promise<string[]> {
    const program = await nodePrograms.start({ ...shell(source), mayDetach: true });
    await expect.poll(() => program.output(), patient).toContain('up');
    await program.stop(graceMs);
    return program.output().trim().split('\n').slice(1);
  }

  it.each([
    ['its child', 'exec sh entry.sh'],
    ['its child, also behind a plain shell', 'sh entry.sh; true'],
    ['a daemon', `${drain}; sleep 0.05; (setsid ${server} &); sleep 99 & wait`],
  ])('reaches an entry script before %s', async (_, source) => {
    expect(await linesOfStop(source, 60_000)).toEqual(['drained', 'server']);
  });

  it('reaches the server behind a plain shell, and behind a script that does not pass the signal on', async () => {
    expect(await linesOfStop(`${server}; true`, 600_000)).toEqual(['server']);
    expect(await linesOfStop(`trap "echo script" TERM; ${server}; true`, 6_000)).toEqual([
      'server',
      'script',
    ]);
  });
});
