/** Installs fake-tunnel.js as `aws` and `session-manager-plugin`. */
import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Creates `directory` with both programs and returns it for use in PATH. */
export function installFakeTunnel(directory: string): string {
  mkdirSync(directory);
  for (const program of ['aws', 'session-manager-plugin']) {
    copyFileSync(join(import.meta.dirname, 'fake-tunnel.js'), join(directory, program));
    chmodSync(join(directory, program), 0o755);
  }
  // The copies have no file extension, so mark them as ES modules.
  writeFileSync(join(directory, 'package.json'), '{"type":"module"}');
  return directory;
}
