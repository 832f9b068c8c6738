/** The chart and the `skep` command, on a real cluster. */
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync } from 'node:fs';
import { runCli } from 'skep/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { chart } from './cluster.ts';
import { openLab } from './lab.ts';

describe('on Kubernetes', { timeout: 400_000 }, () => {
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
    // An upload loses this flag, so the control API's torrent gets another info hash.
    chmodSync(content, 0o755);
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
    expect((await lab.skep('status')).stderr).toMatch(/no control API/i);
    expect(existsSync(lab.at('state/runner.json'))).toBe(false);
  });
});
