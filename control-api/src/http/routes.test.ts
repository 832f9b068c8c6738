import { readFileSync } from 'node:fs';
import { Script } from 'node:vm';
import { ClusterSpec, endpoints, MAX_BOOTSTRAP, Problem } from '@skep/contract';
import { buildDashboard } from '@skep/dashboard';
import { encodeMetainfo, parseInfo } from '@skep/p2p-core/metainfo';
import { checkConfiguration } from '@skep/p2p-core/ring';
import { encodeBencode } from '@skep/p2p-core/wire';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createPages } from '../page/pages.ts';
import { FaultDelayed, LaunchError } from '../ports/launcher.ts';
import { StoreError } from '../ports/store.ts';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN, type World } from '../testing/world.ts';

let world: World;
beforeEach(async () => {
  world = await createWorld();
});
afterEach(async () => {
  await Promise.all([world.api.stop(), world.advance(2_000)]);
});

async function problem(answer: Promise<Response>): Promise<Problem> {
  const response = await answer;
  expect(response.headers.get('content-type')).toBe('application/problem+json');
  const parsed = Problem.parse(await response.json());
  expect(parsed.status).toBe(response.status);
  expect(parsed.detail).not.toBe('');
  return parsed;
}

const bees = JSON.stringify({ name: 'bees', bootstrap: 1, peers: 2 });
const params = { cluster: 'bees' };
const create = () => world.request('POST', '/v1/clusters', { token: ADMIN_TOKEN, body: bees });

it('returns the viewer token only to admins', async () => {
  expect(await world.client(ADMIN_TOKEN).getViewerToken({})).toEqual({ token: VIEWER_TOKEN });
  expect((await world.request('GET', '/v1/viewer-token', { token: VIEWER_TOKEN })).status).toBe(403);
});

it('shows the env of a group only to admins', async () => {
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const groups = { db: { count: 1, command: ['db'], env: { PASSWORD: 'hunter2' } } };
  const body = JSON.stringify({ name: 'bees', bootstrap: 1, groups });
  await world.request('POST', '/v1/clusters', { token: ADMIN_TOKEN, body });
  for (const path of ['/v1/clusters', '/v1/clusters/bees']) {
    const read = async (token: string) => (await world.request('GET', path, { token })).text();
    expect(await read(ADMIN_TOKEN)).toContain('hunter2');
    expect(await read(VIEWER_TOKEN)).toContain('"command"');
    expect(await read(VIEWER_TOKEN)).not.toContain('hunter2');
  }
});

it('shows the latest reason why a launch waits', async () => {
  let reason = 'Still pulling.';
  world.launcher.launch = () => Promise.reject(new LaunchError('not-launched', reason));
  await create();
  await world.advance(1_000);
  reason = 'No room.';
  await world.advance(20_000);
  expect((await world.client(VIEWER_TOKEN).listNodes({ params }))[0]).toMatchObject({ reason });
});

it('records a fault that the runner delays, and applies it later', async () => {
  await create();
  await (await world.agent('peer-1')).join();
  let kills = 0;
  world.launcher.kill = async () => {
    if (++kills < 3) throw new FaultDelayed('busy');
  };
  const admin = world.client(ADMIN_TOKEN);
  await expect(admin.killNode({ params: { ...params, slot: 'peer-1' } })).rejects.toThrow('busy. Try again.');
  await admin.injectFault({ params, body: { kind: 'crash', nodes: ['peer-1'] } });
  await world.until(() => kills === 3);
  const delayed = expect.objectContaining({
    kind: 'fault-delayed',
    slot: 'peer-1',
    data: { reason: 'busy' },
  });
  expect(await admin.listEvents({ params, query: {} })).toContainEqual(delayed);
});

it('refuses a node’s token at every endpoint for users, and lets viewers only read', async () => {
  await create();
  const node = await world.agent('peer-1');
  await node.join();
  for (const { method, path, access } of Object.values(endpoints)) {
    if (access !== 'admin' && access !== 'viewer') continue;
    const at = path.replace('{cluster}', 'bees').replace(/\{\w+\}/g, 'peer-1');
    const statusFor = async (token: string) => (await world.request(method, at, { token })).status;
    expect(await statusFor(node.token), path).toBe(401);
    if (method !== 'GET') expect(await statusFor(VIEWER_TOKEN), path).toBe(403);
  }
});

