/** Reads the counters that show whether EC2 slows this instance down. None of them needs any rights. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { InstanceCounters } from '@skep/contract';

const READ_EVERY_MS = 2_000;
/** Linux counts CPU time in hundredths of a second. */
const TICK_MS = 10;

/** Returns a function that gives the latest counters. `device` is the instance's network device. */
export async function watchInstance(device: string): Promise<() => InstanceCounters> {
  // The agent cannot reach the metadata service, but the firmware names the instance type too.
  const type = await readFile('/sys/class/dmi/id/product_name', 'utf8').catch(() => 'unknown');
  const read = async () => {
    const driver = await promisify(execFile)('ethtool', ['--statistics', device]).catch(() => undefined);
    return parseCounters(type, await readFile('/proc/stat', 'utf8'), driver?.stdout ?? '');
  };
  let latest = await read();
  const update = async () => {
    latest = await read().catch(() => latest);
    setTimeout(update, READ_EVERY_MS).unref();
  };
  setTimeout(update, READ_EVERY_MS).unref();
  return () => latest;
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/monitoring-network-performance-ena.html */
export function parseCounters(type: string, procStat: string, ethtool: string): InstanceCounters {
  // The eighth number is the steal time. The later ones repeat parts of the first two.
  const times = procStat
    .split(/\s+/, 9)
    .slice(1)
    .map((ticks) => Number(ticks) * TICK_MS);
  const exceeded = [...ethtool.matchAll(/^\s*(\w{1,20})_allowance_exceeded: (\d+)$/gm)].slice(0, 8);
  return {
    type: type.trim().slice(0, 60),
    cpuMs: times.reduce((sum, timeMs) => sum + timeMs),
    stealMs: times[7]!,
    exceeded: Object.fromEntries(exceeded.map(([, name, packets]) => [name, Number(packets)])),
  };
}
