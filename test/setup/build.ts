/** Starts `skep` once before all tests. This builds the programs, so that no test has to wait for the build. */
import { execFileSync } from 'node:child_process';
import { shim } from 'skep/testing';

export default function setUp(): void {
  execFileSync(process.execPath, [shim, '--version'], { stdio: ['ignore', 'ignore', 'inherit'] });
}
