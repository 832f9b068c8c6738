/** The EBS volumes of programs, on an emulated account (see README.md). The tests share one stack. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterView, RunRecord } from '@skep/contract';
import { tagKeys } from '@skep/contract';
import { type Running, startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type EmulatedUser, emulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import {
  expectEtcdToKeepItsKeys,
  expectToManageDisks,
  expectToProtectVolumes,
  openProject,
} from '../cli/kept-data.ts';
import { REDIS_COMMAND, redisWorkload, untilPrinted } from '../cli/lasting-runs.ts';
import { rehearseRelease } from '../cli/releases.ts';
import { BASE_IMAGE } from '../containers/image.ts';
import { etcdImage, redisImage } from './redis-image.ts';

const STEP_MS = 1_800_000;
let user: EmulatedUser;
let tunnel: Running | undefined;
let api: string;

const start = (...args: string[]) => startCli(args, user.state, user.environment);
const deployStack = (...args: string[]) => start('aws', 'deploy', ...args, ...user.settings).finished;
/** Deploys the stack without a cluster of its own. */
async function deployEmptyStack(...args: string[]): Promise<void> {
  const file = join(user.environment.HOME!, 'zones.yaml');
  writeFileSync(file, JSON.stringify(zones()));
  const { code, stderr } = await deployStack(file, '--yes', '--set', 'cluster=false', ...args);
  expect(code, stderr).toBe(0);
}
const zones = () => ({ placement: { zones: ['a', 'b', 'c'].map((zone) => user.account.region + zone) } });
const volumes = () => user.account.front.volumes.all();

const skep = (...args: string[]) => start(...args).finished;

/** For a cluster beside the stack, which is deleted after the test. */
function ownCluster() {
  onTestFinished(async () => {
    expect(await skep('down', '--delete-disks', '--yes')).toMatchObject({ code: 0 });
    expect(volumes()).toEqual([]);
  }, STEP_MS);
  return {
    deploy: (...args: string[]) => skep('up', ...args, '--api', api),
    skep,
    image: BASE_IMAGE,
    pullsImages: true,
  };
}

beforeAll(async () => {
  user = await emulatedUser();
  await user.bootstrap();
  await deployEmptyStack();
  tunnel = start('aws', 'connect', '--json');
  api = JSON.parse(await tunnel.line()).api;
}, STEP_MS);
afterEach(() => expect(user.account.front.permissions.denials.splice(0)).toEqual([]));
afterAll(async () => {
  tunnel?.child.kill('SIGINT');
  await tunnel?.finished;
  expect((await user?.stop()) ?? []).toEqual([]);
}, STEP_MS);

describe('on AWS', { timeout: STEP_MS }, () => {
  it.each(['files', 'build'] as const)(
    'a run rehearses changed %s, and deletes its volumes',
    async (field) => {
      const tags = new Set<string>();
      const listDisks = () => {
        for (const { request } of volumes()) tags.add(JSON.stringify(request));
        return volumes();
      };
      await rehearseRelease(field, { run: (args) => skep(...args, '--runner', 'aws'), listDisks });
      // `reap` finds the volumes by this tag.
      expect([...tags]).toEqual(Array(2).fill(expect.stringContaining(tagKeys.endsWithRun)));
    },
  );

  it('etcd keeps its keys in three zones, and `replace` keeps its volumes', async () => {
    const deploy = (...args: string[]) => deployStack(...args, '--set', 'cluster=true');
    const runner = { deploy, skep, spec: zones(), image: etcdImage(), pullsImages: true };
    const { instances } = user.account.front;
    const countLaunches = () =>
      instances.all().filter(({ launch }) => launch.instanceTags.some(({ Key }) => Key === tagKeys.slot))
        .length;
    const earlierLaunches = countLaunches();
    await expectEtcdToKeepItsKeys(runner, (nodes) => {
      expect(countLaunches() - earlierLaunches, 'the updates have launched no instance').toBe(4);
      return instances.terminate(
        nodes.map(({ machine }) => machine!),
        true,
      );
    });
    expect(new Set(volumes().map(({ request }) => request.AvailabilityZone)).size).toBe(3);
    expect(volumes()).toMatchObject(Array(3).fill({ request: { Encrypted: true } }));
    await deployEmptyStack('--set', 'replace=lab');
    expect(volumes()).toHaveLength(3);
    expect(await skep('disks', 'delete', '--all', '--cluster', 'lab', '--yes')).toMatchObject({ code: 0 });
    expect(volumes()).toEqual([]);
  });

  it.each([
    ['1GiB', 'passed'],
    ['none', 'failed'],
  ])('across a new machine for one Redis with the disk %s, durable is %s', async (disk, outcome) => {
    const project = openProject({ ...ownCluster(), image: redisImage() });
    const db = { disk, command: REDIS_COMMAND, ready: { tcp: 6379 }, minReady: '3s' };
    expect(await project.apply({ db: { ...project.build('db', ''), ...db } })).toMatch(/exit 0$/);
    const file = join(project.folder, 'update.yaml');
    writeFileSync(file, JSON.stringify({ name: 'update', workload: redisWorkload, recovery: '10s' }));
    const flags = ['--cluster', 'lab', '--await-update', '--yes', '--runner', 'aws', '--out', project.folder];
    const run = start('run', file, ...flags);
    await untilPrinted(run, 'update-awaited');
    expect(await project.run('nodes', 'redeploy', 'db')).toMatch(/exit 0$/);
    const { stdout, stderr } = await run.finished;
    const record: RunRecord = JSON.parse(readFileSync(join(project.folder, 'update-1-aws/run.json'), 'utf8'));
    const durable = record.expectations.find(({ expectation }) => expectation === 'durable');
    expect([record.verdict, durable?.outcome], stderr + stdout).toEqual([outcome, outcome]);
  });

  it('a node leaves, returns and loses its disk', () =>
    expectToManageDisks(ownCluster(), ({ id }) => user.account.front.volumes.delete(id)));

  it('an update spares the data in a VOLUME', () => expectToProtectVolumes(ownCluster()));

  it('a disk needs a usable key, and grows if EBS allows that', async () => {
    const { deploy } = ownCluster();
    const { limits } = user.account.front.instances;
    const file = join(user.environment.HOME!, 'lab.yaml');
    const up = (disk: string) => {
      const app = {
        disk,
        command: 'printf x >>$SKEP_DATA/starts; cat $SKEP_DATA/starts; echo; exec sleep 1d',
        minReady: '1s',
      };
      writeFileSync(file, JSON.stringify({ groups: { app } }));
      return deploy(file);
    };
    async function sizeGiB() {
      const [{ nodes }]: [ClusterView] = JSON.parse((await skep('status', '--json')).stdout).clusters;
      return Math.round(nodes[0]!.program!.disk!.totalBytes / 2 ** 30);
    }

    limits.deniesVolumeKey = true;
    expect((await up('1GiB')).stderr).toMatch(/EBS has discarded the new volume.*KMS key/);
    limits.deniesVolumeKey = false;
    expect([(await up('1GiB')).code, await sizeGiB()]).toEqual([0, 1]);
    expect([(await up('3GiB')).code, await sizeGiB()]).toEqual([0, 3]);
    limits.refusesGrowth = true;
    expect(await up('5GiB')).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(/kept its old size.*RateExceeded/),
    });
    expect([await sizeGiB(), (await skep('logs', 'app-1')).stdout]).toEqual([
      3,
      expect.stringContaining('xxx'),
    ]);
    expect((await skep('down')).stderr).toMatch(/app-1 \(vol-.*--yes/s);
  });
});
