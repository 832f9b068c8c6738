/** Studies and programs on a real cluster. */

import { chmodSync, cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';
import { expectFaultsToReachPrograms } from '../cli/fault-table.ts';
import { run } from './cluster.ts';
import { openLab, patiently } from './lab.ts';

const readProject = (path: string) => readFileSync(join(root, path), 'utf8');

describe('on Kubernetes', { timeout: 400_000 }, () => {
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

  it('a run gives programs their faults and records its image, although its tunnel dies silently', async () => {
    const lab = await openLab('', 'privileged');
    await expectFaultsToReachPrograms(async (args) => {
      const { child, finished } = lab.start(...args, ...lab.flags, '--json');
      let notes = '';
      child.stderr!.on('data', (text) => (notes += text));
      await expect.poll(() => notes, patiently).toContain('The control API has this as study');
      process.kill(Number(await run('pgrep', ['--parent', String(child.pid), 'kubectl'])), 'SIGSTOP');
      const result = await finished;
      const { runner, images } = JSON.parse(result.stdout);
      expect(runner, notes).toBe('kubernetes');
      expect(images).toEqual({ [lab.image]: [expect.stringMatching(/^sha256:[0-9a-f]{64}$/)] });
      return result;
    });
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
    const job = /apiVersion: batch[^`]*/.exec(readProject('docs/how-to/run-a-study.md'))![0];
    await lab.apply(job.replace('REGISTRY/skep-study', lab.image).replace(/resources: .*/, command));
    await lab.json('run', lab.file, '--jobs', '1', '--out', lab.at('alone'));
    await lab.kubectl('wait', 'job/skep-study', '--for=condition=Complete', '--timeout=200s');

    await lab.json('study', 'merge', join(results, 'tiny-study-sim'), '--out', lab.at('runs'));
    expect(lab.read('runs/tiny-study-sim/runs.csv')).toBe(lab.read('alone/tiny-study-sim/runs.csv'));
  });
});
