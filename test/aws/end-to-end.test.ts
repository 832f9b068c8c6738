/**
 * Tests a deployment from `cdk deploy` to `cdk destroy` in an emulated account (see README.md). The tests
 * share the deployment and depend on their order.
 */
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { type NodeView, RunTestsAnswer } from '@skep/contract';
import { fromHex, toHex } from '@skep/p2p-core/bytes';
import { createDht } from '@skep/p2p-core/discovery/dht';
import { createNodeHost, type NodeHost } from '@skep/p2p-core/host/node';
import { createMetainfo, encodeMetainfo } from '@skep/p2p-core/metainfo';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DeployedCluster } from './deployed-cluster.ts';
import { type Deployment, startDeployment } from './deployment.ts';

const DEPLOY_MS = 600_000;
const STEP_MS = 300_000;
const counts = { bootstrap: 3, index: 1, peers: 4 };
const nodeCount = counts.bootstrap + counts.index + counts.peers;
const CONTENT_BYTES = 24_000_000;
const SEED_SLOT = 'peer-1';

describe('a deployment (needs a Docker engine, and test/aws/install-emulators)', () => {
  const host: NodeHost = createNodeHost();
  const scratch = mkdtempSync(join(tmpdir(), 'skep-end-to-end-'));
  let deployment: Deployment;
  let cluster: DeployedCluster;
  let infoHash: string;
  let sha256: string;

  beforeAll(async () => {
    deployment = await startDeployment({
      context: Object.fromEntries(Object.entries(counts).map(([role, count]) => [role, String(count)])),
      onProgress: (message) => process.stderr.write(`${seconds().padStart(6)} s  ${message}\n`),
    });
    cluster = await DeployedCluster.of(deployment, host);
  }, DEPLOY_MS);

  afterAll(async () => {
    await host.close();
    rmSync(scratch, { recursive: true, force: true });
    // `deployment` is undefined if setup failed. Stopping it again after the last test is harmless.
    await deployment?.stop();
  }, STEP_MS);

  it(
    'has all nodes serving in two zones when cdk deploy finishes',
    async () => {
      const nodes = await cluster.nodes();
      expect(nodes.map(({ slot, state, generation }) => [slot, state, generation])).toHaveLength(nodeCount);
      expect(nodes.filter(({ state }) => state !== 'serving')).toEqual([]);
      const zones = new Set(nodes.map((node) => cluster.instanceOf(node)?.subnet.zone));
      expect(zones.size).toBe(2);
      for (const node of nodes) expect(cluster.instanceOf(node)?.address).toBe(node.address!.host);
    },
    STEP_MS,
  );

  it('requires a token except for /healthz', async () => {
    const status = async (path: string) => (await fetch(`${deployment.controlUrl}${path}`)).status;
    expect(await status('/v1/clusters')).toBe(401);
    expect(await status('/healthz')).toBe(200);
  });

  it(
    'distributes an intact file to every peer',
    async () => {
      const path = join(scratch, 'content.bin');
      const content = randomBytes(CONTENT_BYTES);
      writeFileSync(path, content);
      const metainfo = await createMetainfo(host, path, {});
      infoHash = toHex(metainfo.info.infoHash);
      sha256 = createHash('sha256').update(content).digest('hex');
      const { environment, region } = deployment.account;
      const s3 = new S3Client({
        endpoint: environment.AWS_ENDPOINT_URL!,
        region,
        forcePathStyle: true,
        credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
      });
      const { BundlesBucket } = deployment.outputs;
      await s3.send(new PutObjectCommand({ Bucket: BundlesBucket, Key: 'content.bin', Body: content }));
      const contentUrl = `${deployment.account.urlForInstances}/${BundlesBucket}/content.bin`;
      await cluster.api.addTorrent({
        params: cluster.params,
        body: {
          metainfo: Buffer.from(encodeMetainfo(metainfo)).toString('base64'),
          seeds: [{ slot: SEED_SLOT, contentUrl }],
          leeches: 'all',
        },
      });
      const leeches = Array.from({ length: counts.peers - 1 }, (_, at) => `peer-${at + 2}`);
      await cluster.until('every leech to have the file', async () => {
        const nodes = await cluster.nodes();
        const had = (slot: string) => torrentOf(nodes, slot, infoHash)?.sha256 !== undefined;
        return leeches.every(had);
      });
      const nodes = await cluster.nodes();
      expect(leeches.map((slot) => torrentOf(nodes, slot, infoHash)?.sha256)).toEqual(
        leeches.map(() => sha256),
      );
    },
    STEP_MS,
  );

  it(
    'spreads a file that was uploaded as in the dashboard',
    async () => {
      const { api, params } = cluster;
      const [bytes, upload] = [randomBytes(100_000), '0123456789abcdef'];
      const body = { name: 'upload.bin', offset: 0, data: bytes.toString('base64') };
      await api.uploadPart({ params: { upload }, body });
      const imported = await api.importTorrent({ params, body: { kind: 'upload', upload } });
      const found = await cluster.until(
        'the seed to have the upload',
        async () => torrentOf(await cluster.nodes(), SEED_SLOT, imported.infoHash)?.sha256,
      );
      expect(found).toBe(createHash('sha256').update(bytes).digest('hex'));
      await api.removeTorrent({ params: { ...params, infoHash: imported.infoHash } });
    },
    STEP_MS,
  );

  it(
    'finds the file by its name',
    async () => {
      const answer = await cluster.api.search({ params: cluster.params, query: { q: 'content' } });
      expect(answer).toMatchObject({ results: [{ infoHash }], answeredBy: { slot: 'index-1' } });
    },
    STEP_MS,
  );

  it.each([
    ['slot.sh', 'echo $SKEP_SLOT'],
    ['slot.py', 'import os; print(os.environ["SKEP_SLOT"])'],
    ['slot.ts', 'console.log(process.env.SKEP_SLOT as string)'],
  ])(
    'runs the script %s on every node through the run-tests function',
    async (file, source) => {
      const request = { cluster: cluster.name, script: { file, source } };
      const answer = await cluster.invoke(deployment.outputs.RunTestsFunction!, request, RunTestsAnswer);
      expect(answer).toMatchObject({ ok: true });
      for (const { slot, checks } of answer.results) expect(checks[0]?.output).toBe(`${slot}\n`);
    },
    STEP_MS,
  );

  it(
    'replaces a killed bootstrap node in the same zone and at the same address',
    async () => {
      const leader = await cluster.until('a leader', () => cluster.leader());
      const follower = (await cluster.nodes()).find(
        ({ role, slot }) => role === 'bootstrap' && slot !== leader.slot,
      )!;
      await replaceAndLookUp(follower);
    },
    STEP_MS,
  );

  it(
    'replaces a killed control API without replacing any node',
    async () => {
      const before = (await cluster.nodes()).map(({ slot, generation }) => `${slot}@${generation}`);
      const control = deployment.controlInstance()!;
      await cluster.cutPower(control);
      await cluster.until('a new control API to see all nodes serving', async () => {
        const now = deployment.controlInstance();
        if (now === undefined || now.instanceId === control.instanceId) return false;
        const nodes = await cluster.nodes();
        return nodes.length === nodeCount && nodes.every(({ state }) => state === 'serving');
      });
      const after = (await cluster.nodes()).map(({ slot, generation }) => `${slot}@${generation}`);
      expect(after).toEqual(before);
    },
    STEP_MS,
  );

  it(
    'terminates and replaces the instance of a peer whose agent crashed',
    async () => {
      const peer = (await cluster.node('peer-4'))!;
      const instance = cluster.instanceOf(peer)!;
      await cluster.crashAgent(instance);
      await cluster.replacement(peer);
      expect(deployment.account.front.instances.get(instance.instanceId)).toMatchObject({
        state: 'terminated',
        reason: { code: 'Client.InstanceInitiatedShutdown' },
      });
    },
    STEP_MS,
  );

  it(
    'crashes a program in a cluster without a ring, and starts it again on its instance with its data',
    async () => {
      const { api } = cluster;
      const params = { cluster: 'programs' };
      const command = `getent hosts app-1 && echo >>"$SKEP_DATA/starts" &&
        echo '{"metrics": {"starts":' $(wc -l <"$SKEP_DATA/starts") '}}' && sleep 600`;
      const groups = { app: { command, ready: { log: 'metrics' } } };
      await api.createCluster({ body: { name: params.cluster, bootstrap: 0, peers: 1, groups } });
      const started = (times: number) =>
        cluster.until(`start ${times} of the program`, async () => {
          const [node] = await api.listNodes({ params });
          return node?.program?.metrics.starts === times && node;
        });
      const { address } = await started(1);
      await api.injectFault({ params, body: { kind: 'crash', nodes: ['app-1'], forMs: 1_000 } });
      expect(await started(2)).toMatchObject({ slot: 'app-1', generation: 1, address });
    },
    STEP_MS,
  );

  it(
    'leaves nothing when it is destroyed',
    async () => {
      const { instances } = deployment.account.front;
      await deployment.destroy();
      await cluster.until(
        'the control API to be gone',
        async () => deployment.controlInstance() === undefined,
      );
      const living = () => instances.all().filter(({ state }) => state !== 'terminated');
      await cluster.until('every instance to be terminated', async () => living().length === 0);
      expect(await cluster.resources()).toEqual([]);
      expect(await deployment.stop()).toEqual([]);
    },
    STEP_MS,
  );

  /** Kills a node, waits for its replacement and bootstraps a DHT lookup from only that replacement. */
  async function replaceAndLookUp(node: NodeView): Promise<void> {
    const instance = cluster.instanceOf(node)!;
    await cluster.cutPower(instance);
    const replaced = await cluster.replacement(node);
    expect(replaced.generation).toBe(node.generation + 1);
    expect(replaced.address).toEqual(node.address);
    const next = cluster.instanceOf(replaced)!;
    expect(next.instanceId).not.toBe(instance.instanceId);
    expect([next.subnet.zone, next.address]).toEqual([instance.subnet.zone, instance.address]);
    await lookUpThrough(replaced);
  }

  async function lookUpThrough({ address }: NodeView): Promise<void> {
    const peers = (await cluster.nodes()).filter(({ role }) => role === 'peer');
    const expected = new Set(peers.map((peer) => peer.address!.host));
    const local = { host: deployment.account.gateway, port: 0 };
    const dht = await createDht({ host }, { local, bootstrap: [address!], readOnly: true });
    try {
      const found = new Promise<void>((resolve) => {
        const again = { wantedPeers: 1, firstDelayMs: 50, maxDelayMs: 500 };
        const onPeers = (some: readonly { host: string }[]) => {
          if (some.some((peer) => expected.has(peer.host))) resolve();
        };
        dht.findPeers(fromHex(infoHash)!, onPeers, undefined, again);
      });
      await found;
    } finally {
      dht.close();
    }
  }
});

/** Seconds since the test process started. */
function seconds(): string {
  return (performance.now() / 1_000).toFixed(1);
}

function torrentOf(nodes: readonly NodeView[], slot: string, infoHash: string) {
  return nodes.find((node) => node.slot === slot)?.torrents.find((torrent) => torrent.infoHash === infoHash);
}
