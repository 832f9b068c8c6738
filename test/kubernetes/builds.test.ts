/** Skep builds its own image and that of a group, and the cluster pulls both from a real registry. */
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { version } from '@skep/host/version';
import { runCli, startCli } from 'skep/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { expectToPinItsTag } from '../cli/image-pins.ts';
import { expectImagesToRunUnchanged } from '../cli/image-table.ts';
import { expectToKeepVolumes } from '../cli/image-volumes.ts';
import { expectSecretsAndAccess } from '../cli/secrets-and-access.ts';
import { PREVIOUS, runRelease } from '../compatibility/releases.ts';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';
import { BASE_IMAGE, imageExists, PUBLIC_BASE_IMAGE } from '../containers/image.ts';
import { expectWholeLife } from '../containers/journey.ts';
import { createNamespace, run } from './cluster.ts';
import { labImageOf } from './lab.ts';

const REGISTRY = '127.0.0.1:5108';
const folder = mkdtempSync(join(tmpdir(), 'skep-registry-'));
const cleanups: (() => unknown)[] = [() => rmSync(folder, { recursive: true })];

/**
 * Docker and containerd accept plain HTTP only on loopback. So Docker and each Kubernetes node get a registry in their
 * own network, and all three serve one folder.
 */
beforeAll(async () => {
  const config = {
    version: '0.1',
    storage: { filesystem: { rootdirectory: folder } },
    http: { addr: REGISTRY },
  };
  writeFileSync(join(folder, 'config.json'), JSON.stringify(config));
  const nodes = [1, 2].map((n) =>
    readFileSync(join(process.env.SKEP_TEST_CLUSTER!, `node${n}/pid`), 'utf8').trim(),
  );
  // The tests of BuildKit start a second daemon while this file runs.
  const docker = await run('pgrep', ['--oldest', '--exact', '--runstates', 'D,R,S', 'dockerd']);
  for (const pid of [docker, ...nodes]) {
    const command = ['--net', `--target=${pid}`, 'docker-registry', 'serve', join(folder, 'config.json')];
    const registry = spawn('nsenter', command, { stdio: 'ignore' });
    cleanups.push(() => registry.kill());
  }
  if (imageExists(PUBLIC_BASE_IMAGE)) return;
  await run('docker', ['tag', BASE_IMAGE, PUBLIC_BASE_IMAGE]);
  cleanups.push(() => run('docker', ['image', 'rm', PUBLIC_BASE_IMAGE]));
});

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

async function runWithRegistry(args: string[]) {
  const { name, remove } = await createNamespace('privileged');
  const options = ['--runner', 'kubernetes', '--namespace', name, '--registry', `${REGISTRY}/lab`];
  return runCli([...args, ...options], join(folder, 'state')).finally(remove);
}

it('runs images unchanged, and records them', { timeout: 1_200_000 }, async () => {
  const { images } = await expectImagesToRunUnchanged(runWithRegistry);
  const repositories = Object.keys(images!).map((name) => name.replace(/:[^:]*$/, ''));
  expect(new Set(repositories)).toEqual(new Set([`${REGISTRY}/lab/skep`, `${REGISTRY}/lab/skep-build`]));
});

/** A namespace with volumes for programs. All its commands use one state folder. */
async function openCluster(disks: number) {
  const namespace = await createNamespace();
  await namespace.addDisks(disks);
  const skep = (...args: string[]) => runCli(args, join(folder, namespace.name));
  const options = ['--runner', 'kubernetes', '--namespace', namespace.name, '--registry', `${REGISTRY}/lab`];
  onTestFinished(() => skep('down', '--delete-disks', '--yes').then(namespace.remove), 300_000);
  return { ...namespace, skep, deploy: (...args: string[]) => skep('up', ...args, ...options) };
}

