/**
 * Three control APIs in the simulator: with a cluster, with a seedbox, and with a cluster of programs.
 * Their disks, network and
 * machines are simulated, so no request can touch a real path, host or process. They contain the resources
 * that the examples of the OpenAPI document name.
 */

import { AGENT_HEADER, type ApiClient, createApiClient, currentAgent } from '@skep/contract';
import { examples, parameterExamples } from '@skep/contract/openapi/examples';
import * as the from '@skep/contract/openapi/schema-examples';
import {
  type ControlApiComponents,
  createControlApi,
  type ImageBuilder,
  LaunchError,
  MemoryStore,
  type PackStore,
  type SlotAddresses,
  type Studies,
} from '@skep/control-api';
import type { HttpHandler } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { Fleet, fleetPresets, type SimHost, SimLauncher, SimWorld } from '@skep/sim';
import { Gateway } from '../../control-api/src/seedbox/gateway.ts';
import { Seedbox } from '../../control-api/src/seedbox/seedbox.ts';
import { Uploads } from '../../control-api/src/seedbox/uploads.ts';
import { MemoryLauncher } from '../../control-api/src/testing/memory-launcher.ts';

export const ADMIN_TOKEN = 'admin-token-of-the-fuzzer';
/** Stands for the operator's token of each fixture. */
export const OPERATOR_TOKEN = 'operator-token-of-the-fuzzer';
export const remote = { host: '127.0.0.1', port: 1 };
const PORT = 7700;
const MAX_SLOTS = 200;
const pack = { id: parameterExamples.pack, sha256: parameterExamples.pack };
const packs: PackStore = {
  has: async (id) => id === pack.id,
  add: async () => ({ 'app.py': pack }),
  read: async () => new Response(examples.getPack.response).body!,
  prune: async () => undefined,
};
const imageBuilder: ImageBuilder = {
  start: async () => examples.createBuild.response,
  find: async (id) => (id === pack.id ? examples.getBuild.response : undefined),
  log: async () => examples.getBuildLog.response,
  stop: async () => undefined,
};

export interface Fixture {
  readonly world: SimWorld;
  readonly clusterApi: HttpHandler;
  readonly seedboxApi: HttpHandler;
  /** The simulator runs no programs, so the machines of this one never start. */
  readonly programApi: HttpHandler;
  /** The token and the join request of the leader. */
  readonly agent: { authorization: string; join: Record<string, string> };
  /** The real values for the examples that cannot be chosen. */
  readonly infoHash: string;
  readonly ticket: string;
  readonly signInCode: string;
  /** By handler, the secret of a token with the role operator. */
  readonly operatorTokens: ReadonlyMap<HttpHandler, string>;
  /** An unused disk of `programApi`. */
  readonly disk: string;
}

/** Refuses large clusters, which would take minutes to simulate. */
class SmallLauncher extends SimLauncher {
  override async allocate(count: number, taken: readonly SlotAddresses[]) {
    if (count + taken.length > MAX_SLOTS)
      throw new LaunchError('no-free-address', 'The test network is full.');
    return super.allocate(count, taken);
  }
}

export function createFixture(studies: Studies, onError: (message: string) => void): Promise<Fixture> {
  // The guard is off, because the studies use the real disk.
  const world = new SimWorld({ seed: 1, guard: false });
  return world.complete(populate(world, studies, onError), { untilMs: 120_000 });
}

