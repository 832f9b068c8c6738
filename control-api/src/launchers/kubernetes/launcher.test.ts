/** The launcher against a fake API server, for errors that a real one does not make on demand. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Clock } from '@skep/host';
import { describe, expect, it, onTestFinished } from 'vitest';
import { WebSocketServer } from 'ws';
import { serverIdentity } from '../../deployment/certificate.ts';
import { FaultDelayed, type MachineExit } from '../../ports/launcher.ts';
import { createVirtualHost } from '../../testing/virtual-host.ts';
import { requestFor } from '../testing/fixture-machine.ts';
import { KubernetesLauncher, type KubernetesLauncherOptions } from './launcher.ts';

const identity = await serverIdentity(new Uint8Array(32).fill(1), '127.0.0.1');
const SPEED = 50;
/** The launcher's seconds pass quickly. */
const clock: Clock = {
  now: () => performance.now() * SPEED,
  wallTime: () => performance.now() * SPEED,
  setTimer(ms, callback) {
    const timer = setTimeout(callback, ms / SPEED);
    return { cancel: () => clearTimeout(timer) };
  },
};
const inState = (state: object) => ({
  podIP: '10.0.0.1',
  startTime: 'now',
  containerStatuses: [{ name: 'agent', state }],
});
const running = inState({ running: {} });
const unschedulable = { conditions: [{ reason: 'Unschedulable', message: '0/2 nodes are available.' }] };
type Manifest = { metadata: { name: string; labels: Record<string, string> }; spec?: object };

