/** Reads how much of its processor time this process's surroundings have used. */
import { type CpuInfo, cpus } from 'node:os';
import { join } from 'node:path';
import { cgroupFolders, type ReadFile, readOrEmpty } from './cgroups.ts';

/** Two counters that only grow. Their increases give the share of a limit that was used. */
export interface ProcessorUse {
  readonly usedMs: number;
  readonly allowedMs: number;
}

interface ProcessorLimit extends ProcessorUse {
  readonly cores: number;
  /** The time for which a quota has held threads back, added up over all cores. */
  readonly throttledMs: number;
}

/**
 * Returns the use of each limit, always in the same order. The first limit is the set of cores on which this process
 * may run, as under `taskset` or Slurm. The others are the quotas of its cgroups, as in a container with `--cpus`.
 */
export function processorUse(
  read = readOrEmpty,
  cores = cpus(),
  nowMs = performance.now(),
): ProcessorLimit[] {
  const accounts = cgroupFolders('cpuacct', read);
  const quotas = cgroupFolders('cpu', read).flatMap((folder, depth) => {
    const quota = coresOfQuota(folder, read);
    if (!(quota > 0)) return [];
    const usedMs = usedMsOf(accounts[depth] ?? folder, read);
    return { cores: quota, usedMs, allowedMs: quota * nowMs, throttledMs: throttledMsOf(folder, read) };
  });
  return [coreUse(cores, allowedCores(read)), ...quotas];
}

function coreUse(cores: readonly CpuInfo[], allowed: (core: number) => boolean): ProcessorLimit {
  const times = cores.filter((_, number) => allowed(number)).map((core) => core.times);
  const allowedMs = times.flatMap(Object.values).reduce((sum, ms) => sum + ms, 0);
  const idleMs = times.reduce((sum, { idle }) => sum + idle, 0);
  return { cores: times.length, usedMs: allowedMs - idleMs, allowedMs, throttledMs: 0 };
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

function throttledMsOf(folder: string, read: ReadFile): number {
  const [, unit, amount = 0] = /^throttled_(usec|time) (\d+)/m.exec(read(join(folder, 'cpu.stat'))) ?? [];
  return Number(amount) / (unit === 'usec' ? 1e3 : 1e6);
}

export interface ComputerUse {
  /** The same in all containers that share the kernel. */
  readonly computer: string;
  /** See `processorUse`. */
  readonly limits: readonly ProcessorLimit[];
}

/** Hundreds of agents can share this process. Each compares readings that are seconds apart, so they can share one. */
const REUSE_MS = 200;
let latest: { readonly withQuotas: boolean; readonly atMs: number; readonly use: ComputerUse } | undefined;

/** Set `withQuotas` only if all of Skep shares this process's cgroups. The quota of a single node is part of its experiment. */
export function computerUse(withQuotas: boolean): ComputerUse {
  const nowMs = performance.now();
  if (latest?.withQuotas === withQuotas && nowMs - latest.atMs < REUSE_MS) return latest.use;
  const computer = readOrEmpty('/proc/sys/kernel/random/boot_id').slice(0, 8);
  const limits = withQuotas ? processorUse() : [coreUse(cpus(), allowedCores(readOrEmpty))];
  latest = { withQuotas, atMs: nowMs, use: { computer, limits } };
  return latest.use;
}