describe('a lasting cluster', { timeout: 1_200_000 }, () => {
  it('keeps the data of a program through its life', async () => {
    const image = `${REGISTRY}/lab/base:1`;
    await run('docker', ['tag', BASE_IMAGE, image]);
    await run('docker', ['push', image]);
    const cluster = await openCluster(2);
    await expectWholeLife({ ...cluster, image }, ({ slot }) =>
      cluster.kubectl('delete', 'pods,pvc', `--selector=skep.slot=${slot}`),
    );
  });

  it('keeps the VOLUMEs of an image on the disk', async () =>
    expectToKeepVolumes({ ...(await openCluster(1)), image: BASE_IMAGE }));

  it('pins a tag that only the nodes can resolve', async () => {
    const image = `${REGISTRY}/lab/moving:latest`;
    await expectToPinItsTag(await openCluster(1), image, () => run('docker', ['push', image]));
  });

  it('gets a new image of Skep from `skep upgrade`, also for its bootstrap node', async () => {
    const [{ name, skep }, oldImage] = await Promise.all([openCluster(0), labImageOf(PREVIOUS)]);
    const options = ['--runner', 'kubernetes', '--namespace', name, '--image', oldImage];
    const up = ['up', '--bootstrap', '1', '--peers', '0', ...options];
    expectSuccess(await runRelease(PREVIOUS, up, join(folder, name)));
    expectSuccess(await skep('upgrade', '--registry', `${REGISTRY}/lab`));
    expect(JSON.parse((await skep('status', '--json')).stdout)).toMatchObject({
      version,
      clusters: [{ nodes: [{ generation: 2, agent: { version } }] }],
    });
  });

  it('gives nodes their secrets, and lets their operator in', async () => {
    const cluster = await openCluster(4);
    const { name, kubectl, deploy } = cluster;
    const spec = join(folder, 'other.yaml');
    async function putSecret(source: string, value: Buffer) {
      const [secret, key] = source.split('/') as [string, string];
      await kubectl('create', 'secret', 'generic', secret).catch(() => undefined);
      await kubectl(
        'patch',
        'secret',
        secret,
        '--patch',
        JSON.stringify({ data: { [key]: value.toString('base64') } }),
      );
    }
    async function saved() {
      const { items } = JSON.parse(
        await kubectl('get', 'secrets', '--selector=skep.cluster', '--output=json'),
      );
      const configs = items.flatMap(({ data = {} }) => Object.values<string>(data).map(atob));
      const store = await kubectl(
        'exec',
        'deployment/skep',
        '--',
        'sh',
        '-c',
        'find /data -type f -exec cat {} + | tr -cd "[:print:]"',
      );
      return [
        configs,
        store,
        await kubectl('get', 'pods', '--output=json'),
        await kubectl('logs', 'deployment/skep'),
      ].join();
    }
    const start = (...args: string[]) => startCli(args, join(folder, name));
    await expectSecretsAndAccess({ ...cluster, start, putSecret, saved, image: BASE_IMAGE });

    const refusals = {
      'keys/$SKEP_SLOT': /db-1 of the cluster lab uses keys\/db-1/,
      'skep/token': /belongs to Skep itself/,
    };
    for (const [key, message] of Object.entries(refusals)) {
      writeFileSync(
        spec,
        JSON.stringify({ name: 'other', groups: { db: { command: 'sleep 1d', secrets: { key } } } }),
      );
      expect(await deploy(spec)).toMatchObject({ code: 5, stderr: expect.stringMatching(message) });
    }
  });
});

it('refuses a build without a registry, before it contacts the cluster', async () => {
  const scenario = join(import.meta.dirname, '../../examples/redis-sentinel/hunt.yaml');
  const { code, stderr } = await runCli(
    ['run', scenario, '--runner', 'kubernetes', '--dry-run'],
    join(folder, 'state'),
  );
  expect([code, stderr]).toEqual([2, expect.stringContaining('Name it with --registry')]);
  const checked = await runCli(['study', 'check', scenario, '--runner', 'kubernetes'], join(folder, 'state'));
  expect(checked).toMatchObject({ code: 0 });
});

it('says so if the engine cannot build for the architecture of the cluster', async () => {
  const other = process.arch === 'arm64' ? 'amd64' : 'arm64';
  writeFileSync(join(folder, 'values.yaml'), `nodeSelector: { kubernetes.io/arch: ${other} }`);
  const app = mkdtempSync(join(folder, 'app-'));
  writeFileSync(join(app, 'Dockerfile'), `FROM ${BASE_IMAGE}\nRUN true`);
  const cluster = { groups: { app: { build: '.', command: 'sleep 9' } } };
  writeFileSync(
    join(app, 'app.yaml'),
    JSON.stringify({ name: 'app', setup: 'echo for $SKEP_ARCH', cluster, for: '1s' }),
  );
  const { code, stderr } = await runWithRegistry([
    'run',
    join(app, 'app.yaml'),
    '--values',
    join(folder, 'values.yaml'),
  ]);
  expect(stderr).toContain(`for ${other}\n`);
  expect([code, stderr]).toEqual([
    9,
    expect.stringContaining(`The nodes run on ${other}, but this Docker engine`),
  ]);
}, 240_000);
