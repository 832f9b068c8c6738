/**
 * A hostile agent with a valid token must not be able to fill the journal, exhaust memory or impersonate a
 * role.
 */
import type { AgentEvent } from '@skep/contract';
import { formatReportLine, parseAnswerLine, type ReportLine } from '@skep/contract/api/shared-reports';
import { beforeEach, describe, expect, it } from 'vitest';
import { reportOf } from '../testing/serving-cluster.ts';
import { createWorld, type FakeAgent, VIEWER_TOKEN, type World } from '../testing/world.ts';

let world: World;
let leader: FakeAgent;
let peer: FakeAgent;

beforeEach(async () => {
  world = await createWorld();
  await world
    .client('admin-token-of-the-tests')
    .createCluster({ body: { name: 'bees', bootstrap: 1, peers: 1 } });
  leader = await (await world.agent('bootstrap-1')).serve();
  peer = await (await world.agent('peer-1')).serve();
});

const events = () =>
  world.client(VIEWER_TOKEN).listEvents({ params: { cluster: 'bees' }, query: { limit: 1_000 } });

it('limits the journal space of one machine and accepts its events again later', async () => {
  const data = { address: 'x'.repeat(400), reason: 'x'.repeat(400), forMs: 1 };
  let taken = 0;
  for (let round = 0; round < 20; round++) {
    const reported = Array.from({ length: 100 }, (_, index): AgentEvent => {
      return { sequence: taken + index + 1, lamport: 1, kind: 'peer-banned', data };
    });
    taken = (await peer.report('serving', { events: reported })).eventsTaken;
  }
  expect(JSON.stringify(await events()).length).toBeLessThan(700_000);
  await world.advance(60_000);
  const event: AgentEvent = { sequence: taken + 1, lamport: 1, kind: 'peer-banned', data };
  expect((await peer.report('serving', { events: [event] })).eventsTaken).toBe(taken + 1);
});

it('accepts a burst of only a few thousand small events', async () => {
  let taken = 0;
  for (let round = 0; round < 100; round++) {
    const reported = Array.from({ length: 100 }, (_, index): AgentEvent => {
      return { sequence: taken + index + 1, lamport: 1, kind: 'client-failed', data: { message: '' } };
    });
    taken = (await peer.report('serving', { events: reported })).eventsTaken;
  }
  expect(taken).toBeGreaterThan(1_000);
  expect(taken).toBeLessThan(3_000);
});

it('limits the refusal events that one machine causes', async () => {
  await leader.acquire(2);
  for (let round = 0; round < 2_000; round++) await leader.acquire(1).catch(() => undefined);
  const { length } = (await events()).filter(({ kind }) => kind === 'lease-refused');
  expect(length).toBeGreaterThan(10);
  expect(length).toBeLessThan(600);
});

it('does not accept ring events, terms or redeployment requests from a peer', async () => {
  const forged: AgentEvent[] = [
    { sequence: 1, lamport: 1, kind: 'elected', data: { term: 7 } },
    { sequence: 2, lamport: 1, kind: 'agent-lease-granted', data: { term: 7, durationMs: 1 } },
    { sequence: 3, lamport: 1, kind: 'client-failed', data: { message: 'allowed' } },
  ];
  const { length } = await events();
  expect((await peer.report('serving', { events: forged, term: 7 })).eventsTaken).toBe(3);
  expect((await events()).slice(length).map(({ kind }) => kind)).toEqual(['client-failed', 'events-lost']);
  expect(await world.node('bees', 'peer-1')).not.toHaveProperty('term');
  const before = (await events()).length;
  await expect(peer.redeploy('bootstrap-1', 1, 1)).rejects.toMatchObject({ problem: { code: 'forbidden' } });
  expect(await events()).toHaveLength(before);
});

it.each<[string, string, AgentEvent['data']]>([
  ['a kind of the control API', 'lease-granted', { term: 9 }],
  ['an unknown kind', 'constructor', {}],
  ['a missing field', 'member-dead', { cause: 'silence' }],
  ['a field of the wrong type', 'configuration-adopted', { version: 1, added: 5 }],
  ['an unknown field', 'elected', { term: 1, padding: 'x' }],
])('records an event with %s as lost', async (_, kind, data) => {
  const { length } = await events();
  await leader.report('serving', { events: [{ sequence: 1, lamport: 1, kind, data }] });
  expect((await events()).slice(length)).toMatchObject([{ kind: 'events-lost', data: { count: 1 } }]);
});

