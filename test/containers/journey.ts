/**
 * One cluster's life on Docker and on Kubernetes. Each step needs the runner's own code. The rules behind the steps have
 * their tests in test/bug-search/spec-changes, and the wording of the commands has its tests on processes.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Disk } from '@skep/contract';
import { expect } from 'vitest';
import { type DiskRunner, openProject, patiently } from '../cli/kept-data.ts';

/**
 * Appends its version to a file at each start, and publishes the file as a tag. Version 1 also appends `s` after the
 * signal, which takes it this many seconds. The version `bad` cannot start.
 */
const program = (version: string, signal: string, seconds: number) => `#!/bin/sh
[ ${version} != bad ] || exit 1
[ ${version} != 1 ] || trap 'sleep ${seconds}; printf s >>$SKEP_DATA/history; exit' ${signal}
printf ${version} >>$SKEP_DATA/history; sync $SKEP_DATA/history
echo '{"tags": {"history": "'$(cat $SKEP_DATA/history)'"}}'
echo started ${version}
while :; do sleep 1 & wait; done`;

/** `image` must be one that the nodes can get. `loseDisk` destroys the disk of an ended machine. It needs two disks. */
export async function expectWholeLife(runner: DiskRunner, loseDisk: (disk: Disk) => unknown): Promise<void> {
  const { folder, disks, run, node, build, apply } = openProject(runner);
  mkdirSync(join(folder, 'code'));
  // The files of real programs have several megabytes.
  writeFileSync(join(folder, 'code/library'), randomBytes(8_000_000));

  /** The group `built` gets its code in its image, and `sent` gets it as files. */
  function applyVersion(version: string, versionOfFiles = '2') {
    const common = { ready: { log: 'started' }, minReady: '1s' };
    const built = {
      ...build('built', 'COPY serve /\nSTOPSIGNAL SIGQUIT'),
      ...common,
      command: ['/serve'],
      disk: '1GiB',
      // Version 1 needs longer than the default period, with which its container was created.
      ...(version !== '1' && { stopGracePeriod: '40s' }),
    };
    const sent = { ...common, image: runner.image, files: ['code'], command: ['code/serve'], disk: 'none' };
    writeFileSync(join(folder, 'built/serve'), program(version, 'QUIT', 12), { mode: 0o755 });
    writeFileSync(join(folder, 'code/serve'), program(versionOfFiles, 'TERM', 0), { mode: 0o755 });
    return apply({ built, sent });
  }
  const expectHistory = (slot: string, history: string, fields: { generation?: number } = {}) =>
    expect
      .poll(() => node(slot), patiently)
      .toMatchObject({ ...fields, health: 'healthy', tags: { history } });
  async function identity() {
    const { machine, address, revision } = (await node('built-1'))!;
    return {
      // Only a pod gets a new address.
      address: machine!.startsWith('skep-') ? undefined : address,
      image: revision?.groupImage,
      disks: (await disks()).map(({ id }) => id),
    };
  }
  async function removeNode(): Promise<void> {
    expect(await run('nodes', 'remove', 'built-1')).toMatch(/Its disk stays.*exit 0$/s);
    await expect.poll(() => run('status'), patiently).toContain('Unused disks: built-1');
  }

  expect(await applyVersion('1', '1')).toMatch(/exit 0$/);

  // A new image needs a new machine, and new files need only a restart.
  const updated = await applyVersion('2');
  expect(updated).toMatch(/replace +built-1 .*exit 0$/s);
  expect(updated).toMatch(/restart +sent-1 /);
  await expectHistory('built-1', '1s2', { generation: 2 });
  await expectHistory('sent-1', '1s2', { generation: 1 });
  expect((await runner.skep('logs', 'built-1', '--generation', '1')).stdout).toContain('started 1');
  const before = await identity();

  expect(await applyVersion('bad')).toMatch(/keeps failing.*exit 1$/s);
  expect(await applyVersion('2')).toMatch(/exit 0$/);
  await expectHistory('built-1', '1s22', { generation: 4 });
  const { host } = (await node('built-1'))!.address!;
  await expect.poll(() => run('exec', 'sent-1', 'getent hosts built-1'), patiently).toContain(`${host} `);

  await Promise.all(['built-1', 'sent-1'].map((slot) => run('kill', slot)));
  await expectHistory('built-1', '1s222', { generation: 5 });
  await expectHistory('sent-1', '2', { generation: 2 });
  expect(await identity()).toEqual(before);

  await removeNode();
  expect(await applyVersion('2')).toMatch(/earlier disks, with the data: built-1 \(.* old\).*exit 0$/s);
  await expectHistory('built-1', '1s2222', { generation: 6 });
  expect(await identity()).toEqual(before);

  expect(await run('down', '--yes')).toMatch(/disks? stays?: built-1 .*exit 0$/s);
  expect(await disks()).toMatchObject([{ cluster: 'lab', slot: 'built-1', state: 'unused' }]);
  expect(await applyVersion('2')).toMatch(/earlier disks, with the data: built-1 .*exit 0$/s);
  await expectHistory('built-1', '1s22222');
  expect(await identity()).toEqual(before);

  await removeNode();
  await loseDisk((await disks())[0]!);
  expect(await applyVersion('2')).toMatch(/disk of built-1 is lost.*--empty-disk.*exit [^0]$/s);
  expect(await run('nodes', 'redeploy', 'built-1', '--empty-disk', '--yes')).toMatch(/exit 0$/);
  await expectHistory('built-1', '2');

  await expect.poll(() => run('nodes'), patiently).toMatch(/DISK.*\nbuilt-1 .* \d+ ?% of /);

  expect(await run('down', '--yes')).toMatch(/exit 0$/);
  expect(await run('disks', 'delete', '--all', '--cluster', 'lab', '--yes')).toMatch(/exit 0$/);
  expect(await disks()).toEqual([]);
}
