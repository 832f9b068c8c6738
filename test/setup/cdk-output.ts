/**
 * Creates a folder for the output of CDK apps, and removes it after all tests. The CDK removes its own temporary
 * folders only when the process exits normally, but Vitest kills its workers.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export default function setUp(): () => void {
  const folder = mkdtempSync(join(tmpdir(), 'skep-cdk-'));
  process.env.SKEP_TEST_CDK_OUTPUT = folder;
  return () => rmSync(folder, { recursive: true });
}
