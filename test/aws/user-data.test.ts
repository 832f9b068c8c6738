/** Boots a node's user data with real cloud-init, systemd and Docker. */
import { execFileSync } from 'node:child_process';
import { type ApiClient, createApiClient, isUpdating, runnerAbilities } from '@skep/contract';
import {
  type ControlApi,
  createControlApi,
  type LaunchRequest,
  type MachineRef,
  MemoryStore,
  type SlotAddresses,
  withSlotHost,
} from '@skep/control-api';
import { MemoryLauncher } from '@skep/control-api/testing';
import type { HttpServer } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { renderNodeUserData } from '@skep/lambdas/user-data';
import Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { askFreezer } from '../../control-api/src/launchers/aws/freezer.ts';
import { createVpcNetwork, type VpcNetwork } from '../../tools/aws-local/account/vpc-network.ts';
import { productImage } from '../containers/image.ts';
import { fetchOnNewConnection } from '../setup/fetch.ts';
import { Machine, until } from './machine/machines.ts';
import { Registry } from './machine/registry.ts';

const TIMEOUT_MS = 600_000;
const CLUSTER = 'bees';
const ADMIN_TOKEN = 'admin-token-of-the-tests';
const AGENT_CONFIG = '/var/lib/skep/machine/agent.json';
const host = createNodeHost();
const { clock } = host;
const CLAIM = '/var/lib/skep/machine/machine.json';
/** It needs a second to save its data. */
const PROGRAM = `trap 'sleep 1; echo saved >"$SKEP_DATA/state"' TERM; python3 -m http.server 80 & wait`;

/** Allocates fixed addresses. The test starts the machines itself from the recorded launch requests. */
class FixedAddresses extends MemoryLauncher {
  readonly abilities = runnerAbilities.aws;
  readonly nodeRanges: readonly string[];
  readonly #hosts: readonly string[];
  constructor(hosts: readonly string[]) {
    super();
    this.#hosts = hosts;
    this.nodeRanges = [`${hosts[0]}-${hosts.at(-1)}`];
  }

  override async allocate(): Promise<readonly SlotAddresses[]> {
    return this.#hosts.map((host) => ({ listen: { host, port: 6881 }, ringPort: 6882, healthPort: 6883 }));
  }

  override async pause(machine: MachineRef, host?: string): Promise<void> {
    await askFreezer(clock, host!, 'pause', machine);
  }

  override async resume(machine: MachineRef, host?: string): Promise<void> {
    await askFreezer(clock, host!, 'resume', machine);
  }

  launched(slot = 'bootstrap-1'): LaunchRequest | undefined {
    return this.living(slot);
  }
}

