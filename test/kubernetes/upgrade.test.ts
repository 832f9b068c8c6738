/** A user of the real previous release pulls this version, on Kubernetes. */
import { existsSync } from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import { version } from '@skep/host/version';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { checkoutOf, PREVIOUS, PREVIOUS_VERSION, runRelease } from '../compatibility/releases.ts';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';
import { loadImage, type Namespace, run } from './cluster.ts';
import { labImageOf, openLab, patiently } from './lab.ts';

vi.setConfig({ testTimeout: 1_200_000 });

async function openOldLab() {
  const [lab, oldImage] = await Promise.all([openLab(), labImageOf(PREVIOUS)]);
  onTestFinished(() => lab.skep('down', '--delete-disks', '--yes').then(() => undefined), 300_000);
  const place = ['--runner', 'kubernetes', '--namespace', lab.name];
  const deployOld = (...args: string[]) =>
    runRelease(PREVIOUS, ['up', ...args, ...place, '--image', oldImage], lab.at('state'));
  return { ...lab, oldImage, place, deployOld };
}

it('a failed, an interrupted and a killed upgrade end with a control API, and restart no program', async () => {
  const lab = await openOldLab();
  const { skep, json, kubectl, image, oldImage, place } = lab;
  const crashing = `${image}-crashing`;
  await run(
    'docker',
    ['build', '--quiet', '--tag', crashing, '-'],
    `FROM ${image}\nENV NODE_OPTIONS=--require=nothing`,
  );
  await Promise.all([loadImage(crashing), lab.addDisks(1)]);
  const command = 'echo $$ >>$SKEP_DATA/starts; echo ready; exec sleep 1d';
  const groups = { db: { command, ready: { log: 'ready' }, minReady: '1s' } };
  const spec = lab.write('lab.yaml', JSON.stringify({ name: 'lab', groups }));
  const values = lab.write('values.yaml', 'nodes: { labels: { team: networks } }\nnetworkPolicy: true');
  expectSuccess(await lab.deployOld(spec, '--values', values));
  // Most clusters give a claim their default class, which a later revision cannot take away.
  await kubectl('patch', 'pvc', 'skep', '--patch', '{"spec": {"storageClassName": "standard"}}');
  const lasting = async () => ({
    api: (await json('status')).api,
    token: await kubectl('get', 'secret', 'skep', '--output=jsonpath={.data.token}'),
    pods: await kubectl('get', 'pods', '--selector=team=networks', '--output=jsonpath={..metadata.uid}'),
    starts: (await skep('exec', 'db-1', 'cd $SKEP_DATA; kill -0 $(cat starts) && cat starts')).stdout,
  });
  const before = await lasting();
  expect(before).toMatchObject({ pods: expect.stringMatching(/\w/), starts: expect.stringMatching(/^\d+/) });
  const expectVersion = async (wanted: string) => expect((await json('status')).version).toBe(wanted);
  const missing = 'localhost:1/none';
  const startBrokenUpgrade = async () => {
    const running = startCli(['upgrade', '--image', missing], lab.at('state'));
    const images = () => kubectl('get', 'pods', '--output=jsonpath={..image}');
    await expect.poll(images, patiently).toContain(missing);
    return running;
  };

  expect(await skep('upgrade')).toMatchObject({ code: 2, stderr: expect.stringContaining('--image IMAGE') });
  expect(expectSuccess(await skep('up', spec, ...lab.flags, '--dry-run'))).toMatch(
    new RegExp(`from ${PREVIOUS_VERSION}.*\n +to +${version}`),
  );
  await expectVersion(PREVIOUS_VERSION);
  expect(await skep('upgrade', '--image', oldImage)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      new RegExp(`has Skep ${PREVIOUS_VERSION}, not .*runs Skep ${PREVIOUS_VERSION} again`),
    ),
  });
  expect(await skep('upgrade', '--image', crashing)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      new RegExp(`upgrade has failed.*Cannot find module.*runs Skep ${PREVIOUS_VERSION} again`, 's'),
    ),
  });

  const interrupted = await startBrokenUpgrade();
  interrupted.child.kill('SIGINT');
  expect(await interrupted.finished).toMatchObject({
    code: 130,
    stderr: expect.stringContaining(`${PREVIOUS_VERSION} again`),
  });

  const killed = await startBrokenUpgrade();
  killed.child.kill('SIGKILL');
  await killed.finished;
  // Helm is too quick to be killed at the right moment, so the test gives its last revision the state that it would leave.
  const [{ revision }] = JSON.parse(await lab.helm('history', 'skep', '--max=1', '--output=json'));
  await setStatus(lab, revision - 1, 'deployed');
  await setStatus(lab, revision, 'pending-upgrade');
  expect(await skep('upgrade')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      new RegExp(`upgrade has failed.*(ErrImagePull|ImagePullBackOff).*runs Skep ${PREVIOUS_VERSION} again`),
    ),
  });
  await expectVersion(PREVIOUS_VERSION);

  expect(expectSuccess(await skep('up', spec, ...lab.flags))).toContain('The programs of lab keep running.');
  await expectVersion(version);
  expect(expectSuccess(await skep('upgrade'))).toContain('already has this version');

  const elsewhere = (...args: string[]) => runCli(['upgrade', ...place, ...args], lab.at('other'));
  expectSuccess(await elsewhere('--back', checkoutOf(PREVIOUS), '--image', oldImage));
  await expectVersion(PREVIOUS_VERSION);
  expectSuccess(await elsewhere('--image', image));
  expect(existsSync(lab.at('other/runner.json'))).toBe(false);
  await expectVersion(version);
  expect(await lasting()).toEqual(before);
  const kept = JSON.parse(await lab.helm('get', 'values', 'skep', '--output=json'));
  expect(kept).toMatchObject({ image, networkPolicy: true, nodes: { labels: { team: 'networks' } } });
  // A default that became the user's value would hide the next chart's default.
  expect(kept).not.toHaveProperty('testNetwork');

  // This version heals a pod of the earlier one, on the same claim.
  await kubectl('delete', 'pods', '--selector=team=networks', '--grace-period=1');
  await expect
    .poll(() => json('nodes'), patiently)
    .toMatchObject([{ generation: 2, health: 'healthy', agent: { version } }]);
  expect((await skep('exec', 'db-1', 'cat $SKEP_DATA/starts')).stdout).toMatch(
    new RegExp(`^${before.starts}\\d+\n$`),
  );
});

async function setStatus({ kubectl }: Pick<Namespace, 'kubectl'>, revision: number, status: string) {
  const name = `sh.helm.release.v1.skep.v${revision}`;
  const stored = atob(await kubectl('get', 'secret', name, '--output=jsonpath={.data.release}'));
  const record = JSON.parse(gunzipSync(Buffer.from(stored, 'base64')).toString());
  record.info.status = status;
  const release = gzipSync(JSON.stringify(record)).toString('base64');
  const patch = { metadata: { labels: { status } }, stringData: { release } };
  await kubectl('patch', 'secret', name, '--patch', JSON.stringify(patch));
}