it('rate-limits a flooding machine without affecting others', async () => {
  const flood = Array.from({ length: 2_500 }, () => peer.report().catch((error) => error.problem?.code));
  expect((await Promise.all(flood)).filter((code) => code === 'too-many-requests').length).toBeGreaterThan(
    100,
  );
  await leader.report();
  await world.advance(31_000);
  await peer.report();
});

it("renews the leader's lease after many refused redeployments", async () => {
  await leader.acquire(1);
  const codes = new Set<string>();
  // The peer still reports, so each request is refused, and each refusal is a commit.
  for (let round = 0; round < 100; round++)
    await leader.redeploy('peer-1', 1, 1, 8_000).catch((error) => codes.add(error.problem.code));
  expect(codes).toContain('too-many-requests');
  expect(await leader.acquire(1)).toMatchObject({ granted: true });
});

it('rate-limits a bootstrap node that keeps acquiring higher terms', async () => {
  await leader.report('serving', { term: 1 });
  const codes = new Set<string | undefined>();
  for (let term = 2; term < 200; term++)
    codes.add(
      await leader.acquire(term).then(
        () => undefined,
        (error) => error.problem?.code,
      ),
    );
  expect([...codes]).toEqual([undefined, 'too-many-requests']);
  await world.advance(2_000);
  await peer.report();
});

it("counts the bytes of a body against the machine's rate limit", async () => {
  const body = JSON.stringify(reportOf('peer-1', 1, 'serving')).padEnd(1_000_000);
  const responses = await Promise.all(Array.from({ length: 30 }, () => postReport(body)));
  expect(responses.filter(({ status }) => status === 429).length).toBeGreaterThan(9);
  await leader.report();
});

describe('a report on a shared connection', () => {
  const bodyOf = (slot: string) => JSON.stringify(reportOf(slot, 1, 'serving'));
  async function send(fields: Partial<ReportLine> = {}) {
    const line = formatReportLine({
      cluster: 'bees',
      token: peer.token,
      lamport: '7',
      body: bodyOf('peer-1'),
      ...fields,
    });
    return parseAnswerLine(await world.api.answerReportLine(line, new AbortController().signal));
  }

  it.each([
    ['that is correct', {}, '200'],
    ['with an unknown token', { token: 'guessed' }, '401'],
    ["with the viewer's token", { token: VIEWER_TOKEN }, '403'],
    ['for another machine', { body: bodyOf('bootstrap-1') }, '403'],
    ['for another cluster', { cluster: 'wasps' }, '404'],
    ['without JSON', { body: '{' }, '400'],
    ['that is too large', { body: bodyOf('peer-1').padEnd(2 ** 20 + 1) }, '413'],
  ])('%s gets the answer of HTTP', async (_, fields, status) => {
    expect((await send(fields)).status).toBe(status);
  });

  it('carries Lamport timestamps', async () => {
    expect(Number((await send({ lamport: '500' })).lamport)).toBeGreaterThan(500);
  });

  it('counts against the rate limit of its own machine only', async () => {
    const flood = await Promise.all(Array.from({ length: 2_500 }, () => send()));
    expect(flood.filter(({ status }) => status === '429').length).toBeGreaterThan(100);
    expect((await send({ token: leader.token, body: bodyOf('bootstrap-1') })).status).toBe('200');
  });
});

it('does not charge a flood of requests to the next generation', async () => {
  world.launcher.crash(peer.launched.machine, 'killed by SIGKILL');
  await world.advance(10);
  const { lease } = await world.client(VIEWER_TOKEN).getCluster({ params: { cluster: 'bees' } });
  await leader.acquire(lease.term + 1);
  await leader.redeploy('peer-1', 1, lease.term + 1);
  const next = await (await world.agent('peer-1')).serve();
  const flood = Array.from({ length: 2_500 }, () => peer.report().catch((error) => error.problem?.code));
  expect(new Set(await Promise.all(flood))).toContain('too-many-requests');
  await next.report();
});

it.each([
  ['POST', 'reports', 401],
  ['POST', 'join', 413],
])('does not buffer the body of an unauthenticated %s %s', async (method, path, status) => {
  let read = 0;
  const body = new ReadableStream<Uint8Array>(
    {
      pull(controller) {
        read += 2 ** 16;
        controller.enqueue(new Uint8Array(2 ** 16));
      },
    },
    { highWaterMark: 0 },
  );
  const request = new Request(`http://10.9.9.9/v1/clusters/bees/${path}`, {
    method,
    headers: { authorization: 'Bearer nobody' },
    body,
    duplex: 'half',
  } as RequestInit);
  const response = await world.api.handler(request, { host: '127.0.0.1', port: 1 });
  expect(response.status).toBe(status);
  expect(read).toBeLessThanOrEqual(2 ** 17);
});

