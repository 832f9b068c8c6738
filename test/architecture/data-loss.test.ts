/**
 * Only a request deletes a disk, or the end of the rehearsal that has created it. This lists every place that could delete or
 * empty one, so that a new place fails until it passes `approveDataLoss` too.
 * See docs/architecture.md#how-a-disk-outlives-its-machine.
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { allowedImports, TEST_CODE } from './import-rules.ts';

const root = join(import.meta.dirname, '../..');
const patterns = [
  `{${Object.keys(allowedImports)}}/{src,lib,bin,app}/**/*.{ts,tsx,sh,py}`,
  'charts/**/*.yaml',
];
const sources = globSync(patterns, { cwd: root })
  .filter((path) => !path.match(TEST_CODE))
  .map((path) => ({
    path,
    code: readFileSync(join(root, path), 'utf8').replace(/\/\*\*[\s\S]*?\*\/|\s\/\/ .*/g, ''),
  }));
const filesWith = (pattern: RegExp, folder = '') =>
  sources
    .filter(({ path, code }) => path.startsWith(folder) && pattern.test(code))
    .map(({ path }) => path)
    .sort();
const inLaunchers = (...paths: string[]) => paths.map((path) => `control-api/src/launchers/${path}`);

const stores = inLaunchers(
  'aws/ebs-disks.ts',
  'docker/disks.ts',
  'kubernetes/claim-store.ts',
  'process/disks.ts',
);

it.each([
  ['deletes an EBS volume', /DeleteVolumeCommand/, inLaunchers('aws/ebs-disks.ts')],
  [
    'grants the right to do that',
    /ec2:DeleteVolume|grantDeleteDisks\(/,
    ['infra/lib/machine-grants.ts', 'infra/lib/wiring.ts'],
  ],
  // remains.ts leaves out the volumes that have the labels of a disk.
  [
    'deletes a Docker volume',
    /removeVolume\(|pruneVolumes|getVolume\(/,
    inLaunchers('docker/disks.ts', 'docker/engine.ts', 'docker/remains.ts'),
  ],
  // The files of the command concern only the control API's own claim.
  [
    'names claims',
    /persistentvolumeclaims|\bCLAIMS\b|\bpvc\b/,
    [
      'charts/skep/templates/access.yaml',
      'cli/src/runners/kubernetes/checks.ts',
      'cli/src/runners/kubernetes/pod-status.ts',
      'cli/src/runners/kubernetes/release.ts',
      ...inLaunchers('kubernetes/claim-store.ts', 'kubernetes/claims.ts'),
      'control-api/src/migrations/format-1/claims.ts',
    ],
  ],
  ['knows the folder of the disks', /join\([^;]*'disks'\)/, inLaunchers('process/disks.ts')],
  // skep-disk.py makes the loop device for power cuts.
  ['formats a disk', /\bmkfs/, ['lambdas/src/node-disk.ts', 'linux/src/files/skep-disk.py']],
  // decisions/requests/faults.ts approves the fault from which the first file derives this command.
  [
    'tells a program’s agent to empty its disk',
    /\blosesDisk,|task: { kind: 'empty-disk'/,
    ['control-api/src/decisions/agents/programs.ts', 'node-agent/src/programs/life.ts'],
  ],
  // The parameter `replace` is the request. Without it, the node refuses a copy to a folder that has files.
  [
    'lets a copy replace files',
    /\breplaces: replace\b|\breplaces \? 'replace'/,
    ['control-api/src/http/copy-handlers.ts', 'linux/src/programs/archives.ts'],
  ],
  ['approves a loss', /as (unknown as )?(readonly )?Approved\b/, ['contract/src/cluster/data-loss.ts']],
  [
    'asks for that approval',
    /\b(approveDataLoss|deleteDisks|deleteOnce)\(/,
    [
      'cli/src/commands/aws/destroy.ts',
      'cli/src/commands/cluster/disks.ts',
      'cli/src/operations/cluster/disks.ts',
      'cli/src/runners/process/runner.ts',
      'contract/src/cluster/data-loss.ts',
      'control-api/src/clusters/disks.ts',
      'control-api/src/decisions/requests/faults.ts',
      'control-api/src/decisions/scheduler/member-steps.ts',
      'control-api/src/launchers/docker/remains.ts',
      'lambdas/src/reap/reap.ts',
      'lambdas/src/teardown/cluster.ts',
      'lambdas/src/teardown/disks.ts',
    ],
  ],
  [
    'sends a request to lose data',
    /\.deleteDisk\(|query: \{ (deleteDisks|emptyDisk)\b|\bemptyDisk: (emptyDisk|'true')|scope: 'disks'|deleteDisks: true/,
    [
      'cli/src/commands/cluster/down.ts',
      'cli/src/commands/cluster/fault.ts',
      'cli/src/commands/cluster/redeploy.ts',
      'cli/src/operations/cluster/disks.ts',
      'control-api/src/launchers/aws/launcher.ts',
      'dashboard/app/cluster/faults.tsx',
      'dashboard/app/cluster/operations.tsx',
      'lambdas/src/lifecycle/resources/cluster.ts',
      'lambdas/src/lifecycle/resources/infrastructure.ts',
    ],
  ],
])('only the listed code %s', (_, pattern, allowed) => {
  expect(filesWith(pattern)).toEqual(allowed);
});

it('each runner’s store deletes only an approved disk', () => {
  expect(filesWith(/implements DiskStore/)).toEqual(stores);
  expect(filesWith(/async delete\([^)]*: Approved<Disk>\)/)).toEqual(stores);
});

it('the code that only creates and grows claims deletes nothing', () => {
  expect(filesWith(/api\.delete\(/, 'control-api/src/launchers/kubernetes/claims.ts')).toEqual([]);
});
