import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rulesOf } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { containerName } from '../../control-api/src/launchers/docker/naming.ts';
import {
  KubernetesLauncher,
  type KubernetesLauncherOptions,
} from '../../control-api/src/launchers/kubernetes/launcher.ts';
import { podOf } from '../../control-api/src/launchers/kubernetes/manifests.ts';
import { fixtureWorld, requestFor } from '../../control-api/src/launchers/testing/fixture-machine.ts';
import { type MachineExit, type MachineRef, machineRef } from '../../control-api/src/ports/launcher.ts';
import { clusterUid, describeLauncher } from '../../control-api/src/ports/launcher-compliance.ts';
import { fixtureImage } from '../containers/image.ts';
import { chart, createNamespace, loadImage, type Namespace, run } from './cluster.ts';
import { patiently } from './lab.ts';

const resources = { requests: { cpu: '10m', memory: '32Mi' }, limits: { cpu: '1', memory: '256Mi' } };
const restricted = {
  runAsNonRoot: true,
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  seccompProfile: { type: 'RuntimeDefault' },
};
const credentials = mkdtempSync(join(tmpdir(), 'skep-account-'));
let namespace: Namespace;
let defaults: KubernetesLauncherOptions;

/** The launcher gets only the rights of the chart's Role, in a namespace that enforces `restricted`. */
beforeAll(async () => {
  namespace = await createNamespace();
  const { apply, helm, kubectl, name } = namespace;
  await apply(await helm('template', 'skep', chart, '--show-only', 'templates/access.yaml'));
  const { cluster } = JSON.parse(await kubectl('config', 'view', '--flatten', '--output', 'json'))
    .clusters[0];
  writeFileSync(join(credentials, 'ca.crt'), atob(cluster['certificate-authority-data']));
  writeFileSync(join(credentials, 'token'), await kubectl('create', 'token', 'skep'));
  const image = await loadImage(fixtureImage());
  // A busy computer must not look like a dead Kubernetes node.
  const fenceMs = 60_000;
  defaults = {
    server: cluster.server,
    namespace: name,
    credentials,
    release: 'skep',
    image,
    pod: { resources },
    fenceMs,
    scheduleTimeoutSeconds: 0,
    testNetwork: false,
  };
}, 900_000);

afterAll(async () => {
  rmSync(credentials, { recursive: true });
  await namespace.remove();
});

async function createWorld(options: Partial<KubernetesLauncherOptions> = {}) {
  const host = createNodeHost();
  const make = () => new KubernetesLauncher({ host }, { ...defaults, ...options });
  let last = make();
  const exits: MachineExit[] = [];
  last.watch((exit) => exits.push(exit));
  return {
    ...fixtureWorld,
    launcher: last,
    exits,
    compute: host.compute,
    restart() {
      last.close();
      last = make();
      return last;
    },
    async isRunning(machine: MachineRef) {
      const command = ['/.skep/busybox', 'ps', '-o', 'stat,args'];
      return /^[RSD].*node/m.test(await namespace.kubectl('exec', containerName(machine), '--', ...command));
    },
    async close() {
      await last.forget(clusterUid);
      last.close();
      await host.close();
      expect(await namespace.kubectl('get', 'pods,secrets,pdb', '--output', 'name')).toBe('secret/skep');
    },
  };
}

async function worldOfTest(options?: Partial<KubernetesLauncherOptions>) {
  const world = await createWorld(options);
  onTestFinished(world.close);
  return world;
}