it('rejects a torrent with too many files', async () => {
  const file = 'd6:lengthi1e4:pathl1:aee';
  const text = `d4:infod5:filesl${file.repeat(100_001)}e4:name1:n12:piece lengthi16384e6:pieces20:${'x'.repeat(20)}ee`;
  const body = { metainfo: btoa(text), seeds: [{ slot: 'peer-1', contentRoot: '/' }] };
  await expect(
    world.client('admin-token-of-the-tests').addTorrent({ params: { cluster: 'bees' }, body }),
  ).rejects.toMatchObject({
    problem: { code: 'bad-metainfo', detail: expect.stringContaining('100000 files') },
  });
});

function postReport(body: unknown) {
  const headers = { authorization: `Bearer ${peer.token}` };
  const init = { method: 'POST', headers, body: typeof body === 'string' ? body : JSON.stringify(body) };
  const request = new Request('http://10.9.9.9/v1/clusters/bees/reports', init);
  return world.api.handler(request, { host: '127.0.0.1', port: 1 });
}

it('does not list the errors of a large invalid report', async () => {
  const problem = await (await postReport({ torrents: Array(5_000).fill(0) })).json();
  expect(problem).toMatchObject({ code: 'bad-request' });
  expect(problem).not.toHaveProperty('issues');
});

it('rejects a value that makes the validator throw as a bad request', async () => {
  expect((await postReport({ revision: { length: { toString: 1 } } })).status).toBe(400);
});

it('rejects a value that overflows the stack of the validator as a bad request', async () => {
  const nested = '['.repeat(19_000) + ']'.repeat(19_000);
  const valid = {
    machine: { slot: 'peer-1', generation: 1 },
    attempt: 1,
    state: 'serving',
    lamport: 0,
    revision: '?',
  };
  const body = JSON.stringify(valid).replace('"?"', `{"length":${nested}}`);
  expect((await postReport(body)).status).toBe(400);
});

it('rejects a token whose cluster was replaced while the body arrived', async () => {
  const { readable: body, writable } = new TransformStream<Uint8Array>();
  const headers = { authorization: `Bearer ${peer.token}` };
  const request = new Request('http://10.9.9.9/v1/clusters/bees/reports', {
    method: 'POST',
    headers,
    body,
    duplex: 'half',
  } as RequestInit);
  const response = world.api.handler(request, { host: '127.0.0.1', port: 1 });
  const admin = world.client('admin-token-of-the-tests');
  await admin.deleteCluster({ params: { cluster: 'bees' } });
  await world.advance(30_000);
  await admin.createCluster({ body: { name: 'bees', bootstrap: 1, peers: 1 } });
  await (await world.agent('peer-1')).serve();
  const report = {
    machine: peer.id,
    attempt: 1,
    state: 'stopping',
    lamport: 1,
    revision: '',
    waitMs: 0,
    dhtNodes: 0,
    torrents: [],
    events: [],
  };
  await Response.json(report).body!.pipeTo(writable);
  expect((await response).status).toBe(401);
});

it('shows only the torrents of the cluster, once each, even if a machine reports more', async () => {
  const params = { cluster: 'bees' };
  const metainfo = btoa(`d4:infod6:lengthi5e4:name1:a12:piece lengthi16384e6:pieces20:${'a'.repeat(20)}ee`);
  const { infoHash } = await world
    .client('admin-token-of-the-tests')
    .addTorrent({ params, body: { metainfo, seeds: [{ slot: 'peer-1', contentRoot: '/content' }] } });
  const bytes = { lengthBytes: 5, haveBytes: 5, downloadedBytes: 0, uploadedBytes: 0, wastedBytes: 0 };
  const real = { ...bytes, infoHash, state: 'seeding', downloadRate: 0, uploadRate: 0, peers: 0 } as const;
  const torrents = [real, { ...real, infoHash: 'f'.repeat(40) }, real];
  await peer.client.report({ params, body: { ...reportOf('peer-1', 1, 'serving'), torrents } });
  expect((await world.node('bees', 'peer-1')).torrents).toEqual([real]);
  await world.client('admin-token-of-the-tests').removeTorrent({ params: { ...params, infoHash } });
  await peer.client.report({ params, body: { ...reportOf('peer-1', 1, 'serving'), torrents } });
  expect((await world.node('bees', 'peer-1')).torrents).toEqual([real]);
});