it('serves only the health check anonymously through closedHandler', async () => {
  await create();
  const document = (await world.request('GET', '/openapi.json')).status;
  const answered: string[] = [];
  const asked = [
    ...Object.values(endpoints).map(({ method, path }) => [method, path] as const),
    ...['/', '/docs', '/openapi.json'].map((path) => ['GET', path] as const),
  ];
  for (const [method, path] of asked) {
    const at = path.replace('{cluster}', 'bees').replace(/\{\w+\}/g, 'peer-1');
    const init = { method, ...(method === 'GET' ? {} : { body: '{}' }) };
    const request = new Request(`http://control-api${at}`, init);
    const { status } = await world.api.closedHandler(request, { host: '192.0.2.1', port: 1 });
    if (status < 400) answered.push(path);
  }
  expect([document, answered]).toEqual([200, ['/healthz']]);
});

describe('problem documents', () => {
  it.each([
    ['an unknown path', 'GET', '/nowhere', {}, 404, 'not-found'],
    ['an unsupported method', 'PATCH', '/v1/clusters', {}, 405, 'method-not-allowed'],
    ['an unsupported method on a page', 'POST', '/openapi.json', {}, 405, 'method-not-allowed'],
    ['no token', 'GET', '/v1/clusters', {}, 401, 'unauthorized'],
    ['an unknown token', 'GET', '/v1/clusters', { token: 'x' }, 401, 'unauthorized'],
    ['a viewer that writes', 'POST', '/v1/clusters', { token: VIEWER_TOKEN, body: bees }, 403, 'forbidden'],
    [
      'an admin that reports',
      'POST',
      '/v1/clusters/bees/reports',
      { token: ADMIN_TOKEN, body: '{}' },
      403,
      'forbidden',
    ],
    [
      'an agent of a deleted cluster',
      'POST',
      '/v1/clusters/bees/reports',
      { token: 'x', body: '{}' },
      404,
      'not-found',
    ],
    ['invalid JSON', 'POST', '/v1/clusters', { token: ADMIN_TOKEN, body: '{' }, 400, 'bad-request'],
    ['no body', 'POST', '/v1/clusters', { token: ADMIN_TOKEN }, 400, 'bad-request'],
    [
      'an invalid body',
      'POST',
      '/v1/clusters',
      { token: ADMIN_TOKEN, body: '{"name":"B"}' },
      400,
      'bad-request',
    ],
    [
      'an unknown field',
      'POST',
      '/v1/clusters',
      { token: ADMIN_TOKEN, body: '{"name":"bees","x":1}' },
      400,
      'bad-request',
    ],
    ['an invalid path parameter', 'GET', '/v1/clusters/BEES', { token: VIEWER_TOKEN }, 400, 'bad-request'],
    [
      'an invalid query',
      'GET',
      '/v1/clusters/bees/events?limit=0',
      { token: VIEWER_TOKEN },
      400,
      'bad-request',
    ],
    [
      'an oversized body',
      'POST',
      '/v1/clusters',
      { token: ADMIN_TOKEN, body: ' '.repeat(5_000_000) },
      413,
      'too-large',
    ],
    ['an unknown cluster', 'GET', '/v1/clusters/wasps', { token: VIEWER_TOKEN }, 404, 'not-found'],
  ] as const)('%s', async (_, method, path, options, status, code) => {
    expect(await problem(world.request(method, path, options))).toMatchObject({ status, code });
  });

  it('name the invalid field and the allowed methods', async () => {
    const wrong = await problem(
      world.request('POST', '/v1/clusters', { token: ADMIN_TOKEN, body: '{"name":"B"}' }),
    );
    expect(wrong.issues?.[0]?.path).toBe('body.name');
    const answer = await world.request('DELETE', '/v1/clusters');
    expect(answer.headers.get('allow')).toBe('POST, GET');
  });

  it('a store failure and an internal error', async () => {
    await create();
    world.store.read = () => Promise.reject(new StoreError('disk full'));
    expect(
      await problem(world.request('GET', '/v1/clusters/bees/events', { token: VIEWER_TOKEN })),
    ).toMatchObject({
      code: 'store-unavailable',
      detail: expect.stringContaining('disk full'),
    });
    world.store.read = () => Promise.reject(new TypeError('oops'));
    const failed = world.request('GET', '/v1/clusters/bees/events', { token: VIEWER_TOKEN });
    const { code, detail } = await problem(failed);
    expect(code).toBe('internal');
    expect(detail).not.toContain('oops');
    expect(world.errors.join()).toContain('oops');
  });

  it('an unknown slot', async () => {
    await create();
    const path = '/v1/clusters/bees/nodes/peer-9';
    expect(await problem(world.request('POST', `${path}/kill`, { token: ADMIN_TOKEN }))).toMatchObject({
      code: 'node-not-found',
    });
    expect(await problem(world.request('GET', `${path}/logs`, { token: VIEWER_TOKEN }))).toMatchObject({
      code: 'node-not-found',
    });
  });
});

