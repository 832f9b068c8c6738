import { expect, it } from 'vitest';
import { sizeProblem } from './kernel-limits.ts';

const problemWith = (files: Record<string, string>, shapesInKernel = true) =>
  sizeProblem({ nodes: 100, programs: 100, shapesInKernel }, (path) => files[path] ?? '');

it('accepts a cluster if the limits are unknown or unlimited', () => {
  expect(problemWith({})).toBeUndefined();
  const limits = 'Max processes  unlimited  unlimited';
  expect(problemWith({ '/proc/self/limits': limits, '/sys/fs/cgroup/pids.max': 'max\n' })).toBeUndefined();
});

it.each(Object.entries({ net: 101, user: 101, mnt: 100, pid: 100, uts: 100 }))(
  'counts %s namespaces',
  (kind, needed) => {
    const name = `max_${kind}_namespaces`;
    const path = `/proc/sys/user/${name}`;
    expect(problemWith({ [path]: `${needed}\n` })).toBeUndefined();
    expect(problemWith({ [path]: `${needed - 1}\n` })).toContain(`sudo sysctl user.${name}=`);
    expect(problemWith({ [path]: '0\n' }, false)).toBeUndefined();
  },
);

it.each([
  ['0::/a/b\n', '/sys/fs/cgroup/a/pids.max'],
  ['0::/\n', '/sys/fs/cgroup/pids.max'],
  ['9:cpu:/c\n8:pids:/a\n0::/\n', '/sys/fs/cgroup/pids/a/pids.max'],
])('finds the limit of the cgroup %j', (groups, path) => {
  expect(problemWith({ '/proc/self/cgroup': groups, [path]: '500\n' })).toContain(`${path} is 500`);
});

it('exempts only root from RLIMIT_NPROC', () => {
  const limits = { '/proc/self/limits': 'Max processes  500  9000  processes' };
  expect(problemWith({ ...limits, '/proc/self/status': 'Uid:\t1000\t1000' })).toContain(
    'RLIMIT_NPROC is 500',
  );
  expect(problemWith({ ...limits, '/proc/self/status': 'Uid:\t0\t0' })).toBeUndefined();
});

it('names all limits that are too low', () => {
  const files = { '/proc/sys/kernel/threads-max': '500', '/proc/sys/kernel/pid_max': '500' };
  expect(problemWith(files)).toMatch(/kernel.threads-max is 500.*kernel.pid_max is 500/);
});