async function createWorld(options: Partial<KubernetesLauncherOptions> = {}) {
  const objects = new Map<string, Manifest>([
    ['secrets/skep', { metadata: { uid: '1', labels: { 'app.kubernetes.io/name': 'skep' } } } as never],
  ]);
  const watchers: ServerResponse[] = [];
  const publish = (type: string, object: object) => {
    for (const watcher of watchers) watcher.write(`${JSON.stringify({ type, object })}\n`);
  };
  const fake = {
    requests: [] as { line: string; atMs: number }[],
    /** The next requests that match get these errors, one each. */
    errors: [] as { to: RegExp; status: number; retryAfter?: number }[],
    execStatus: '{"status":"Success"}',
    statusOf: (_name: string): object => running,
    pods: () => [...objects].flatMap(([path, object]) => (path.startsWith('pods/') ? object : [])),
    updatePods() {
      for (const pod of fake.pods())
        publish('MODIFIED', Object.assign(pod, { status: fake.statusOf(pod.metadata.name) }));
    },
  };
  const server = createServer(
    {
      key: identity.key,
      cert: identity.certificate,
      shouldUpgradeCallback: () => !fake.errors[0]?.to.test('exec'),
    },
    async (request, response) => {
      const url = new URL(request.url!, 'https://fake');
      const path = url.pathname.replace('/api/v1/namespaces/lab/', '');
      const line = `${request.method} ${path}`;
      fake.requests.push({ line, atMs: clock.now() });
      const answer = (body: object | undefined, status = body ? 200 : 404, headers = {}) =>
        void response.writeHead(status, headers).end(JSON.stringify(body ?? {}));
      if (fake.errors[0]?.to.test(line)) {
        const { status, retryAfter } = fake.errors.shift()!;
        return answer(
          { message: `error ${status}` },
          status,
          retryAfter ? { 'retry-after': retryAfter } : {},
        );
      }
      if (url.searchParams.has('watch')) {
        watchers.push(response);
        return fake.updatePods();
      }
      if (line === 'GET pods') return answer({ items: fake.pods(), metadata: {} });
      if (request.method === 'GET') return answer(objects.get(path));
      if (request.method === 'DELETE') {
        const selector = url.searchParams.get('labelSelector')?.split(',');
        for (const pod of fake.pods()) {
          const { name, labels } = pod.metadata;
          const own = Object.entries(labels).map((pair) => pair.join('='));
          if (path !== `pods/${name}` && !selector?.every((pair) => own.includes(pair))) continue;
          objects.delete(`pods/${name}`);
          publish('DELETED', pod);
        }
        return answer({});
      }
      const { stringData: data, ...object } = JSON.parse(await text(request));
      const key = `${path}/${object.metadata.name}`;
      if (objects.has(key)) return answer({}, 409);
      object.metadata.creationTimestamp = new Date(clock.wallTime()).toISOString();
      objects.set(key, { ...object, data, spec: { ...object.spec, nodeName: 'node1' } });
      fake.updatePods();
      answer(objects.get(key));
    },
  );
  new WebSocketServer({ server }).on('connection', (socket) => {
    fake.requests.push({ line: 'GET exec', atMs: clock.now() });
    // The command's output must not count as its status, and the status may arrive in several frames.
    socket.send(Buffer.from('\x02{"status":"Success"}'));
    socket.send(Buffer.from(`\x03${fake.execStatus.slice(0, 5)}`), { fin: false });
    socket.send(Buffer.from(fake.execStatus.slice(5)));
    socket.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const credentials = mkdtempSync(join(tmpdir(), 'skep-account-'));
  writeFileSync(join(credentials, 'token'), 'token');
  writeFileSync(join(credentials, 'ca.crt'), identity.certificate);
  const host = { ...createVirtualHost().host, clock };
  const launcher = new KubernetesLauncher(
    { host },
    {
      server: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
      credentials,
      namespace: 'lab',
      release: 'skep',
      image: 'skep:1',
      testNetwork: false,
      pod: { resources: { limits: { memory: '1Gi' } } },
      scheduleTimeoutSeconds: 900,
      fenceMs: 600_000,
      ...options,
    },
  );
  const exits: MachineExit[] = [];
  launcher.watch((exit) => exits.push(exit));
  onTestFinished(() => {
    launcher.close();
    server.close().closeAllConnections();
    rmSync(credentials, { recursive: true });
  });
  const world = { launcher, compute: host.compute };
  const [request, second] = [await requestFor(world), await requestFor(world, { slot: 'peer-2' })];
  return { fake, launcher, exits, request, second, machine: request.machine };
}

describe('a service account', () => {
  it('reaches the pod, without a token for Kubernetes', async () => {
    const { fake, launcher, request } = await createWorld();
    await launcher.launch({ ...request, config: { ...request.config, serviceAccount: 'backup' } });
    expect(fake.pods()).toMatchObject([
      { spec: { serviceAccountName: 'backup', automountServiceAccountToken: false } },
    ]);
  });

  it('is refused if it belongs to any release of Skep', async () => {
    const { launcher } = await createWorld();
    await launcher.api.create('secrets', {
      metadata: { name: 'other', labels: { 'app.kubernetes.io/name': 'skep' } },
    });
    await launcher.api.create('secrets', { metadata: { name: 'backup' } });
    for (const name of ['skep', 'other'])
      expect(await launcher.serviceAccountRefusal(name)).toContain('belongs to a control API');
    for (const name of ['backup', 'default'])
      expect(await launcher.serviceAccountRefusal(name)).toBeUndefined();
  });
});

describe('a launch', () => {
  it('waits for an autoscaler, and says why', async () => {
    const { fake, launcher, request } = await createWorld();
    fake.statusOf = () => unschedulable;
    await expect(launcher.launch(request)).rejects.toMatchObject({
      code: 'no-room',
      message: expect.stringMatching(/0\/2 nodes are available.*autoscaler/),
    });
    fake.statusOf = () => running;
    fake.updatePods();
    expect(await launcher.launch(request)).toMatchObject({ host: '10.0.0.1' });
  });

  it('is refused when the time for the autoscaler is over', async () => {
    const { fake, launcher, request } = await createWorld({ scheduleTimeoutSeconds: 1 });
    fake.statusOf = () => unschedulable;
    await expect(launcher.launch(request)).rejects.toMatchObject({ code: 'refused' });
  });

  it('is refused without that wait if a right is missing', async () => {
    const { fake, launcher, request } = await createWorld();
    fake.errors = Array(10).fill({ to: /POST pods/, status: 403 });
    await expect(launcher.launch(request)).rejects.toMatchObject({ code: 'refused' });
  });

  it('succeeds after the first list of pods has failed', async () => {
    const { fake, launcher, request } = await createWorld();
    fake.errors = [{ to: /GET pods$/, status: 503 }];
    await expect(launcher.launch(request)).rejects.toMatchObject({ code: 'not-launched' });
    await launcher.launch(request);
  });

  it("adds the operator's settings to the pod, and keeps Skep's own labels", async () => {
    const own = {
      labels: { team: 'a', 'skep.slot': 'x' },
      annotations: { b: 'c' },
      priorityClassName: 'low',
    };
    const pod = { ...own, diskLimit: '2Gi', resources: { limits: { memory: '1Gi' } } };
    const { fake, launcher, request } = await createWorld({ pod });
    await launcher.launch(request);
    const volumes = expect.arrayContaining([{ name: 'disk', emptyDir: { sizeLimit: '2Gi' } }]);
    expect(fake.pods()).toMatchObject([
      {
        metadata: { labels: { team: 'a', 'skep.slot': 'peer-1' }, annotations: { b: 'c' } },
        spec: { priorityClassName: 'low', volumes },
      },
    ]);
  });

  it("keeps the network's container within the operator's limit of CPU", async () => {
    const pod = { resources: { limits: { cpu: '500m', memory: '1Gi' } } };
    const { fake, launcher, request } = await createWorld({ pod });
    await launcher.launch({ ...request, config: { ...request.config, shapesInKernel: true } });
    const limited = { resources: { limits: { cpu: '500m' } } };
    expect(fake.pods()).toMatchObject([{ spec: { containers: [limited, limited] } }]);
  });
});

describe('the network test', () => {
  const endingWith = (terminated: object) => (name: string) =>
    name.includes('network-test-2') ? inState({ terminated }) : running;

  it('runs once for a cluster, and removes its pods', async () => {
    const { fake, launcher, request, second } = await createWorld({ testNetwork: true });
    fake.statusOf = endingWith({ exitCode: 0 });
    await Promise.all([launcher.launch(request), launcher.launch(second)]);
    expect(fake.requests.filter(({ line }) => line === 'POST pods')).toHaveLength(4);
    expect(fake.pods()).toHaveLength(2);
  });

  it.each([
    [{ exitCode: 3, message: 'UDP between pods' }, /blocks UDP between pods/],
    [{ exitCode: 127 }, /could not be completed: .*127/],
  ])('starts no node after %o', async (end, message) => {
    const { fake, launcher, request } = await createWorld({ testNetwork: true });
    fake.statusOf = endingWith(end);
    const refusal = { code: 'refused', message: expect.stringMatching(message) };
    await expect(launcher.launch(request)).rejects.toMatchObject(refusal);
    expect(fake.pods()).toEqual([]);
    fake.statusOf = endingWith({ exitCode: 0 });
    await launcher.launch(request);
  });
});

describe('a fault', () => {
  it('is sent again after Retry-After', { tags: ['slow'] }, async () => {
    const { fake, launcher, request, machine } = await createWorld();
    await launcher.launch(request);
    fake.errors = [{ to: /exec/, status: 429, retryAfter: 40 }];
    await expect(launcher.pause(machine)).rejects.toThrow(FaultDelayed);
    await expect.poll(() => launcher.pause(machine), { timeout: 30_000 }).toBeUndefined();
    const [first, second] = fake.requests.filter(({ line }) => line.endsWith('exec'));
    expect(second!.atMs - first!.atMs).toBeGreaterThan(39_000);
  });

  it.each([401, 429, 503])('is not done after HTTP %i, and its pod stays', async (status) => {
    const { fake, launcher, exits, request, machine } = await createWorld({ fenceMs: 0 });
    await expect.poll(() => launcher.launch(request), { timeout: 30_000 }).toBeDefined();
    fake.errors = Array(100).fill({ to: /exec/, status });
    await expect(launcher.pause(machine)).rejects.toThrow(FaultDelayed);
    await expect(launcher.kill(machine)).rejects.toThrow(FaultDelayed);
    expect([fake.pods().length, exits]).toEqual([1, []]);
  });

  it('is not done if `kill` fails in the pod', async () => {
    const { fake, launcher, request, machine } = await createWorld();
    await launcher.launch(request);
    const exitWith = (code: number) =>
      `{"message":"exit code ${code}","reason":"NonZeroExitCode","details":{"causes":[{"reason":"ExitCode","message":"${code}"}]}}`;
    fake.execStatus = exitWith(1);
    await expect(launcher.kill(machine)).rejects.toThrow(FaultDelayed);
    fake.execStatus = exitWith(137);
    await launcher.kill(machine);
  });

  it('ends as an eviction if the Kubernetes node stays unreachable', { tags: ['slow'] }, async () => {
    const { fake, launcher, exits, request, machine } = await createWorld({ fenceMs: 20_000 });
    await launcher.launch(request);
    fake.errors = Array(100).fill({ to: /exec/, status: 500 });
    await expect(launcher.pause(machine)).rejects.toThrow(FaultDelayed);
    await expect.poll(() => launcher.pause(machine), { timeout: 30_000 }).toBeUndefined();
    expect([fake.pods(), exits]).toMatchObject([[], [{ isEvicted: true }]]);
  });
});
