/** Boots a node's user data with real cloud-init, systemd and Docker. */
import { type ApiClient, createApiClient } from '@skep/contract';
import {
  type ControlApi,
  createControlApi,
  type LaunchRequest,
  MemoryStore,
  type SlotAddresses,
  withSlotHost,
} from '@skep/control-api';
import { MemoryLauncher } from '@skep/control-api/testing';
import { renderNodeUserData } from '@skep/lambdas/user-data';
import type { HttpServer } from '@skep/p2p-core/host';
import { createNodeHost } from '@skep/p2p-core/host/node';
import Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { productImage } from '../containers/image.ts';
import { Machine, until } from './machine/machines.ts';
import { Registry } from './machine/registry.ts';
import { createVpcNetwork, type VpcNetwork } from './vpc-network.ts';

const TIMEOUT_MS = 600_000;
const CLUSTER = 'bees';
const ADMIN_TOKEN = 'admin-token-of-the-tests';
const AGENT_CONFIG = '/var/lib/skep/machine/agent.json';
const CLAIM = '/var/lib/skep/machine/machine.json';

/** Allocates one fixed address. The test starts the machine itself from the recorded launch request. */
class OneAddress extends MemoryLauncher {
  readonly #host: string;
  constructor(host: string) {
    super();
    this.#host = host;
  }

  override async allocate(): Promise<readonly SlotAddresses[]> {
    return [{ listen: { host: this.#host, port: 6881 }, ringPort: 6882, healthPort: 6883 }];
  }

  launched(): LaunchRequest | undefined {
    return this.living('bootstrap-1');
  }
}

describe('user data of a node, on a machine', { timeout: TIMEOUT_MS }, () => {
  const name = `skep-user-data-${process.pid}`;
  const host = createNodeHost();
  const machines: Machine[] = [];
  let network: VpcNetwork;
  let registry: Registry;
  let image: string;
  let server: HttpServer;
  let api: ControlApi;
  let client: ApiClient;
  let launcher: OneAddress;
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
    launcher = new OneAddress(address(10));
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
    client = createApiClient({ baseUrl, token: ADMIN_TOKEN, fetch });
    await client.createCluster({ body: { name: CLUSTER, bootstrap: 1, peers: 0 } });
    await until(
      () => launcher.launched() !== undefined,
      () => 'nothing was launched',
    );
    const config = withSlotHost(launcher.launched()!.config);
    node = machine('node', address(10), renderNodeUserData({ image, config }));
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
