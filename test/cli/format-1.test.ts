/** A user of the real 4efb16c0 pulls this version, on the process runner. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { expectEtcdToSurviveUpgrade } from '../compatibility/etcd-upgrade.ts';
import { FORMAT_1, FORMAT_2, runRelease } from '../compatibility/releases.ts';

vi.setConfig({ testTimeout: 400_000 });

function newState(release = FORMAT_1) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-format-'));
  const state = join(folder, 'state');
  const skep = (...args: string[]) => runCli(args, state);
  const skepOld = (...args: string[]) => runRelease(release, args, state);
  onTestFinished(async () => {
    await skep('ui', '--stop');
    await skep('down', '--delete-disks', '--yes');
    rmSync(folder, { recursive: true });
  });
  const spec = join(folder, 'lab.yaml');
  const command =
    'printf x >>$SKEP_DATA/starts; echo $SKEP_DATA >>$SKEP_DATA/paths; echo ready; exec sleep 1d';
  const db = { command, ready: { log: 'ready' }, minReady: '1s' };
  writeFileSync(spec, JSON.stringify({ name: 'lab', groups: { db, other: { ...db, user: 'nobody' } } }));
  return { folder, spec, skep, skepOld };
}

it('`skep up` brings all keys of etcd along, and other commands say so before', async () => {
  const { skep, skepOld } = newState();
  const output = await expectEtcdToSurviveUpgrade({
    skep,
    skepOld,
    deploy: (...args) => skep('up', ...args),
    deployOld: (spec) => skepOld('up', spec),
    async prepare() {
      for (const args of [['status'], ['disks'], ['up', '--dry-run']])
        expect(await skep(...args)).toMatchObject({
          code: 5,
          stderr: expect.stringMatching(/format 1.*`skep up`/),
        });
      expect((await skepOld('status')).stdout).toContain('3 ready');
    },
  });
  expect(output).toContain('Migrated cluster lab to the format 2, with 3 disks.');
});

it.each([FORMAT_1, FORMAT_2])(
  '`skep down` stops a cluster of %s, whose data keeps its path',
  async (release) => {
    const { spec, skep, skepOld } = newState(release);
    expect(await skepOld('up', spec)).toMatchObject({ code: 0 });
    expect(await skep('down')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('Stopped cluster lab'),
    });
    expect(await skep('up', spec)).toMatchObject({ code: 0 });
    for (const slot of ['db-1', 'other-1']) {
      const { stdout } = await skep(
        'exec',
        slot,
        'cat $SKEP_DATA/starts; echo; uniq $SKEP_DATA/paths | wc -l',
      );
      expect(stdout).toMatch(/^xx+\n1\n$/);
    }
  },
);

it.each(['SIGINT', 'SIGKILL'] as const)(
  '`skep up` completes a migration after a %s of the command',
  async (signal) => {
    const { folder, spec, skep, skepOld } = newState();
    // The program ignores SIGTERM, so the migration waits for it.
    const db = {
      command: 'trap "" TERM; printf x >>$SKEP_DATA/starts; echo ready; exec sleep 1d',
      ready: { log: 'ready' },
      stopGracePeriod: '3s',
    };
    writeFileSync(spec, JSON.stringify({ name: 'lab', groups: { db } }));
    expect(await skepOld('up', spec)).toMatchObject({ code: 0 });
    const { child, finished } = startCli(['up', spec], join(folder, 'state'));
    child.stderr!.on('data', (text) => text.includes('Stopping its machines') && child.kill(signal));
    expect((await finished).code).not.toBe(0);
    expect(await skep('up', spec)).toMatchObject({ code: 0 });
    expect((await skep('exec', 'db-1', 'cat $SKEP_DATA/starts')).stdout).toMatch(/^xx+$/);
  },
);

it('`skep ui` replaces the seedbox, and keeps its settings', async () => {
  const { folder, skep, skepOld } = newState();
  expect(
    await skepOld('ui', '--no-open', '--no-dht', '--no-lsd', '--host', '127.0.0.1', '--folder', folder),
  ).toMatchObject({ code: 0 });
  const { code, stdout, stderr } = await skep('ui', '--no-open');
  expect([code, stdout, stderr]).toEqual([
    0,
    expect.stringContaining(folder),
    expect.stringContaining('Replacing the seedbox'),
  ]);
});
