/** `skep up` on a cluster of containers that already runs. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { expectToPinItsTag } from '../cli/image-pins.ts';
import { buildStore, expectToKeepVolumes } from '../cli/image-volumes.ts';
import { COUNTER, destroyStore, openProject, patiently } from '../cli/kept-data.ts';
import { expectSecretsAndAccess, textBelow } from '../cli/secrets-and-access.ts';
import { BASE_IMAGE, productImage } from './image.ts';
import { expectWholeLife } from './journey.ts';

vi.setConfig({ testTimeout: 400_000 });
beforeAll(() => void productImage(), 900_000);

function newState() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-up-'));
  const skep = (...args: string[]) => runCli(args, join(folder, 'state'));
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(folder, { recursive: true });
  });
  return {
    folder,
    skep,
    deploy: (...args: string[]) => skep('up', ...args, '--runner', 'docker', '--image', productImage()),
  };
}

it('a program keeps its data through the life of its cluster', () =>
  expectWholeLife({ ...newState(), image: BASE_IMAGE }, ({ id }) =>
    execFileSync('sh', [
      '-c',
      'docker ps -aq --filter volume=$0 | xargs -r docker rm && docker volume rm $0',
      id,
    ]),
  ));

it('a node returns to its disk after Docker has pruned the network, and after the loss of the store', async () => {
  const { folder, ...runner } = newState();
  const { apply, node, run, disks } = openProject(runner);
  const applyCount = (count: number) => apply({ db: { count, command: COUNTER, ready: { log: 'starts' } } });
  const expectStarts = async (starts: string) =>
    expect(await node('db-1')).toMatchObject({ tags: { starts } });
  async function loseStore(): Promise<void> {
    await destroyStore(join(folder, 'state'));
    expect(await run('status')).toMatch(/does not list.*db-1/s);
  }

  expect([await applyCount(1), await applyCount(0)]).toEqual(Array(2).fill(expect.stringMatching(/exit 0$/)));
  const owner = readFileSync(join(folder, 'state/control-api/docker-owner'), 'utf8').trim();
  const prune = (kind: string) =>
    execFileSync('docker', [kind, 'prune', '--force', `--filter=label=skep.control-api=${owner}`]).toString();
  prune('container');
  expect(prune('network')).toContain('skep');
  expect(await applyCount(1)).toMatch(/exit 0$/);
  await expectStarts('xx');

  await loseStore();
  expect(await run('disks', 'delete', 'db-1', '--yes')).toMatch(/still runs on the disk.*exit [^0]$/s);
  expect(await applyCount(1)).toMatch(/machines? that the store does not list.*exit 0$/s);
  await expectStarts('xxx');

  await loseStore();
  expect(await run('down')).toMatch(/exit 0$/);
  expect(await disks()).toMatchObject([{ state: 'unused' }]);
  expect(await applyCount(1)).toMatch(/exit 0$/);
  await expectStarts('xxxx');
});

it('the VOLUMEs of an image are on the disk', () =>
  expectToKeepVolumes({ ...newState(), image: BASE_IMAGE }));

it('a lost disk takes the VOLUMEs with it, and no link on the disk leads to this computer', async () => {
  const project = openProject({ ...newState(), image: BASE_IMAGE });
  const { apply, run, node } = project;
  const store = { ...buildStore(project, 1), volumes: ['/var/listed'] };
  expect(await apply({ store })).toMatch(/exit 0$/);
  await run('exec', 'store-1', 'echo changed >/etc/my_app/setting; echo kept >/var/listed/file');
  await run('kill', 'store-1');
  await expect
    .poll(() => node('store-1'), patiently)
    .toMatchObject({ tags: { history: '11', setting: 'changed' } });
  expect(await run('exec', 'store-1', 'cat /var/listed/file')).toBe('kept\nexit 0');

  expect(await run('fault', '{kind: restart, nodes: store-1, disk: lose}', '--yes')).toMatch(/exit 0$/);
  await expect
    .poll(() => node('store-1'), patiently)
    .toMatchObject({ tags: { history: '1', setting: 'built-in' } });

  await run('exec', 'store-1', 'cd $SKEP_DATA/../skep-volumes && mv var_listed old && ln -s /etc var_listed');
  await run('kill', 'store-1');
  await expect.poll(() => run('nodes'), patiently).toContain('must be a folder, and not a link');
});

it('healing keeps the image of a tag that has moved, and `skep up` brings the new one', () =>
  expectToPinItsTag(newState(), 'skep-test-moving:latest'));

it('nodes get their secrets, and their operator gets in', () => {
  const { folder, skep, deploy } = newState();
  const state = join(folder, 'state');
  const saved = () =>
    textBelow(state) +
    execFileSync('sh', ['-c', 'docker inspect $(docker ps -aq --filter label=skep.cluster)']);
  return expectSecretsAndAccess({
    skep,
    deploy,
    start: (...args) => startCli(args, state),
    saved,
    image: BASE_IMAGE,
  });
});

it('keeps a secret out of a build, and gives a program its STOPSIGNAL and its time', async () => {
  const { folder, skep, deploy } = newState();
  const write = (name: string, text: string) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' }).trim().split('\n');
  const steps = ['RUN rm -f /usr/bin/python3 /bin/bash', 'STOPSIGNAL SIGQUIT'];
  write('Dockerfile', [`FROM ${BASE_IMAGE}`, ...steps].join('\n'));
  write('app-1.key', 'private');
  // The program needs longer than Docker's default of 10 s.
  const command = 'trap "sleep 12; echo saved >$SKEP_DATA/state; exit" QUIT; while :; do sleep 1; done';
  const app = { build: '.', command, stopGracePeriod: '40s', secrets: { key: '$SKEP_SLOT.key' } };
  const file = write('lab.yaml', JSON.stringify({ groups: { app } }));
  expect(await deploy(file)).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/app-1.key lies in the context of a build/),
  });
  write('.dockerignore', '*.key\nstate');
  const { uid } = JSON.parse((await deploy(file, '--json')).stdout).cluster;
  expect(
    await skep('nodes', 'test', '--script', write('check.sh', 'test -s $SKEP_SECRETS/key')),
  ).toMatchObject({ code: 0 });
  expect((await skep('nodes', 'test', '--script', write('check.py', 'pass'))).stdout).toMatch(
    /inconclusive.*has no python3/,
  );

  // The engine stops all containers of the node at once.
  docker('stop', ...docker('ps', '--quiet', `--filter=name=${uid.slice(0, 12)}`));
  await expect
    .poll(async () => (await skep('exec', 'app-1', 'cat $SKEP_DATA/state')).stdout, patiently)
    .toBe('saved\n');
});

it('a healed node says so if its image is gone', async () => {
  const { folder, skep, deploy } = newState();
  const image = 'skep-test-vanishing:1';
  const input = `FROM ${BASE_IMAGE}\nLABEL skep.test=vanishing`;
  execFileSync('docker', ['build', '--quiet', '--tag', image, '-'], { input });
  writeFileSync(
    join(folder, 'lab.yaml'),
    JSON.stringify({ groups: { app: { image, command: 'exec sleep 600' } } }),
  );
  expect(await deploy(join(folder, 'lab.yaml'))).toMatchObject({ code: 0 });
  // Docker keeps an image while it has a container, or the tag that Skep has given it.
  const remove =
    'docker rm --force $(docker ps -q --filter ancestor=$0) && docker rmi --force $(docker images -q $0)';
  execFileSync('sh', ['-c', remove, image]);
  await skep('kill', 'app-1');
  await expect
    .poll(async () => (await skep('nodes')).stdout, { timeout: 60_000, interval: 500 })
    .toMatch(/Docker has no image sha256:\w+ any more/);
});
