/**
 * Creates the folders that all tests share, and removes them afterwards:
 * - SKEP_TEST_CDK_OUTPUT gets the output of CDK apps. The CDK removes its own temporary folders only when the process
 *   exits normally, but Vitest kills its workers.
 * - SKEP_TEST_LAYERS has the layers of images that were pushed to any emulated account.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export default function setUp(): () => void {
  const parent = mkdtempSync(join(tmpdir(), 'skep-tests-'));
  for (const name of ['SKEP_TEST_CDK_OUTPUT', 'SKEP_TEST_LAYERS']) {
    process.env[name] = join(parent, name);
    mkdirSync(process.env[name]);
  }
  return () => rmSync(parent, { recursive: true });
}
