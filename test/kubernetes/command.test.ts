/** The chart and the `skep` command, on a real cluster. */
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, readFileSync } from 'node:fs';
import { runCli } from 'skep/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { chart, run } from './cluster.ts';
import { openLab, patiently } from './lab.ts';

type Lab = Awaited<ReturnType<typeof openLab>>;

const doctor = (lab: Lab, ...args: string[]) =>
  runCli(['doctor', 'kubernetes', '--namespace', lab.name, '--timeout', '120', ...args], lab.at('state'), {
    KUBECONFIG: [lab.at('kubeconfig'), process.env.KUBECONFIG].join(':'),
  });

/** Adds the context `user` for the doctor. It may use an installed chart, and nothing else. */
async function addUser({ kubectl, name, write }: Lab) {
  const role = ['--verb=get,list', '--resource=pods,deployments,persistentvolumeclaims,secrets'];
  await kubectl('create', 'role', 'read', ...role);
  await kubectl('create', 'role', 'forward', '--verb=create', '--resource=pods/portforward');
  for (const each of ['read', 'forward'])
    await kubectl('create', 'rolebinding', each, `--role=${each}`, `--serviceaccount=${name}:default`);
  const users = [{ name: 'user', user: { token: await kubectl('create', 'token', 'default') } }];
  const contexts = [{ name: 'user', context: { cluster: 'test', user: 'user' } }];
  write('kubeconfig', JSON.stringify({ apiVersion: 'v1', kind: 'Config', users, contexts }));
}