describe('the OpenAPI document and the web pages', () => {
  it('include an OpenAPI path for every endpoint', async () => {
    const document = (await (await world.request('GET', '/openapi.json')).json()) as {
      paths: object;
      info: object;
    };
    expect(document.info).toMatchObject({ version: '1.2.3' });
    expect(Object.keys(document.paths).sort()).toEqual(
      [...new Set(Object.values(endpoints).map(({ path }) => path))].sort(),
    );
  });

  it.each(['dashboard', 'docs'] as const)(
    'the %s page has a valid script, which its content security policy allows by hash',
    async (name) => {
      const html =
        name === 'docs'
          ? readFileSync(new URL('../page/docs.html', import.meta.url), 'utf8')
          : await buildDashboard();
      const pages = createPages(world.host.compute, { dashboard: html, docs: html }, () => '');
      const answer = pages[name]();
      expect(await answer.text()).toBe(html);
      const policy = answer.headers.get('content-security-policy')!;
      const [, script] = /<script>([\s\S]*?)<\/script>/.exec(html)!;
      expect(() => new Script(script!)).not.toThrow();
      const hash = Buffer.from(world.host.compute.hash('sha256', new TextEncoder().encode(script!))).toString(
        'base64',
      );
      const own = name === 'docs' ? "'self' " : '';
      expect(policy).toContain(`script-src ${own}'sha256-${hash}';`);
    },
  );
});

describe('nodes', () => {
  it('show the log of a failed attempt until the next attempt joins', async () => {
    await create();
    world.launcher.logs = async ({ attempt }) => `attempt ${attempt}`;
    const log = async () =>
      (await world.client(VIEWER_TOKEN).nodeLogs({ params: { ...params, slot: 'peer-1' } })).text();
    world.launcher.crash((await world.agent('peer-1')).launched.machine, 'its boot failed');
    await world.advance(5_000);
    expect(world.launcher.living('peer-1')?.config.attempt).toBe(2);
    expect(await log()).toBe('attempt 1');
    await (await world.agent('peer-1')).serve();
    expect(await log()).toBe('attempt 2');
  });

  it('can be added and killed, and their logs can be read', async () => {
    await create();
    const admin = world.client(ADMIN_TOKEN);
    const added = await admin.addNode({ params, body: { bootstrap: ['bootstrap-1'] } });
    expect(added).toMatchObject({ slot: 'peer-3', state: 'launching' });
    const one = await (await world.agent('bootstrap-1')).serve();
    const peer = await (await world.agent('peer-3')).serve();
    peer.revision = '';
    expect((await peer.report()).commands?.[0]).toEqual({
      kind: 'bootstrap-from',
      addresses: [one.launched.config.listen],
    });
    await admin.killNode({ params: { ...params, slot: 'peer-3' } });
    await world.advance(10);
    expect(await world.node('bees', 'peer-3')).toMatchObject({ state: 'dead', reason: 'killed by SIGKILL' });
    const logs = await world.client(VIEWER_TOKEN).nodeLogs({ params: { ...params, slot: 'peer-3' } });
    expect(await logs.text()).toBe('log of peer-3@1');
    await expect(admin.addNode({ params, body: { bootstrap: ['bootstrap-9'] } })).rejects.toMatchObject({
      problem: { code: 'node-not-found' },
    });
  });
});

