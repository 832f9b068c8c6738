/**
 * Measures the processor time of a test file with cgroups of version 2. A worker gets its own cgroup, which also counts
 * the daemons that its tests start. The operating system's figures for child processes would miss these.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';

const SAMPLE_MS = 1_000;

/** Creates the parent of the workers' cgroups, and returns its folder. */
export function createTestsCgroup(): string {
  const args = ['--types', 'cgroup2', '--first-only', '--noheadings', '--output', 'TARGET'];
  const folder = join(execFileSync('findmnt', args, { encoding: 'utf8' }).trim(), 'skep-tests');
  mkdirSync(folder, { recursive: true });
  return folder;
}

export function removeIdleCgroups(testsCgroup: string): void {
  for (const name of readdirSync(testsCgroup).filter((each) => /^\d+$/.test(each))) {
    const folder = join(testsCgroup, name);
    if (readFileSync(join(folder, 'cgroup.events'), 'utf8').includes('populated 0')) rmdirSync(folder);
  }
}

function secondsOf(cgroup: string): number {
  const [, microseconds] = /^usage_usec (\d+)/m.exec(readFileSync(join(cgroup, 'cpu.stat'), 'utf8'))!;
  return Number(microseconds) / 1e6;
}

function secondsOfComputer(): number {
  return cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0) / 1e3;
}

/**
 * Starts to measure, and returns a function that ends the measurement and returns the seconds.
 *
 * Docker and Kubernetes start their containers outside the workers' cgroups, and do not say which test has asked for one.
 * So a file is also charged a part of all work outside these cgroups. `shareOfContainers` returns that part.
 */
export function measureProcessorTime(testsCgroup: string, shareOfContainers: () => number): () => number {
  const own = join(testsCgroup, String(process.pid));
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'cgroup.procs'), String(process.pid));
  const ownAtStart = secondsOf(own);

  const secondsOutside = () => secondsOfComputer() - secondsOf(testsCgroup);
  let outsideBefore = secondsOutside();
  let inContainers = 0;
  function sample(): void {
    const outside = secondsOutside();
    inContainers += (outside - outsideBefore) * shareOfContainers();
    outsideBefore = outside;
  }
  const timer = setInterval(sample, SAMPLE_MS).unref();
  return () => {
    clearInterval(timer);
    sample();
    return secondsOf(own) - ownAtStart + Math.max(0, inContainers);
  };
}
