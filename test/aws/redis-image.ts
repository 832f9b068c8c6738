/** Tests cannot pull the official images of Redis and etcd, so they put Debian's programs from this computer into their base image. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BASE_IMAGE } from '../containers/image.ts';

/** Both return the name of the image. The base image must exist. */
export const redisImage = () => imageWith('skep-test-redis:7', ['redis-server', 'redis-cli']);
export const etcdImage = () => imageWith('skep-test-etcd:3', ['etcd', 'etcdctl']);

function imageWith(name: string, commands: readonly string[]): string {
  const programs = commands.map((command) => `/usr/bin/${command}`);
  const folder = mkdtempSync(join(tmpdir(), 'skep-redis-'));
  try {
    const libraries = new Set(execFileSync('ldd', programs, { encoding: 'utf8' }).match(/(?<==> )\S+/g));
    execFileSync('cp', ['--dereference', ...programs, ...libraries, folder]);
    // The loader prefers the base image's own libraries to those in /usr/lib.
    writeFileSync(
      join(folder, 'Dockerfile'),
      `FROM ${BASE_IMAGE}\nCOPY ${commands.join(' ')} /usr/bin/\nCOPY lib* /usr/lib/\n`,
    );
    execFileSync('docker', ['build', '--quiet', '--tag', name, folder]);
    return name;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
