/** End-to-end tests of compose.yaml: start, scale, restart, recreate and remove the project. */
import { execFile, execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { type ApiClient, createApiClient, type NodeView } from '@skep/contract';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fetchOnNewConnection } from '../setup/fetch.ts';
import { freePort } from '../setup/free-port.ts';
import { until } from '../setup/waiting.ts';
import { freeSubnet, productImage } from './image.ts';
import { dockerSocket } from './socket.ts';

const root = join(import.meta.dirname, '../..');
const BUILD_MS = 900_000;
const TEST_MS = 600_000;
const SETTLED_WITHIN_MS = 180_000;
/**
 * Long enough for a clean shutdown on a busy computer. A killed container would be treated as dead and
 * replaced.
 */
const STOP_TIMEOUT_SECONDS = '30';

describe('compose.yaml (needs docker-compose)', { timeout: TEST_MS }, () => {
  const project = `skeptest${randomBytes(4).toString('hex')}`;
  const content = mkdtempSync(join(tmpdir(), 'skep-content-'));
  const bytes = randomBytes(2_000_000);
  const sha256 = createHash('sha256').update(bytes).digest('hex');
  let env: NodeJS.ProcessEnv;
  let port: number;

  const compose = (...args: string[]) =>
    promisify(execFile)('docker-compose', ['--project-name', project, ...args], { cwd: root, env });
  const up = (leeches: number) =>
    compose('up', '--detach', '--scale', 'index=1', '--scale', `leech=${leeches}`);
  const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' }).trim();
  const containerOf = (service: string) =>
    docker(
      ...['ps', '--quiet', '--filter', `label=com.docker.compose.project=${project}`],
      ...['--filter', `label=com.docker.compose.service=${service}`],
    ).split('\n');
  /** The token is on a volume, so it outlasts the control API's container. */
  let token: string | undefined;
  const api = (): ApiClient => {
    token ||= docker('exec', containerOf('control-api')[0]!, 'cat', '/state/admin-token');
    return createApiClient({
      baseUrl: `http://127.0.0.1:${port}`,
      token,
      fetch: (url, { method, headers, body }) =>
        fetchOnNewConnection(url, { method, headers, ...(body && { body }) }),
    });
  };
  const nodes = async (): Promise<NodeView[]> => api().listNodes({ params: { cluster: 'skep' } });
  /**
   * Waits until these slots are serving in at least this generation and all peers have the full content.
   */
  function settled(slots: readonly string[], generation: number): Promise<NodeView[]> {
    let found: NodeView[] = [];
    const check = async () => {
      found = await nodes().catch(() => []);
      const isThere =
        found.map(({ slot }) => slot).join() === slots.join() &&
        found.every((node) => node.state === 'serving' && node.generation >= generation) &&
        found.every((node) => node.role !== 'peer' || node.torrents[0]?.sha256 === sha256);
      return isThere && found;
    };
    const state = () => `${JSON.stringify(found)}\n${docker('logs', containerOf('control-api')[0]!)}`;
    return until('the nodes to serve', check, { timeoutMs: SETTLED_WITHIN_MS, everyMs: 500, state });
  }
  const few = ['bootstrap-1', 'bootstrap-2', 'bootstrap-3', 'index-1', 'peer-1', 'peer-2'];
  const more = [...few, 'peer-3'];

  beforeAll(async () => {
    writeFileSync(join(content, 'file.bin'), bytes);
    chmodSync(content, 0o755);
    const { subnet, rest } = freeSubnet();
    port = await freePort();
    env = {
      ...process.env,
      SKEP_IMAGE: productImage(),
      SKEP_CONTENT: content,
      SKEP_DOCKER_SOCKET: dockerSocket,
      SKEP_PORT: String(port),
      SKEP_SUBNET: subnet,
      SKEP_SUBNET_REST: rest,
    };
  }, BUILD_MS);
  afterAll(async () => {
    await compose('down', '--volumes', '--timeout', '0');
    rmSync(content, { recursive: true });
  }, TEST_MS);

  it('runs one node per container, distributes the content and replaces a killed node', async () => {
    await up(1);
    const before = await settled(few, 1);
    docker('kill', before.find(({ slot }) => slot === 'bootstrap-2')!.machine!);
    for (;;) {
      const found = (await nodes()).find(({ slot }) => slot === 'bootstrap-2');
      if (found?.generation === 2 && found.state === 'serving') {
        expect(found.address).toEqual(before[1]!.address);
        break;
      }
      await sleep(500);
    }
  });

  it('finds the content by its name', async () => {
    const { results } = await api().search({ params: { cluster: 'skep' }, query: { q: 'file' } });
    expect(results).toMatchObject([{ lengthBytes: bytes.length, seeds: 2 }]);
  });

  it('grows when a service is scaled', async () => {
    await up(2);
    await settled(more, 1);
  });

  it('resumes after a restart, and after down and up', async () => {
    const addresses = (found: NodeView[]) => found.map(({ slot, address }) => [slot, address]);
    const before = await settled(more, 1);
    // `compose restart` starts some containers while it stops others. Docker 20.10 then miscounts the network's
    // endpoints, and refuses to remove the network until the daemon restarts (moby/moby#42119).
    await compose('stop', '--timeout', STOP_TIMEOUT_SECONDS);
    await compose('start');
    const restarted = await settled(more, 2);
    expect(addresses(restarted)).toEqual(addresses(before));
    await compose('down', '--timeout', STOP_TIMEOUT_SECONDS);
    expect(containerOf('control-api')).toEqual(['']);
    await up(2);
    const again = await settled(more, 3);
    expect(addresses(again)).toEqual(addresses(before));
    // The count includes earlier generations, so a second download would raise it to twice the content
    // size.
    for (const { torrents } of again.filter(({ slot }) => slot === 'peer-2' || slot === 'peer-3'))
      expect(torrents[0]!.downloadedBytes).toBeLessThan(2 * bytes.length);
  });

  it('replaces a peer in a rolling update', async () => {
    const params = { cluster: 'skep' };
    await api().startUpdate({ params, body: { nodes: ['peer-2'] } });
    const waiting = { timeout: SETTLED_WITHIN_MS, interval: 1_000 };
    await expect.poll(() => api().getUpdate({ params }), waiting).toMatchObject({ state: 'complete' });
  });

  it('leaves nothing behind after down --volumes', async () => {
    const filter = ['--quiet', '--filter', `label=com.docker.compose.project=${project}`];
    const left = () => [
      docker('ps', '--all', ...filter),
      docker('network', 'ls', ...filter),
      docker('volume', 'ls', ...filter),
    ];
    expect(left()).not.toContain('');
    // Containers must not have anonymous volumes, which Compose could leave behind.
    const mounts = docker('inspect', '--format', '{{json .Mounts}}', ...containerOf('leech'));
    for (const [mount] of mounts.split('\n').map((line) => JSON.parse(line)))
      expect(mount).toMatchObject({ Name: `${project}_nodes` });
    await compose('down', '--volumes', '--timeout', STOP_TIMEOUT_SECONDS);
    expect(left()).toEqual(['', '', '']);
  });
});