describe('KubernetesLauncher', { timeout: 120_000 }, () => {
  describeLauncher('KubernetesLauncher', createWorld);

  it('names an eviction and a deletion, and never runs their tokens again', async () => {
    const world = await worldOfTest();
    const { launcher, exits } = world;
    const requests = [await requestFor(world), await requestFor(world, { slot: 'peer-2' })];
    const [evicted, deleted] = await Promise.all(requests.map((request) => launcher.launch(request)));
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: evicted!.name } };
    const path = `/api/v1/namespaces/${namespace.name}/pods/${evicted!.name}/eviction`;
    await run('kubectl', ['create', '--raw', path, '--filename', '-'], JSON.stringify(eviction));
    await namespace.kubectl('delete', 'pod', deleted!.name, '--force');
    await world.until(() => exits.length === 2);
    expect(exits).toMatchObject([
      {
        isEvicted: true,
        evidence: expect.stringMatching(/evicted its pod from node\d \(EvictionByEvictionAPI/),
      },
      { isEvicted: true, evidence: 'its pod was deleted' },
    ]);
    await launcher.launch(requests[1]!);
    expect(await launcher.list()).toEqual([]);
  });

  it("runs a group's image beside the agent, and ends it with the agent", async () => {
    const world = await worldOfTest();
    const request = await requestFor(world);
    const { name } = await world.launcher.launch({
      ...request,
      config: { ...request.config, image: 'localhost/busybox:1' },
    });
    const inside = (container: string, script: string) =>
      namespace.kubectl('exec', name, '-c', container, '--', 'sh', '-c', script);
    const secrets =
      'find /data /skep-slot /secret /var/run/secrets -type f -path "*agent*" -o -name token 2>&-; true';
    await inside('agent', 'touch /skep-slot/agent/token /data/slot/shared');
    // The first job creates the pipe between the two containers.
    await inside('agent', 'SCRIPT=true CONTAINER=program /.skep/busybox sh /.skep/proxy.sh');
    expect(await inside('program', `test -p /.skep/program.jobs && ls /data/slot/shared; ${secrets}`)).toBe(
      '/data/slot/shared',
    );
    await world.launcher.kill(request.machine);
    await namespace.kubectl('wait', `pod/${name}`, '--for=jsonpath={.status.phase}=Failed', '--timeout=60s');
    await world.until(() => world.exits.length > 0);
    expect(world.exits).toEqual([{ machine: request.machine, evidence: 'killed by SIGKILL' }]);
  });

  it('deletes the pod and the secret of an ended machine, but not those of one that runs', async () => {
    const world = await worldOfTest();
    const { launcher } = world;
    const requests = await Promise.all([1, 2, 3].map((generation) => requestFor(world, { generation })));
    const [killed, stopped, running] = await Promise.all(requests.map((request) => launcher.launch(request)));
    await launcher.kill(killed!.machine);
    await namespace.kubectl('wait', `pod/${killed!.name}`, '--for=jsonpath={.status.phase}=Failed');
    await launcher.stop(stopped!.machine, { graceMs: 1_000 });
    const listed = await launcher.remains.list(clusterUid);
    expect(listed).toEqual(requests.map(({ machine }) => machine));
    for (const machine of [...listed, ...listed])
      await launcher.remains.discard(machine, { endsSlot: false, keptBuilds: [] });
    await expect
      .poll(
        async () => (await namespace.kubectl('get', 'pods,secrets', '--output=name')).split('\n'),
        patiently,
      )
      .toEqual([`pod/${running!.name}`, 'secret/skep', `secret/${running!.name}`]);
  });

  it('keeps the budgets of a cluster up to date', async () => {
    const world = await worldOfTest();
    const apply = async (minimums: Record<string, number>) => {
      await world.launcher.limitEvictions(clusterUid, new Map(Object.entries(minimums)));
      return namespace.kubectl('get', 'pdb', '--output=jsonpath={.items[*].spec.minAvailable}');
    };
    expect(await apply({ db: 2, web: 7 })).toBe('2 7');
    expect(await apply({ db: 4 })).toBe('4');
  });

  it('spreads a lasting group over zones before hosts', async () => {
    // These nodes have no kubelet. Their taint keeps other pods away.
    const own = { zoned: namespace.name };
    onTestFinished(async () => {
      await namespace.kubectl('delete', 'nodes', `--selector=zoned=${namespace.name}`);
    });
    for (const host of ['a1', 'a2', 'a3', 'b1']) {
      const name = `${namespace.name}-${host}`;
      const labels = { ...own, 'kubernetes.io/hostname': name, 'topology.kubernetes.io/zone': host[0] };
      const spec = { taints: [{ key: 'zoned', effect: 'NoSchedule' }] };
      const status = { capacity: { cpu: '4', memory: '4Gi', pods: '9' } };
      const node = { apiVersion: 'v1', kind: 'Node', metadata: { name, labels }, spec, status };
      await run('kubectl', ['create', '--filename', '-'], JSON.stringify(node));
    }
    const parts = {
      ...defaults,
      pod: { resources, nodeSelector: own, tolerations: [{ operator: 'Exists' }] },
    };
    const owner = await namespace.kubectl('get', 'secret', 'skep', '--output=jsonpath={.metadata.uid}');
    const world = await worldOfTest();
    for (const slot of ['peer-1', 'peer-2', 'peer-3', 'peer-4']) {
      const request = { ...(await requestFor(world, { slot })), rules: rulesOf({}) };
      await namespace.apply({ apiVersion: 'v1', kind: 'Pod', ...podOf(parts, request, owner, []) });
    }
    await namespace.kubectl('wait', 'pods', '--all', '--for=condition=PodScheduled');
    const hosts = await namespace.kubectl('get', 'pods', '--output=jsonpath={..nodeName}');
    const places = hosts.split(' ').map((host) => host.slice(-2));
    expect(places.filter((place) => place === 'b1')).toHaveLength(2);
    expect(new Set(places).size).toBe(3);
  });

  it('keeps the log of a machine that it stops', async () => {
    const world = await worldOfTest();
    const { machine } = await world.launcher.launch(await requestFor(world));
    await world.until(async () => (await world.launcher.logs(machine, 100)) === 'alive\n');
    await world.launcher.stop(machine, { graceMs: 30_000 });
    expect(await world.launcher.logs(machine, 8)).toBe('SIGTERM\n');
  });

  it('fences the pods of a Kubernetes node that does not respond', { timeout: 300_000 }, async () => {
    // This node has no kubelet. Its taint keeps other pods away.
    const labels = { dead: namespace.name };
    const capacity = { cpu: '4', memory: '4Gi', pods: '9' };
    const spec = { taints: [{ key: 'dead', effect: 'NoSchedule' }] };
    const metadata = { name: namespace.name, labels };
    const node = { apiVersion: 'v1', kind: 'Node', metadata, spec, status: { capacity } };
    await run('kubectl', ['create', '--filename', '-'], JSON.stringify(node));
    onTestFinished(
      async () => void (await namespace.kubectl('delete', 'node', namespace.name, '--ignore-not-found')),
    );
    const pod = { resources, nodeSelector: labels, tolerations: [{ operator: 'Exists' }] };
    const world = await worldOfTest({ pod, fenceMs: 2_000 });
    const request = await requestFor(world);
    await expect(world.launcher.launch(request)).rejects.toMatchObject({
      code: 'no-capacity',
      message: expect.stringContaining(`${namespace.name} did not accept the pod`),
    });
    expect(await namespace.kubectl('get', 'pods', '--output', 'name')).toBe('');

    // Now the launcher only stops a pod, which stays `Terminating` until the deadline.
    const second = await requestFor(world, { generation: 2 });
    const container = { name: 'agent', image: 'none', securityContext: restricted };
    await namespace.apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: containerName(second.machine), labels: { 'skep.control-api': 'skep' } },
      spec: { nodeName: namespace.name, tolerations: pod.tolerations, containers: [container] },
    });
    const launcher = world.restart();
    const stopWithProof = () => launcher.stop(second.machine, { graceMs: 0, needsProof: true });
    await expect(stopWithProof()).rejects.toThrow('does not confirm the end');
    expect(await namespace.kubectl('get', 'pods', '--output', 'name')).not.toBe('');
    await launcher.stop(second.machine, { graceMs: 0 });
    expect(await namespace.kubectl('get', 'pods', '--output', 'name')).toBe('');
    await expect(stopWithProof()).rejects.toThrow('deleted by force');

    // The next control API has not seen that deletion. Its end check must not outlast a deletion either.
    const trace = JSON.stringify({ cluster: 'lab', node: namespace.name, shutdownMs: 0 });
    const next = world.restart();
    const stopUnseen = () => next.stop(second.machine, { graceMs: 0, needsProof: true, trace });
    await expect(stopUnseen()).rejects.toThrow(`${namespace.name} does not confirm the end`);
    expect(await namespace.kubectl('delete', 'pods', '--all', '--timeout=30s')).toContain('end-check');
    await namespace.kubectl('delete', 'node', namespace.name);
    await expect.poll(stopUnseen, patiently).toBeUndefined();
  });

  it('has proof of the end of a pod that was deleted while the control API was away', async () => {
    const world = await worldOfTest();
    const { machine, name, trace } = await world.launcher.launch(await requestFor(world));
    world.launcher.close();
    await namespace.kubectl('delete', 'pod', name);
    await world.restart().stop(machine, { graceMs: 1_000, needsProof: true, trace });
    expect(await namespace.kubectl('get', 'pods', '--output', 'name')).toBe('');
  });

  it.each(['Skep', 'kubectl'])('has proof of the end after a graceful deletion by %s', async (who) => {
    const world = await worldOfTest();
    const { machine, name } = await world.launcher.launch(await requestFor(world));
    if (who === 'kubectl') await namespace.kubectl('delete', 'pod', name);
    await expect(world.launcher.stop(machine, { graceMs: 1_000, needsProof: true })).resolves.toBeUndefined();
  });

  it('names the path that a firewall blocks', async () => {
    const world = await worldOfTest({ testNetwork: true });
    const request = await requestFor(world);
    const launch = (clusterUid: string, port: number) => {
      const config = { ...request.config, apiUrl: `https://10.200.0.1:${port}` };
      const machine = machineRef(world.compute, { ...request.machine, clusterUid });
      return expect.poll(
        () => world.launcher.launch({ ...request, machine, config }).catch(String),
        patiently,
      );
    };
    // Other tests share the Kubernetes nodes, so only the pods that contact this control API lose their UDP.
    const firewall = (action: string, source: string) => {
      const rule = `iptables ${action} FORWARD -p udp -s ${source} -j DROP`.split(' ');
      for (const node of ['1', '2']) execFileSync('on-node', [node, ...rule]);
    };
    const sources: string[] = [];
    const api = createServer((socket) => {
      const source = socket.resume().on('error', () => undefined).remoteAddress!;
      firewall('-I', source);
      sources.push(source);
    }).listen(0, '10.200.0.1');
    await once(api, 'listening');
    onTestFinished(() => {
      api.close();
      for (const source of sources) firewall('-D', source);
    });
    const { port } = api.address() as AddressInfo;
    await Promise.all([
      launch('a'.repeat(32), port).toMatch(/blocks UDP between pods .*(node1 and node2|node2 and node1)/),
      launch('b'.repeat(32), 1).toMatch(/blocks TCP to the control API at 10.200.0.1:1 /),
    ]);
  });

  it('refuses with the reason of Kubernetes', async () => {
    const refusal = async (slot: string, options: Partial<KubernetesLauncherOptions>, config = {}) => {
      const world = await worldOfTest(options);
      const request = await requestFor(world, { slot });
      for (;;) {
        const launch = world.launcher.launch({ ...request, config: { ...request.config, ...config } });
        const { code, message } = await launch.catch((error) => error);
        if (code !== 'not-launched') return `${code}: ${message}`;
      }
    };
    expect(
      await Promise.all([
        refusal('peer-1', { pod: { resources, nodeSelector: { gpu: 'yes' } } }),
        refusal('peer-2', { pod: { resources, imagePullPolicy: 'Never' }, image: 'missing:1' }),
        refusal('peer-3', {}, { shapesInKernel: true }),
      ]),
    ).toEqual([
      expect.stringMatching(/^refused: Unschedulable: 0\/\d nodes are available/),
      expect.stringMatching(/^refused: ErrImageNeverPull: .*missing:1/),
      expect.stringMatching(/^refused: .*violates PodSecurity.*needs NET_ADMIN/),
    ]);
  });
});