describe('torrents', () => {
  const oneFile = { length: 5 };
  const twoFiles = ['a', 'b'].map((name) => ({ length: 5, path: [name] }));
  const metainfo = (content: object = oneFile) => {
    const info = { ...content, name: 'x', 'piece length': 16_384, pieces: new Uint8Array(20) };
    const parsed = parseInfo(world.host.compute, encodeBencode(info));
    return Buffer.from(encodeMetainfo({ info: parsed, trackers: [], nodes: [] })).toString('base64');
  };

  it('are sent to seeds as a .torrent file and to leeches as a magnet link, and can be removed', async () => {
    await create();
    const admin = world.client(ADMIN_TOKEN);
    const seeds = [{ slot: 'peer-1' as const, contentRoot: '/content' }];
    const torrent = await admin.addTorrent({ params, body: { metainfo: metainfo(), seeds } });
    expect(torrent).toMatchObject({ name: 'x', lengthBytes: 5, seeds: ['peer-1'], leeches: 'all' });
    const [seed, leech] = [await world.agent('peer-1'), await world.agent('peer-2')];
    await Promise.all([seed.join(), leech.join()]);
    const held = async (agent: typeof seed) =>
      (await agent.report()).commands?.find(({ kind }) => kind === 'hold-torrent');
    expect(await held(seed)).toMatchObject({
      infoHash: torrent.infoHash,
      metainfo: metainfo(),
      contentRoot: '/content',
    });
    expect(await held(leech)).toEqual({
      kind: 'hold-torrent',
      infoHash: torrent.infoHash,
      magnet: torrent.magnet,
    });
    await expect(admin.addTorrent({ params, body: { metainfo: metainfo(), seeds } })).rejects.toMatchObject({
      problem: { code: 'torrent-exists' },
    });
    await admin.removeTorrent({ params: { ...params, infoHash: torrent.infoHash } });
    expect((await leech.report()).commands?.map(({ kind }) => kind)).toEqual(['bootstrap-from']);
    await expect(
      admin.removeTorrent({ params: { ...params, infoHash: torrent.infoHash } }),
    ).rejects.toMatchObject({ status: 404 });
    expect(await admin.listTorrents({ params })).toEqual([]);
  });

  it('reveal their contentUrl only to the seed', async () => {
    await create();
    const admin = world.client(ADMIN_TOKEN);
    const contentUrl = 'https://bucket.example/x?signature=s3cret';
    const body = { metainfo: metainfo(), seeds: [{ slot: 'peer-1' as const, contentUrl }] };
    await admin.addTorrent({ params, body });
    const seed = await world.agent('peer-1');
    await seed.join();
    expect((await seed.report()).commands).toContainEqual(
      expect.objectContaining({ metainfo: metainfo(), contentUrl }),
    );
    const visible = [await admin.listTorrents({ params }), await admin.listEvents({ params, query: {} })];
    expect(JSON.stringify(visible)).not.toContain('s3cret');
    const several = { metainfo: metainfo({ files: twoFiles }), seeds: body.seeds };
    await expect(admin.addTorrent({ params, body: several })).rejects.toMatchObject({
      problem: { code: 'bad-request', detail: expect.stringContaining('several files') },
    });
  });

  it('are rejected if the .torrent file is invalid or a named slot is not a peer', async () => {
    await create();
    const add = (body: object) =>
      problem(
        world.request('POST', '/v1/clusters/bees/torrents', {
          token: ADMIN_TOKEN,
          body: JSON.stringify(body),
        }),
      );
    const seeds = [{ slot: 'peer-1', contentRoot: '/content' }];
    expect(await add({ metainfo: btoa('d4:infoi1ee'), seeds })).toMatchObject({ code: 'bad-metainfo' });
    expect(
      await add({ metainfo: metainfo(), seeds: [{ slot: 'bootstrap-1', contentRoot: '/' }] }),
    ).toMatchObject({ code: 'node-not-found' });
    expect(await add({ metainfo: metainfo(), seeds, leeches: ['peer-7'] })).toMatchObject({
      code: 'node-not-found',
    });
  });
});

