import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { describeContainers } from './node-containers.ts';

const programWith = (volumes: string[], hasDisk = true) =>
  describeContainers({ role: 'program', image: 'app' }, { skepImage: 'skep', hasDisk, facts: { volumes } });
const targetsOf = (volumes: string[]) => programWith(volumes).program!.mounts.map(({ target }) => target);

it('puts nothing of its own into a VOLUME', () => {
  expect(targetsOf(['/data/']).filter((target) => target.startsWith('/data'))).toEqual(['/data']);
  expect(targetsOf(['/data/db'])).toEqual(expect.arrayContaining(['/data/disk', '/data/db']));
});

it('keeps a VOLUME where SKEP_DATA is, and prepares nothing for an image without one', () => {
  expect(programWith(['/a/b']).program!.mounts).toContainEqual({
    folder: 'disk',
    subPath: 'skep-volumes/a_b',
    target: '/a/b',
  });
  expect(programWith(['/a'], false).program!.mounts).toContainEqual({
    folder: 'slot',
    subPath: 'skep-volumes/a',
    target: '/a',
  });
  expect(programWith(['/sys/fs/cgroup']).volumes).toBeUndefined();
});

it('gives the folders the same names as an instance does', { tags: ['needs-python'] }, () => {
  const paths = ['/a/b', '/a_b', 'a/b/', '/', '/dev/shm', '/device', "/x y/é'(~)%", '/up/../side'];
  const service = readFileSync(new URL('skep-images.py', import.meta.url), 'utf8').replace(/^main\(\)$/m, '');
  const script = `${service}\nprint(json.dumps(list(kept_volumes(sys.argv[1:]).items())))`;
  const pairs = JSON.parse(execFileSync('python3', ['-c', script, ...paths], { encoding: 'utf8' }));
  expect(programWith(paths).volumes!.args.slice(2)).toEqual(pairs.flat());
  expect(new Set(Object.values(Object.fromEntries(pairs))).size).toBe(5);
});