async function populate(
  world: SimWorld,
  studies: Studies,
  onError: (message: string) => void,
): Promise<Fixture> {
  const fleet = new Fleet({ world, seed: 1 }, fleetPresets.process);
  const start = async (host: SimHost, components: Partial<ControlApiComponents>) => {
    const store = new MemoryStore();
    const launcher = new SmallLauncher({ fleet, host });
    const api = await createControlApi(
      { host, store, journal: store, launcher, packs, uploads: new Uploads(host, '/uploads'), ...components },
      {
        adminToken: ADMIN_TOKEN,
        viewerToken: 'viewer-token-of-the-fuzzer',
        version: '0.1.0',
        baseUrl: () => `http://${host.address}:${PORT}`,
        masterSecret: new Uint8Array(32).fill(7),
        onError,
      },
    );
    await api.start();
    return api.handler;
  };

  const home = world.createHost({ address: '10.0.0.2' });
  const network = { listen: { host: home.address, port: 6881 }, dht: false } as const;
  const seedbox = await Seedbox.open(home, {
    directory: '/seedbox',
    defaultFolder: '/downloads',
    network,
    onError,
  });
  const seedboxApi = await start(home, { seedbox });
  const host = world.createHost({ address: '10.0.0.1' });
  await host.files.makeDirectory('/downloads');
  await host.files.createExclusive(examples.listPath.body.path, new TextEncoder().encode(the.CONTENT));
  const clusterApi = await start(host, {
    studies,
    imageBuilder,
    gateway: new Gateway(host, '/gateway', onError),
  });

  const idle = Object.assign(new MemoryLauncher(), { abilities: { runsPrograms: true, hasVolumes: true } });
  idle.sources.push({ ...examples.restoreNodes.response.nodes[0]!.source!, slot: 'app-1' });
  const programApi = await start(world.createHost({ address: '10.0.0.3' }), { launcher: idle });
  const groups = { app: { count: 2, command: 'app', maxUnavailable: 2 } };
  await clientOf(programApi).createCluster({
    body: { name: the.cluster.name, groups },
  });
  // The disk of a node that has joined outlives it, so that the fuzzer can delete one.
  await sleep(host.clock, 1_000);
  const { joinSecret } = idle.living('app-2')!.config;
  await clientOf(programApi).join({
    params: { cluster: the.cluster.name },
    body: { ...examples.join.body, machine: { slot: 'app-2', generation: 1 }, attempt: 1, joinSecret },
  });
  await clientOf(programApi).removeNode({ params: { cluster: the.cluster.name, slot: 'app-2' } });
  await sleep(host.clock, 30_000);
  const disks = await clientOf(programApi).listDisks({});
  const disk = disks.find(({ slot }) => slot === 'app-2')!.id;

  const agent = { authorization: '', join: {} };
  await host.http.serve({ host: host.address, port: PORT }, async (request, from) => {
    if (request.url.endsWith('/lease')) agent.authorization = request.headers.get('authorization')!;
    if (request.url.endsWith('/join')) {
      const body = (await request.clone().json()) as typeof examples.join.body;
      if (body.machine.slot === the.machine.slot) agent.join = body;
    }
    return clusterApi(request, from);
  });

  const until = async (isReady: () => Promise<boolean>) => {
    while (!(await isReady())) await sleep(host.clock, 250, new AbortController().signal);
  };
  const [client, seedboxClient] = [clientOf(clusterApi), clientOf(seedboxApi)];
  const params = { cluster: the.cluster.name };
  await client.createCluster({ body: { ...the.spec, index: 1, peers: 2, packs: { 'app.py': pack } } });
  const isServing = async () => {
    const { lease, nodes } = await client.getCluster({ params });
    return lease.held && nodes.every(({ state }) => state === 'serving');
  };
  await until(isServing);
  await client.startUpdate({ params, body: { nodes: the.node.slot } });
  await until(async () => (await client.getUpdate({ params })).state === 'complete');
  await until(isServing);

  // The name differs from the example's, so that adding the example creates a new torrent.
  const part = {
    params: { upload: parameterExamples.upload },
    body: { ...examples.uploadPart.body, name: 'hello.md' },
  };
  const upload = { kind: 'upload', ...part.params } as const;
  for (const each of [client, seedboxClient]) await each.uploadPart(part);
  const { infoHash } = await client.importTorrent({ params, body: upload });
  await seedboxClient.addDownload({ body: upload });
  const listFiles = async () => (await seedboxClient.listDownloadFiles({ params: { infoHash } })).files;
  await until(async () => (await listFiles()).length > 0);
  const ticket = (await listFiles())[0]!.url.split('/').at(-1)!;

  await client.runScript({ params: { ...params, test: the.testRun.id }, body: examples.runScript.body });
  await client.injectFault({ params, body: the.fault.fault });
  const { code: signInCode } = await client.createSignInCode({});
  const operatorTokens = new Map<HttpHandler, string>();
  for (const handler of [clusterApi, seedboxApi, programApi]) {
    const body = { name: parameterExamples.tokenName, role: 'operator' } as const;
    operatorTokens.set(handler, (await clientOf(handler).createToken({ body })).token);
  }
  return {
    world,
    clusterApi,
    seedboxApi,
    programApi,
    agent,
    infoHash,
    ticket,
    signInCode,
    operatorTokens,
    disk,
  };
}

function clientOf(handler: HttpHandler): ApiClient {
  return createApiClient({
    baseUrl: 'http://control-api.invalid',
    token: ADMIN_TOKEN,
    fetch: async (url, { method, headers, body }) =>
      handler(
        new Request(url, {
          method,
          headers: { ...headers, [AGENT_HEADER]: JSON.stringify(currentAgent) },
          body,
        }),
        remote,
      ),
  });
}
