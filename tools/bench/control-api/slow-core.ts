/** Imitates a slow computer. The server shares one core with busy loops, and this process keeps the other cores. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';

const LAST_CORE = availableParallelism() - 1;
const loops: ChildProcess[] = [];

const pin = (pid: number, cores: string) =>
  execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', cores, String(pid)]);

/** Leaves the process `pid` about `1 / factor` of a core. A factor of 1 stops the loops. */
export function slowDown(pid: number, factor: number): void {
  if (factor === 1 && loops.length === 0) return;
  if (LAST_CORE === 0) throw new Error('A slow server needs two cores, because the agents need one.');
  pin(process.pid, `1-${LAST_CORE}`);
  pin(pid, '0');
  for (const loop of loops.splice(factor - 1)) loop.kill();
  const command = ['--pdeathsig', 'KILL', 'taskset', '--cpu-list', '0', 'sh', '-c', 'while :; do :; done'];
  while (loops.length < factor - 1) loops.push(spawn('setpriv', command, { stdio: 'ignore' }));
}
