/** Reads how much of its processor time this process's surroundings have used. */
import { type CpuInfo, cpus } from 'node:os';
import { join } from 'node:path';
import { cgroupFolders, type ReadFile, readOrEmpty } from './cgroups.ts';

/** Two counters that only grow. Their increases give the share of a limit that was used. */
export interface ProcessorUse {
  readonly usedMs: number;
  readonly allowedMs: number;
}

/**
 * Returns the use of each limit, always in the same order. The first limit is the set of cores on which this process
 * may run, as under `taskset` or Slurm. The others are the quotas of its cgroups, as in a container with `--cpus`.
 */
export function processorUse(read = readOrEmpty, cores = cpus(), nowMs = performance.now()): ProcessorUse[] {
  const accounts = cgroupFolders('cpuacct', read);
  const quotas = cgroupFolders('cpu', read).flatMap((folder, depth) => {
    const quota = coresOfQuota(folder, read);
    return quota > 0 ? { usedMs: usedMsOf(accounts[depth] ?? folder, read), allowedMs: quota * nowMs } : [];
  });
  return [coreUse(cores, allowedCores(read)), ...quotas];
}

function coreUse(cores: readonly CpuInfo[], allowed: (core: number) => boolean): ProcessorUse {
  const times = cores.filter((_, number) => allowed(number)).map((core) => core.times);
  const allowedMs = times.flatMap(Object.values).reduce((sum, ms) => sum + ms, 0);
  const idleMs = times.reduce((sum, { idle }) => sum + idle, 0);
  return { usedMs: allowedMs - idleMs, allowedMs };
}

/** The kernel lists the cores as in `0-3,8`. Other systems allow all. */
function allowedCores(read: ReadFile): (core: number) => boolean {
  const [, list] = /^Cpus_allowed_list:\s*(\S+)/m.exec(read('/proc/self/status')) ?? [];
  const ranges = list?.split(',').map((range) => range.split('-').map(Number));
  return (core) => ranges?.some(([first, last = first]) => first! <= core && core <= last!) ?? true;
}

/** The result is negative or NaN if the cgroup has no quota. */
function coresOfQuota(folder: string, read: ReadFile): number {
  const version1 = () =>
    `${read(join(folder, 'cpu.cfs_quota_us'))} ${read(join(folder, 'cpu.cfs_period_us'))}`;
  const [quota, period] = (read(join(folder, 'cpu.max')) || version1()).split(/\s+/);
  return Number(quota) / Number(period);
}

function usedMsOf(folder: string, read: ReadFile): number {
  const [, microseconds] = /^usage_usec (\d+)/m.exec(read(join(folder, 'cpu.stat'))) ?? [];
  return microseconds ? Number(microseconds) / 1e3 : Number(read(join(folder, 'cpuacct.usage'))) / 1e6;
}

/** The use of the cores on which this process may run. `computer` is the same in all containers that share the kernel. */
export function computerUse(): ProcessorUse & { readonly computer: string; readonly cores: number } {
  const [all, allowed] = [cpus(), allowedCores(readOrEmpty)];
  const computer = readOrEmpty('/proc/sys/kernel/random/boot_id').slice(0, 8);
  return { ...coreUse(all, allowed), computer, cores: all.filter((_, number) => allowed(number)).length };
}
