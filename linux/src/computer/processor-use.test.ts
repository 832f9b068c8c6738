import { expect, it } from 'vitest';
import { processorUse } from './processor-use.ts';

const cores = [100, 200, 400, 800].map((user) => ({
  model: '',
  speed: 0,
  times: { user, nice: 0, sys: 0, irq: 0, idle: 1_000 - user },
}));
const useWith = (files: Record<string, string>) => processorUse((path) => files[path] ?? '', cores, 1_000);

it('counts only the cores that the process may use', () => {
  expect(useWith({})).toEqual([{ cores: 4, usedMs: 1_500, allowedMs: 4_000, throttledMs: 0 }]);
  const status = 'Cpus_allowed:\td\nCpus_allowed_list:\t0,2-3\n';
  expect(useWith({ '/proc/self/status': status })).toEqual([
    { cores: 3, usedMs: 1_300, allowedMs: 3_000, throttledMs: 0 },
  ]);
});

it.each<Record<string, string>>([
  {
    '/proc/self/cgroup': '0::/job/step\n',
    '/sys/fs/cgroup/job/cpu.max': '50000 100000\n',
    '/sys/fs/cgroup/job/cpu.stat': 'usage_usec 450000\nthrottled_usec 70000\nuser_usec 1\n',
    '/sys/fs/cgroup/job/step/cpu.max': 'max 100000\n',
  },
  {
    '/proc/self/cgroup': '3:cpuset:/other\n2:cpu,cpuacct:/job\n0::/\n',
    '/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us': '-1\n',
    '/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us': '100000\n',
    '/sys/fs/cgroup/cpu,cpuacct/job/cpu.cfs_quota_us': '50000\n',
    '/sys/fs/cgroup/cpu,cpuacct/job/cpu.cfs_period_us': '100000\n',
    '/sys/fs/cgroup/cpu,cpuacct/job/cpuacct.usage': '450000000\n',
    '/sys/fs/cgroup/cpu,cpuacct/job/cpu.stat': 'throttled_time 70000000\n',
  },
])('finds the quota of a cgroup in %j', (files) => {
  expect(useWith(files).slice(1)).toEqual([{ cores: 0.5, usedMs: 450, allowedMs: 500, throttledMs: 70 }]);
});