describe('user data of a node, on a machine', { timeout: TIMEOUT_MS }, () => {
  const name = `skep-user-data-${process.pid}`;
  const machines: Machine[] = [];
  let network: VpcNetwork;
  let registry: Registry;
  let image: string;
  let server: HttpServer;
  let api: ControlApi;
  let client: ApiClient;
  let launcher: FixedAddresses;
  let peer: Machine;
  let node: Machine;
  let withoutImage: Machine;

  const machine = (which: string, address: string, userData: string): Machine => {
    const made = new Machine(`${name}-${which}`, { network: name, address, userData });
    machines.push(made);
    return made;
  };
  const address = (last: number) => network.gateway.replace(/\.1$/, `.${last}`);

  beforeAll(async () => {
    network = await createVpcNetwork({ docker: new Docker() }, name);
    registry = await Registry.start();
    image = registry.push(productImage(), network.gateway);
    launcher = new FixedAddresses([address(10), address(12)]);
    const store = new MemoryStore();
    api = await createControlApi(
      { host, store, journal: store, launcher },
      {
        adminToken: ADMIN_TOKEN,
        version: 'test',
        baseUrl: () => `http://${network.gateway}:${server.local.port}`,
        masterSecret: host.random.bytes(32),
        joinTimeoutMs: TIMEOUT_MS,
      },
    );
    server = await host.http.serve({ host: network.gateway, port: 0 }, api.handler);
    await api.start();
    const baseUrl = `http://${network.gateway}:${server.local.port}`;
    client = createApiClient({ baseUrl, token: ADMIN_TOKEN, fetch: fetchOnNewConnection });
    const groups = {
      web: { image, command: PROGRAM, ready: { tcp: 80, withinMs: 280_000 } },
    };
    const patience = { graceMs: TIMEOUT_MS, orphanMs: TIMEOUT_MS };
    await client.createCluster({ body: { name: CLUSTER, bootstrap: 1, groups, ...patience } });
    await until(
      () => launcher.machines.size === 2,
      () => 'nothing was launched',
    );
    const config = withSlotHost(launcher.launched()!.config);
    node = machine('node', address(10), renderNodeUserData({ image, config }));
    peer = machine(
      'peer',
      address(12),
      renderNodeUserData({ image, config: withSlotHost(launcher.launched('web-1')!.config) }),
    );
    const missing = image.replace(/[0-9a-f]{64}$/, '0'.repeat(64));
    withoutImage = machine('hopeless', address(11), renderNodeUserData({ image: missing, config }));
  }, TIMEOUT_MS);

  afterAll(async () => {
    for (const each of machines) each.remove();
    await api?.stop();
    await server?.close();
    await registry?.stop();
    await network?.remove();
    await host.close();
  }, TIMEOUT_MS);

  it('starts a locked-down agent that joins and serves', async () => {
    const serves = async () => {
      const [found] = await client.listNodes({ params: { cluster: CLUSTER } });
      return found?.state === 'serving';
    };
    await until(serves, () => `the node is not serving: ${node.console()}`);
    const { Config, HostConfig } = JSON.parse(node.run('docker', 'inspect', 'skep-agent'))[0];
    expect(HostConfig).toMatchObject({
      ReadonlyRootfs: true,
      CapDrop: ['ALL'],
      NetworkMode: 'host',
      Privileged: false,
      SecurityOpt: ['no-new-privileges'],
    });
    expect(Config).toMatchObject({ User: '10001:10001', Image: image });
    expect(node.run('docker', 'info', '--format', '{{.CgroupDriver}} {{.CgroupVersion}}')).toBe(
      'systemd 2\n',
    );
  });

  it('blocks the agent’s access to the instance metadata service', () => {
    expect(node.run('iptables', '--list-rules', 'OUTPUT')).toMatch(
      /-d 169\.254\.169\.254\/32 .*10001 -j REJECT/,
    );
  });

  it('keeps secrets in private files and out of logs, arguments and the environment', () => {
    const { joinSecret } = launcher.launched()!.config;
    expect(node.run('stat', '--format', '%a %u', AGENT_CONFIG)).toBe('600 10001\n');
    const places = [
      node.console(),
      node.run('journalctl', '--no-pager', '--output', 'export'),
      node.run('sh', '-c', 'cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null | tr "\\0" "\\n"'),
      node.run('docker', 'inspect', 'skep-agent'),
      node.run('docker', 'logs', 'skep-agent'),
    ];
    expect(places.filter((text) => text.includes(joinSecret))).toEqual([]);
    // cloud-init keeps copies of the user data. Only their owner may read them.
    const holders = node.run(
      'sh',
      '-c',
      `grep --recursive --files-with-matches --exclude-dir=overlay2 ${joinSecret} /var /etc /run /usr || true`,
    );
    const readable = holders
      .split('\n')
      .filter((path) => path !== '' && !path.startsWith('/var/lib/docker/'))
      .filter((path) => !/^(600|400) /.test(node.run('stat', '--format', '%a %n', path)));
    expect(readable).toEqual([]);
  });

  const params = { cluster: CLUSTER };
  const peerView = async () => (await client.listNodes({ params })).find(({ role }) => role === 'program')!;
  const inspect = (container: string) => JSON.parse(peer.run('docker', 'inspect', `skep-${container}`))[0];
  const connects = (from: Machine, to: string, port: number) =>
    from.run('bash', '-c', `timeout 2 bash -c '</dev/tcp/${to}/${port}' && echo yes || true`) === 'yes\n';
  /** Whether the other machine can connect to the peer's program. */
  const isReachable = () => connects(node, address(12), 80);

  it('runs the image of a group, which even as root gets no secrets and no metadata', async () => {
    await until(
      async () => (await peerView()).state === 'serving',
      () => peer.console(),
    );
    expect(['agent', 'program', 'network'].map((name) => inspect(name).HostConfig.CapAdd?.join())).toEqual([
      undefined,
      undefined,
      expect.stringMatching(/^(CAP_)?NET_ADMIN$/),
    ]);
    // The image's own command follows the script.
    expect(inspect('program').Config.Cmd.slice(2)).toEqual(['tini', '--', 'agent']);
    // This address stands for the metadata service. Root reaches the program there, so only the rule can refuse.
    // The source must be another address, or the rule would also refuse the program's replies.
    peer.run('ip', 'route', 'add', 'local', '169.254.169.254', 'dev', 'lo', 'src', address(12));
    const connect = '(</dev/tcp/169.254.169.254/80) 2>/dev/null && echo metadata';
    expect(peer.run('bash', '-c', connect)).toBe('metadata\n');
    const secrets =
      'find /run/skep /data/slot/agent /skep-slot/agent /proc/[0-9]*/root/run/skep -type f 2>/dev/null';
    const seenBy = (name: string, user: string) =>
      peer.run(
        'docker',
        'exec',
        '--user',
        user,
        `skep-${name}`,
        'bash',
        '-c',
        `${connect}; ${secrets}; true`,
      );
    expect(seenBy('agent', '10001:10001')).toContain('/skep-slot/agent/');
    expect(['0', '1234'].map((user) => seenBy('program', user))).toEqual(['', '']);
    expect(inspect('program').HostConfig.CapDrop.join()).toMatch(/^(CAP_)?NET_RAW$/);
    expect((await peerView()).instance?.cpuMs).toBeGreaterThan(0);
  });

  it('gives the program its host name, the names of the nodes and the port of the freezer', () => {
    const script = 'uname -n; getent hosts web-1; test -w /etc/hosts || echo read-only';
    const seen = peer.run('docker', 'exec', 'skep-program', 'sh', '-c', script);
    expect(seen.trim().split(/\s+/)).toEqual(['web-1', address(12), 'web-1', 'read-only']);
    const listens = (at: Machine) => /:0018 0+:0000 0A/.test(at.run('cat', '/proc/net/tcp'));
    expect([node, peer].map(listens)).toEqual([true, false]);
  });

  it('tells the agent the limit for the memory of its program', () => {
    const { Env } = inspect('agent').Config;
    expect(Env).toContainEqual(expect.stringMatching(/^SKEP_MEMORY_BYTES=\d{9,}$/));
  });

  it('lets the kernel kill the program before the agent', () => {
    const scoreOf = (word: string) =>
      peer.run(
        'sh',
        '-c',
        `cat "$(dirname "$(grep -lsx -z '${word}' /proc/[0-9]*/cmdline | tail -n 1)")/oom_score_adj"`,
      );
    expect(Number(scoreOf('http[.]server'))).toBeGreaterThan(Number(scoreOf('/usr/local/bin/agen[t]')));
  });

  it('applies a partition in the kernel, and pauses a node and a program meanwhile', async () => {
    const inject = (kind: 'partition' | 'pause', slot = 'web-1') =>
      client.injectFault({ params, body: { kind, nodes: [slot], forMs: TIMEOUT_MS } });
    const arePaused = (wanted: boolean) => () =>
      node.run('docker', 'inspect', '--format', '{{.State.Paused}}', 'skep-agent') === `${wanted}\n` &&
      peer.run('sh', '-c', 'cat /proc/[0-9]*/stat 2>&-; true').includes('(python3) T') === wanted;
    expect(isReachable()).toBe(true);
    const partition = await inject('partition');
    await until(
      () => !isReachable(),
      () => peer.console(),
    );
    const pauses = [await inject('pause'), await inject('pause', 'bootstrap-1')];
    await until(arePaused(true), () => peer.run('journalctl', '--no-pager', '--lines', '30'));
    for (const { id } of [...pauses, partition])
      await client.cancelFault({ params: { ...params, fault: id } });
    await until(arePaused(false), () => 'the node is still paused');
    await until(isReachable, () => peer.console());
  });

  it.each([{ kind: 'partition' }, { kind: 'degrade', lossRate: 1 }] as const)(
    'keeps its way to the services of AWS during a fault: %j',
    async (fault) => {
      // The registry stands for CloudWatch. Unlike the control API, it has an address outside the VPC.
      const other = await createVpcNetwork({ docker: new Docker() }, `${name}-outside`);
      onTestFinished(other.remove);
      const outside = other.gateway;
      expect(connects(peer, outside, registry.port)).toBe(true);
      const { id } = await client.injectFault({
        params,
        body: { ...fault, nodes: ['web-1'], forMs: 30_000 },
      });
      await until(
        () =>
          /drop/.test(
            peer.run(
              'docker',
              'exec',
              'skep-network',
              'sh',
              '-c',
              'nft list ruleset | grep -A1 "chain path" || true',
            ),
          ),
        () => peer.console(),
      );
      expect.soft([isReachable(), connects(peer, outside, registry.port)]).toEqual([false, true]);
      await client.cancelFault({ params: { ...params, fault: id } });
      await until(isReachable, () => peer.console());
    },
  );

  it('takes ten images on one machine, keeps two, and refuses one that the spec does not name', async () => {
    const push = (version: number) => {
      const input = `FROM ${productImage()}\nENV VERSION=${version}\n`;
      const id = execFileSync('docker', ['build', '--quiet', '-'], { input, encoding: 'utf8' }).trim();
      return registry.push(id, network.gateway);
    };
    const { spec } = await client.getCluster({ params });
    async function deploy(groupImage: string): Promise<void> {
      const web = { ...spec.groups!.web, image: groupImage, minReadyMs: 1_000 };
      await client.applySpec({ params, body: { ...spec, groups: { web } } });
      const update = () => client.getUpdate({ params });
      await until(
        async () => !isUpdating(await update()),
        () => peer.run('docker', 'logs', '--tail', '20', 'skep-agent'),
      );
      expect(await update()).toMatchObject({ state: 'complete' });
    }
    const versions = Array.from({ length: 11 }, (_, version) => push(version));
    const pulled = () => {
      const digests = peer.run('docker', 'images', '--digests', '--format', '{{.Digest}}').split('\n');
      return versions.filter((each) => digests.includes(each.split('@')[1]!));
    };
    const other = versions.pop()!;
    for (const version of versions) await deploy(version);
    await expect.poll(pulled, { timeout: 30_000 }).toEqual(versions.slice(-2));
    expect(await peerView()).toMatchObject({ generation: 1, program: { image: versions[9] } });
    expect(isReachable()).toBe(true);

    const request = JSON.stringify({
      action: 'prepare',
      image: other,
      specVersion: 99,
      imageGrant: '0'.repeat(64),
    });
    const ask = `import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect('/run/skep/images.sock')
s.sendall(sys.argv[1].encode() + b'\\n'); print(s.recv(999).decode())`;
    const asAgent = (...command: string[]) => peer.run('docker', 'exec', 'skep-agent', ...command);
    expect(asAgent('python3', '-c', ask, request)).toContain('has not allowed this image');
    expect(asAgent('sh', '-c', 'cat /run/skep/*.json')).not.toContain(
      launcher.launched('web-1')!.config.imageKey,
    );
    expect(pulled()).toEqual(versions.slice(-2));

    await registry.stop();
    await deploy(versions[8]!);
    peer.run('rm', '/var/lib/skep/data/slot/program/state');
  });

  it('lets the program save its data in a shutdown, and does not blame it', async () => {
    peer.run('systemctl', 'poweroff', '--no-block');
    await peer.off();
    const events = await client.listEvents({ params, query: { limit: 1_000 } });
    expect.soft(events.map(({ kind }) => kind)).not.toContain('program-failed');
    expect(peer.read('/var/lib/skep/data/slot/program/state')).toBe('saved\n');
  });

  it('powers off when the cluster is deleted', async () => {
    await client.deleteCluster({ params: { cluster: CLUSTER } });
    await node.off();
    // The reason depends on whether the deletion has finished when the agent next reports.
    expect(node.console()).toMatch(/"message":"ended","reason":"(over|drained)"/);
  });

  it('powers off after a restart instead of running the agent again', async () => {
    const lived = node.read(CLAIM);
    node.start();
    await node.off();
    expect(node.read(CLAIM)).toBe(lived);
  });

  it('powers off if the image cannot be pulled', async () => {
    await withoutImage.off();
    expect(withoutImage.console()).toContain(
      'the agent could not be started (status 1), so this instance powers itself off',
    );
  });
});
