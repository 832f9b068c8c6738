/** Helpers shared by the benchmarks. */

import { spawnSync } from 'node:child_process';
import { createHash, randomFillSync } from 'node:crypto';
import { closeSync, openSync, readdirSync, readFileSync, readSync, writeSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const CHUNK_BYTES = 2 ** 20;
const TICKS_PER_SECOND = 100;

export const skepProgram = fileURLToPath(new URL('../../cli/bin/skep.js', import.meta.url));

/** Writes a file of random bytes. Returns the file's SHA-256 in hex. */
export function writeRandomFile(path: string, lengthBytes: number): string {
  const digest = createHash('sha256');
  const buffer = new Uint8Array(CHUNK_BYTES);
  const fd = openSync(path, 'w');
  for (let at = 0; at < lengthBytes; at += CHUNK_BYTES) {
    const bytes = randomFillSync(buffer).subarray(0, lengthBytes - at);
    writeSync(fd, bytes);
    digest.update(bytes);
  }
  closeSync(fd);
  return digest.digest('hex');
}

export function sha256Of(path: string): string {
  const digest = createHash('sha256');
  const buffer = new Uint8Array(CHUNK_BYTES);
  const fd = openSync(path, 'r');
  for (let got = readSync(fd, buffer); got > 0; got = readSync(fd, buffer))
    digest.update(buffer.subarray(0, got));
  closeSync(fd);
  return digest.digest('hex');
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

/** Runs a program to its end, and returns its wall time and processor time in seconds. Throws if it fails. */
export function timed(program: string, args: readonly string[], env = process.env) {
  const [startMs, startCpu] = [performance.now(), cpuSecondsOf('self', 'children')];
  const { status, stderr, error } = spawnSync(program, args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} failed: ${error?.message ?? stderr}`);
  const seconds = (performance.now() - startMs) / 1_000;
  return { seconds, cpuSeconds: cpuSecondsOf('self', 'children') - startCpu };
}

/** User and system time, in steps of 10 ms. `children` counts only those that have exited. See proc_pid_stat(5). */
export function cpuSecondsOf(pid: number | 'self', whose: 'own' | 'children'): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)!.split(' ');
  const at = whose === 'own' ? 11 : 13;
  return (Number(fields[at]) + Number(fields[at + 1])) / TICKS_PER_SECOND;
}

/** The exact processor time of a process's living threads. */
export function threadSecondsOf(pid: number): number {
  let nanoseconds = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`))
    nanoseconds += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
  return nanoseconds / 1e9;
}

/** Returns 0 for a process that has exited, but is not yet reaped. */
export function peakMegabytesOf(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return (Number(/^VmHWM:\s*(\d+)/m.exec(status)?.[1] ?? 0) * 1_024) / 1e6;
}

/** Prints rows as a table, or as JSON. */
export function printRows(rows: readonly Record<string, string | number>[], isJson: boolean): void {
  const short = (_: string, value: unknown) =>
    typeof value === 'number' ? Number(value.toPrecision(3)) : value;
  if (isJson) console.log(JSON.stringify(rows));
  else console.table(JSON.parse(JSON.stringify(rows, short)));
}