describe('a cluster spec', () => {
  it('allows no more bootstrap nodes than the ring supports', () => {
    const ringOf = (members: number) => ({
      version: 1,
      members: Array.from({ length: members }, (_, index) => ({
        slot: `bootstrap-${index + 1}`,
        generation: 1,
        address: { host: '127.0.0.1', port: 1 },
        voter: true,
        admittedAtTerm: 0,
      })),
    });
    const takes = (bootstrap: number) => ClusterSpec.safeParse({ name: 'bees', bootstrap }).success;
    expect([takes(MAX_BOOTSTRAP), takes(MAX_BOOTSTRAP + 1)]).toEqual([true, false]);
    expect(() => checkConfiguration(ringOf(MAX_BOOTSTRAP))).not.toThrow();
  });
});

describe('the event stream', () => {
  async function open(query = '') {
    const answer = await world
      .client(VIEWER_TOKEN)
      .streamEvents({ params, query: query === '' ? {} : { after: Number(query) } });
    expect(answer.headers.get('content-type')).toBe('text/event-stream');
    const reader = answer.body!.getReader();
    const messages: { event?: string; id?: string; data?: string }[] = [];
    let ended = false;
    const reading = (async () => {
      for (let text = ''; ; ) {
        const { done, value } = await reader.read();
        if (done) break;
        text += new TextDecoder().decode(value);
        const blocks = text.split('\n\n');
        text = blocks.pop()!;
        for (const block of blocks) {
          messages.push(
            Object.fromEntries(block.split('\n').map((line) => line.split(/: (.*)/s).slice(0, 2))),
          );
        }
      }
      ended = true;
    })();
    return { messages, reader, reading, isEnded: () => ended };
  }

  it('tells a client to start again if its position does not exist', async () => {
    await create();
    await world.advance(1_000);
    await world.client(ADMIN_TOKEN).addNode({ params, body: {} });
    await world.client(ADMIN_TOKEN).addNode({ params, body: {} });
    const api = world.client(VIEWER_TOKEN);
    const gone = { status: 410, problem: { code: 'position-gone' } };
    const after = (await api.listEvents({ params })).at(-1)!.sequence;
    expect(await api.listEvents({ params, query: { after } })).toEqual([]);
    await expect(api.listEvents({ params, query: { after: after + 900 } })).rejects.toMatchObject(gone);
    await expect(open(String(after + 900))).rejects.toMatchObject(gone);
    const ofEarlierCluster = { after: 1, uid: '0'.repeat(32) };
    await expect(api.streamEvents({ params, query: ofEarlierCluster })).rejects.toMatchObject(gone);
    // The journal drops its two oldest events.
    const read = world.store.read.bind(world.store);
    world.store.read = (uid, from, limit) => read(uid, Math.max(2, from), limit);
    await expect(open('1')).rejects.toMatchObject(gone);
    expect((await api.listEvents({ params }))[0]).toMatchObject({ sequence: 3 });
  });

  it('delivers events written during a read, and unsubscribes after a read error', async () => {
    await create();
    const stream = await open();
    await world.advance(1_000);
    const read = world.store.read.bind(world.store);
    let append = true;
    world.store.read = async (uid, after, limit) => {
      const found = await read(uid, after, limit);
      if (append && found.length === 0) {
        append = false;
        const event = {
          cluster: 'between',
          atMs: 0,
          kind: 'cluster-deleting',
          lamport: 1,
          data: {},
        } as const;
        await world.store.commit([], [{ clusterUid: uid, ...event }]);
      }
      return found;
    };
    await world.client(ADMIN_TOKEN).addNode({ params, body: {} });
    await world.advance(50);
    expect(append).toBe(false);
    expect(stream.messages.some(({ data }) => data?.includes('"between"'))).toBe(true);
    let unsubscribed = 0;
    world.store.subscribe = () => () => {
      unsubscribed += 1;
    };
    world.store.read = async (_uid, _after, limit) => {
      // The check of the position comes before the stream, and reads one event.
      if (limit === 1) return [];
      throw new StoreError('the disk is gone');
    };
    await stream.reader.cancel();
    const broken = await open();
    await expect(broken.reading).rejects.toThrow('the disk is gone');
    expect(unsubscribed).toBe(1);
  });

  it('sends events in order, and the node list at most four times a second', async () => {
    await create();
    const stream = await open();
    await world.advance(1_000);
    const events = stream.messages.filter(({ event }) => event === 'event');
    const { uid } = await world.client(VIEWER_TOKEN).getCluster({ params });
    expect(events.map(({ id }) => id)).toEqual(events.map((_, index) => `${uid}:${index + 1}`));
    expect(JSON.parse(events[0]!.data!)).toMatchObject({
      kind: 'cluster-created',
      cluster: 'bees',
      sequence: 1,
    });
    const agent = await (await world.agent('peer-1')).serve();
    await world.advance(1_000);
    const before = stream.messages.length;
    for (let step = 0; step < 100; step++) {
      const torrents = [
        {
          infoHash: 'a',
          state: 'seeding',
          lengthBytes: step,
          haveBytes: 0,
          downloadRate: 0,
          uploadRate: 0,
          downloadedBytes: 0,
          uploadedBytes: 0,
          wastedBytes: 0,
          peers: 0,
        },
      ] as const;
      await agent.client.report({
        params,
        body: {
          machine: agent.id,
          attempt: 1,
          state: 'serving',
          lamport: 1,
          revision: '',
          waitMs: 0,
          dhtNodes: step,
          torrents: [...torrents],
          events: [],
        },
      });
      await world.advance(10);
    }
    const nodes = stream.messages.slice(before).filter(({ event }) => event === 'nodes');
    expect(nodes.length).toBeGreaterThanOrEqual(3);
    expect(nodes.length).toBeLessThanOrEqual(5);
    await stream.reader.cancel();
  });

  it('resumes after a given sequence number', async () => {
    await create();
    await world.advance(100);
    const stream = await open('2');
    await world.advance(10);
    expect(stream.messages[0]).toMatchObject({ id: expect.stringMatching(/:3$/) });
    await stream.reader.cancel();
  });

  it('resumes from Last-Event-ID, unless the cluster was deleted and created again', async () => {
    function resume(id: string) {
      const headers = { authorization: `Bearer ${VIEWER_TOKEN}`, 'last-event-id': id };
      const url = `http://127.0.0.1${endpoints.streamEvents.path.replace('{cluster}', params.cluster)}`;
      return world.api.handler(new Request(url, { headers }), { host: '127.0.0.1', port: 1 });
    }
    await create();
    const stream = await open();
    await world.advance(1_000);
    const [first, second] = stream.messages.flatMap(({ id }) => id ?? []);
    const reader = (await resume(first!)).body!.getReader();
    const text = new TextDecoder().decode((await reader.read()).value);
    expect(text.split('\n')[1]).toBe(`id: ${second}`);
    await reader.cancel();

    await world.client(ADMIN_TOKEN).deleteCluster({ params });
    await world.until(stream.isEnded);
    await create();
    await world.advance(100);
    expect((await resume(first!)).status).toBe(410);
    expect((await resume('1')).status).toBe(400);
  });

  it('sends keep-alives and closes when the cluster is deleted', async () => {
    await create();
    await world.advance(1_000);
    const stream = await open();
    await world.advance(20_000);
    expect(stream.messages).toContainEqual({ '': 'still here' });
    await world.client(ADMIN_TOKEN).deleteCluster({ params });
    await world.until(stream.isEnded);
    const events = stream.messages.filter(({ event }) => event === 'event');
    expect(JSON.parse(events.at(-1)!.data!).kind).toBe('cluster-deleted');
  });

  it('closes when the control API stops', async () => {
    await create();
    const stream = await open();
    await world.advance(100);
    await Promise.all([world.api.stop(), world.advance(1_500)]);
    await stream.reading;
    expect(stream.isEnded()).toBe(true);
  });
});