describe('on Kubernetes', { timeout: 400_000 }, () => {
  it('the doctor and the installation say why a pod cannot start', async () => {
    const lab = await openLab();
    const values = (name: string, text: string) => ['--values', lab.write(`${name}.yaml`, text)];
    // The owner of one namespace cannot see the free volumes of other tests, which would satisfy the doctor.
    await addUser(lab);
    const owner = ['--clusterrole=cluster-admin', `--serviceaccount=${lab.name}:default`];
    await lab.kubectl('create', 'rolebinding', 'owner', ...owner);
    const wrongClass = values('class', 'storage: { className: fast }');
    const [ready, missing, noClass, unknownClass, misspelt] = await Promise.all([
      doctor(lab, '--image', lab.image),
      doctor(lab, '--image', 'localhost:1/none'),
      doctor(lab, '--context', 'user', '--image', lab.image),
      doctor(lab, '--namespace', 'default', '--image', lab.image, ...wrongClass),
      doctor(lab, '--context', 'test', ...values('misspelt', 'nodes: { lables: {} }')),
    ]);
    expect(ready.code, ready.stdout).toBe(0);
    expect(missing.stdout).toMatch(/missing +an image.*\n.*(ErrImagePull|ImagePullBackOff)/);
    expect(missing.stdout).toContain(`skep doctor kubernetes --registry REGISTRY --namespace ${lab.name}`);
    expect(noClass.stdout).toMatch(/missing +a volume.*\n.*no default storage class/);
    expect(unknownClass.stdout).toMatch(/missing +a volume.*\n.*no storage class fast/);
    expect(misspelt.stdout).toMatch(/missing +valid values.*lables/s);
    const nowhere = values(
      'nowhere',
      'controlApi: { nodeSelector: { no: node } }\nscheduleTimeoutSeconds: 0',
    );
    const up = await lab.skep('up', ...lab.flags, ...nowhere);
    expect(up.stderr).toMatch(/cannot start .*didn't match Pod's node affinity/);
    await lab.expectNothingLeft();
  });

  it("the chart pulls a registry's image again, and applies the operator's settings", async () => {
    const render = (values: object) =>
      run('helm', ['template', 'skep', chart, '--values=-'], JSON.stringify(values));
    const controlApi = { labels: { team: 'a' }, annotations: { b: 'c' }, priorityClassName: 'low' };
    const text = await render({ image: 'registry/skep:1', controlApi, networkPolicy: true });
    const objects = parseAllDocuments(text).map((each) => each.toJS());
    expect(objects.find(({ kind }) => kind === 'Deployment').spec.template).toMatchObject({
      metadata: { labels: { team: 'a' }, annotations: { b: 'c' } },
      spec: { priorityClassName: 'low', containers: [{ imagePullPolicy: 'Always' }] },
    });
    expect(text).not.toContain('IfNotPresent');
    expect(objects.filter(({ kind }) => kind === 'NetworkPolicy')).toHaveLength(2);
    expect(await render({})).not.toContain('NetworkPolicy');
  });

  it('a cluster survives a restart of the control API, an update and new tokens, and skep down leaves nothing', async () => {
    const lab = await openLab();
    onTestFinished(async () => void (existsSync(lab.at('state/runner.json')) && (await lab.skep('down'))));
    const { api, cluster } = await lab.json('up', ...lab.flags, '--bootstrap', '1', '--peers', '1');
    // A stopped kubectl still accepts connections, like one whose network has gone.
    const tunnel = () => JSON.parse(lab.read('state/control-api.json')).pid;
    const silent = tunnel();
    process.kill(silent, 'SIGSTOP');
    const other = await lab.skep('up', ...lab.flags, '--image', 'other:1');
    expect(other.stderr).toContain('another value of image');
    expect(other.stderr).toContain(`helm uninstall skep --kube-context=test --namespace=${lab.name}`);
    await addUser(lab);
    const user = await doctor(lab, '--context', 'user');
    expect(user.code, user.stdout).toBe(0);
    expect((await doctor(lab, '--image', 'other:1')).stdout).toContain('another value of image');
    await expect.poll(tunnel, patiently).not.toBe(silent);

    await lab.kubectl('scale', 'deployment/skep', '--replicas=0');
    await expect
      .poll(async () => (await lab.skep('nodes')).stderr, patiently)
      .toMatch(/no pod, because its deployment is scaled to 0\. Run `kubectl scale .* --replicas=1/);
    await lab.kubectl('scale', 'deployment/skep', '--replicas=1');
    expect(await lab.json('up')).toMatchObject({ api, cluster: { uid: cluster.uid } });
    expect((await fetch(api)).status).toBe(200);
    expect((await lab.json('share', lab.file)).copies).toHaveLength(1);
    expect(await lab.json('nodes', 'redeploy', 'all')).toMatchObject({ done: ['bootstrap-1@2', 'peer-1@2'] });
    expect((await lab.json('nodes'))[1]).toMatchObject({
      revision: { image: lab.image },
      torrents: [{ state: 'seeding' }],
    });

    const { stdout: rotated } = await lab.skep('tokens', 'rotate', 'admin');
    const stored = await lab.kubectl('get', 'secret', 'skep', '--output=jsonpath={.data.token}');
    expect(`${atob(stored)}\n`).toBe(rotated);
    await lab.json('status');
    const token = 'a-token-that-the-owner-of-the-release-has-chosen';
    await lab.kubectl('patch', 'secret', 'skep', '--patch', JSON.stringify({ stringData: { token } }));
    // A change of the pod makes the kubelet renew the Secret's file now, and not within the next minute.
    await lab.kubectl('annotate', 'pods', '--selector=app.kubernetes.io/component=control-api', 'renew=now');
    const listing = async () => (await lab.skep('tokens', 'list')).stdout;
    await expect.poll(listing, { timeout: 180_000, interval: 3_000 }).toMatch(/^admin +admin +- /m);

    expect(await lab.json('down')).toMatchObject({ controlApiStopped: true });
    await lab.expectNothingLeft();
    await expect(fetch(api)).rejects.toThrow();
  });

  it('the demo uses an installed chart, and helm uninstall removes the nodes too', async () => {
    const lab = await openLab();
    const token = () => lab.kubectl('get', 'secret', 'skep', '--output', 'jsonpath={.data.token}');
    await lab.helm(
      'install',
      'skep',
      chart,
      '--set',
      `image=${lab.image},offline=true,networkPolicy=true,storage.size=5Gi`,
    );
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

    // The volume is still there, with its size and its cluster.
    const up = (values: string) => lab.skep('up', ...lab.flags, '--values', lab.write('lab.yaml', values));
    expect((await up('storage: { size: 1Gi }')).stderr).toMatch(/earlier installation has .*5Gi/);
    const guide = readFileSync(`${chart}/../../docs/how-to/use-kubernetes.md`, 'utf8');
    const { stderr } = await up(/```yaml\n([^`]*)/.exec(guide)![1]!);
    expect(stderr).toMatch(/cannot start .*An earlier installation left cluster \w+ on the volume/s);
    await lab.expectNothingLeft();
  });
});
