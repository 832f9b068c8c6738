/** Tests cannot pull Redis's official image, so they put Debian's Redis from this computer into their base image. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BASE_IMAGE } from '../containers/image.ts';

const programs = ['/usr/bin/redis-server', '/usr/bin/redis-cli'];

/** Returns the name of the image. The base image must exist. */
export function redisImage(): string {
  const folder = mkdtempSync(join(tmpdir(), 'skep-redis-'));
  try {
    const libraries = new Set(execFileSync('ldd', programs, { encoding: 'utf8' }).match(/(?<==> )\S+/g));
    execFileSync('cp', ['--dereference', ...programs, ...libraries, folder]);
    // The loader prefers the base image's own libraries to those in /usr/lib.
    writeFileSync(
      join(folder, 'Dockerfile'),
      `FROM ${BASE_IMAGE}\nCOPY redis-* /usr/bin/\nCOPY lib* /usr/lib/\n`,
    );
    execFileSync('docker', ['build', '--quiet', '--tag', 'skep-test-redis:7', folder]);
    return 'skep-test-redis:7';
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
