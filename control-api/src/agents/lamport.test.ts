import { LAMPORT_HEADER, lamportOf } from '@skep/contract';
import { beforeEach, describe, expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, type FakeAgent, VIEWER_TOKEN, type World } from '../testing/world.ts';

describe('Lamport time over HTTP', () => {
  let world: World;
  let leader: FakeAgent;

  beforeEach(async () => {
    world = await createWorld();
    await world.client(ADMIN_TOKEN).createCluster({ body: { name: 'bees', bootstrap: 1, peers: 1 } });
    leader = await (await world.agent('bootstrap-1')).serve();
    await (await world.agent('peer-1')).serve();
  });

  const events = () =>
    world.client(VIEWER_TOKEN).listEvents({ params: { cluster: 'bees' }, query: { limit: 1_000 } });

  const send = async (method: string, path: string, body: object, lamport?: number | string) => {
    const response = await world.api.handler(
      new Request(`http://10.9.9.9/v1/clusters/bees/${path}`, {
        method,
        headers: {
          authorization: `Bearer ${leader.token}`,
          ...(lamport === undefined ? {} : { [LAMPORT_HEADER]: String(lamport) }),
        },
        body: JSON.stringify(body),
      }),
      { host: '127.0.0.1', port: 1 },
    );
    return { status: response.status, lamport: lamportOf(response.headers)! };
  };
  const acquire = (term: number, lamport?: number | string) =>
    send('PUT', 'lease', { action: 'acquire', holder: leader.id, term }, lamport);
  const redeploy = (generation: number, lamport: number) =>
    send('POST', 'redeployments', { slot: 'peer-1', generation, term: 1, reason: 'dead' }, lamport);

  it('orders a lease grant between its request and its response', async () => {
    const answer = await acquire(1, 500);
    const granted = (await events()).find(({ kind }) => kind === 'lease-granted')!;
    expect(granted.lamport).toBeGreaterThan(500);
    expect(answer.lamport).toBeGreaterThan(granted.lamport);
  });

  it('orders a refusal between its request and its response', async () => {
    await acquire(1);
    const answer = await redeploy(7, 900);
    expect(answer.status).toBe(409);
    const refused = (await events()).find(({ kind }) => kind === 'redeployment-refused')!;
    expect(refused.lamport).toBeGreaterThan(900);
    expect(answer.lamport).toBeGreaterThan(refused.lamport);
  });

  it('advances with every message, even if its timestamp is old or missing', async () => {
    const first = await acquire(1, 700);
    const second = await acquire(1, 3);
    const third = await acquire(1);
    expect(second.lamport).toBeGreaterThan(first.lamport);
    expect(third.lamport).toBeGreaterThan(second.lamport);
  });

  it.each(['-1', '1.5', '1e9', ' ', '99999999999999999999', String(2 ** 49), 'soon'])(
    'ignores the invalid timestamp %j',
    async (stamp) => {
      const { lamport } = await acquire(1, 40);
      expect((await acquire(1, stamp)).lamport).toBeLessThan(lamport + 10);
    },
  );

  it('ignores timestamps sent with a wrong token or join secret', async () => {
    const { lamport } = await acquire(1, 40);
    const join = {
      machine: leader.id,
      attempt: 1,
      joinSecret: 'ab'.repeat(32),
      tokenSha256: 'cd'.repeat(32),
    };
    expect((await send('POST', 'join', join, 10_000)).status).toBe(403);
    const known = leader.token;
    Object.assign(leader, { token: 'of-nobody' });
    expect((await acquire(2, 10_000)).status).toBe(401);
    Object.assign(leader, { token: known });
    expect((await acquire(1)).lamport).toBeLessThan(lamport + 10);
  });

  it('records when a delayed event happened', async () => {
    await world.advance(3_000);
    const event = { sequence: 1, lamport: 5, kind: 'elected', data: { term: 1 } };
    await leader.report('serving', { events: [{ ...event, ageMs: 2_500 }] });
    await leader.report('serving', { events: [{ ...event, sequence: 2 }] });
    const [late, ageless] = (await events()).filter(({ kind }) => kind === 'elected');
    expect(late!.atMs - late!.happenedAtMs!).toBe(2_500);
    expect(ageless).not.toHaveProperty('happenedAtMs');
    expect((await events()).find(({ kind }) => kind === 'node-serving')).not.toHaveProperty('happenedAtMs');
  });

  it('keeps the order of a machine’s events if a slow report precedes a fast one', async () => {
    await world.advance(3_000);
    const event = { sequence: 1, lamport: 5, kind: 'elected', data: { term: 1 } };
    // The age of the first event lacks the time that its report has spent on the way.
    await leader.report('serving', { events: [{ ...event, ageMs: 0 }] });
    await leader.report('serving', { events: [{ ...event, sequence: 2, ageMs: 400 }] });
    const [first, second] = (await events()).filter(({ kind }) => kind === 'elected');
    expect(second!.happenedAtMs).toBeGreaterThanOrEqual(first!.happenedAtMs!);
  });

  it('never dates an event before the creation of its cluster', async () => {
    const event = { sequence: 1, lamport: 5, kind: 'elected', data: { term: 1 }, ageMs: 1e15 };
    await leader.report('serving', { events: [event] });
    const { createdAtMs } = await world.client(VIEWER_TOKEN).getCluster({ params: { cluster: 'bees' } });
    const recorded = (await events()).find(({ kind }) => kind === 'elected');
    expect(recorded!.happenedAtMs).toBe(createdAtMs);
  });
});
