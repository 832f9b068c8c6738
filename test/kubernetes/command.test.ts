/** The chart and the `skep` command, on a real cluster. */
import { randomBytes } from 'node:crypto';
import { chmodSync, cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { root } from '../../tools/current-build.ts';
import { chart } from './cluster.ts';
import { openLab, patiently } from './lab.ts';

const readProject = (path: string) => readFileSync(join(root, path), 'utf8');

describe('on Kubernetes', { timeout: 300_000 }, () => {
  it('the doctor and the installation say why a pod cannot start', async () => {
    const lab = await openLab();
    const doctor = (...args: string[]) =>
      runCli(
        ['doctor', 'kubernetes', '--namespace', lab.name, '--timeout', '120', ...args],
        lab.at('state'),
        {
          SKEP_OFFLINE: '',
        },
      );
    const values = lab.write('values.yaml', 'controlApi: { nodeSelector: { no: node } }');
    const [up, ready, missing] = await Promise.all([
      lab.skep('up', ...lab.flags, '--values', values),
      doctor('--image', lab.image, '--values', lab.write('any.yaml', 'controlApi: {}')),
      doctor('--image', 'localhost:1/none', '--values', lab.at('any.yaml')),
    ]);
    expect(ready.code, ready.stdout).toBe(0);
    expect(missing.stdout).toMatch(/missing +an image.*\n.*(ErrImagePull|ImagePullBackOff)/);
    expect(up.stderr).toMatch(/cannot start .*didn't match Pod's node affinity/);
    await lab.expectNothingLeft();
  });

  it('a cluster survives a restart of the control API, and skep down leaves nothing', async () => {
    const lab = await openLab();
    onTestFinished(async () => void (existsSync(lab.at('state/runner.json')) && (await lab.skep('down'))));
    const { api, cluster } = await lab.json('up', ...lab.flags, '--bootstrap', '1', '--peers', '1');
    const other = await lab.skep('up', ...lab.flags, '--image', 'other:1');
    expect(other.stderr).toContain('another value of image');

    await lab.restartControlApi();
    expect(await lab.json('up')).toMatchObject({ api, cluster: { uid: cluster.uid } });
    expect((await fetch(api)).status).toBe(200);
    expect((await lab.json('share', lab.file)).copies).toHaveLength(1);

    expect(await lab.json('down')).toMatchObject({ controlApiStopped: true });
    await lab.expectNothingLeft();
    await expect(fetch(api)).rejects.toThrow();
  });

  it('the demo uses an installed chart, and helm uninstall removes the nodes too', async () => {
    const lab = await openLab();
    const token = () => lab.kubectl('get', 'secret', 'skep', '--output', 'jsonpath={.data.token}');
    await lab.helm('install', 'skep', chart, '--set', `image=${lab.image},offline=true`);
    const before = await token();
    await lab.helm('upgrade', 'skep', chart, '--reuse-values');
    expect(await token()).toBe(before);

    const content = lab.write('demo.txt', randomBytes(500_000).toString('hex'));
    const demo = await lab.json(
      'demo',
      ...lab.flags,
      '--content',
      content,
      '--peers',
      '2',
      '--index',
      '0',
      '--exit',
    );
    expect(demo).toMatchObject({ ok: true, downloads: [{ sha256Ok: true }, { sha256Ok: true }] });

    await lab.json('up', ...lab.flags, '--bootstrap', '1', '--peers', '0');
    await lab.helm('uninstall', 'skep');
    await lab.expectNothingLeft();
    expect((await lab.skep('status')).stderr).toContain('There is no control API');
    expect(existsSync(lab.at('state/runner.json'))).toBe(false);
  });

  it('a study with a partition continues without the command, and its results survive a restart', async () => {
    const lab = await openLab(`repeats: 2
timeline: [{ at: 0s, fault: { kind: partition, nodes: [peer-3], for: 3s } }]`);
    const command = ['run', lab.file, ...lab.flags, '--out', lab.at('runs')];
    const first = lab.start(...command);
    let notes = '';
    first.child.stderr!.on('data', (text) => (notes += text));
    await expect.poll(() => notes, patiently).toContain('The control API has this as study');
    first.child.kill('SIGKILL');

    const id = /as study (\w+)/.exec(notes)![1];
    const script = `const authorization = 'Bearer ' + fs.readFileSync('/secret/token');
      const get = () => fetch('http://127.0.0.1:7701/v1/studies/${id}', { headers: { authorization } });
      while ((await (await get()).json()).state !== 'finished') await new Promise((go) => setTimeout(go, 500));`;
    await lab.kubectl('exec', 'deployment/skep', '--', 'node', '-e', script);
    await lab.restartControlApi();

    const second = await lab.skep(...command);
    expect(second.code, second.stderr + second.stdout).toBe(0);
    expect(second.stderr.match(/(?<=as study )\w+/g)).toEqual([id]);
    expect(lab.read('runs/tiny-study-kubernetes/runs.csv').match(/passed/g)).toHaveLength(2);
    await lab.expectNothingLeft();
  });

  it('the etcd example measures an outage', async () => {
    const lab = await openLab('', 'privileged');
    const scenario = readProject('examples/etcd/scenario.yaml')
      .replace('[process]', '[kubernetes]')
      .replace('client.js', '/example/client.js');
    const run = await lab.json(
      'run',
      lab.write('etcd.yaml', scenario),
      ...lab.flags,
      '--out',
      lab.at('runs'),
    );
    expect(run).toMatchObject({ verdict: 'passed', runner: 'kubernetes' });
    await lab.expectNothingLeft();
  });

  it('the documented Indexed Job gives the same results as one computer', async () => {
    const lab = await openLab('repeats: 2\nvary: { content.0.seeders: [1, 2] }', 'privileged');
    const results = await lab.addVolume('results', ['node1', 'node2']);
    const resources = { requests: { storage: '1Gi' } };
    const spec = { accessModes: ['ReadWriteMany'], resources };
    await lab.apply({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'results' }, spec });
    cpSync(lab.file, join(results, 'study.yaml'));
    chmodSync(results, 0o777);
    // The lab's image stands in for the documented one, whose build downloads many packages.
    const command = 'command: [node, /skep/command/skep.mjs]\n          workingDir: /results';
    const job = /apiVersion: batch[^`]*/.exec(readProject('docs/how-to/split-a-study.md'))![0];
    await lab.apply(job.replace('REGISTRY/skep-study', lab.image).replace(/resources: .*/, command));
    await lab.json('run', lab.file, '--jobs', '1', '--out', lab.at('alone'));
    await lab.kubectl('wait', 'job/skep-study', '--for=condition=Complete', '--timeout=200s');

    await lab.json('study', 'merge', join(results, 'tiny-study-sim'), '--out', lab.at('runs'));
    expect(lab.read('runs/tiny-study-sim/runs.csv')).toBe(lab.read('alone/tiny-study-sim/runs.csv'));
  });
});
