import { describe, expect, it } from 'vitest';
import { countsByRole } from './cluster/layout.ts';
import { ApiError, ClusterSpec, createApiClient, RedeploymentId, Role, SlotName } from './index.ts';

describe('the client', () => {
  const clientAnswering = (answer: (url: string, init: RequestInit) => Response) => {
    const calls: { url: string; init: RequestInit }[] = [];
    const client = createApiClient({
      baseUrl: 'http://127.0.0.1:1',
      token: 'secret',
      fetch: async (url, init) => {
        calls.push({ url, init });
        return answer(url, init);
      },
    });
    return { client, calls };
  };

  it('fills in the path and query and sends the token', async () => {
    const { client, calls } = clientAnswering(() => Response.json([]));
    await client.listEvents({ params: { cluster: 'bees' }, query: { after: 7 } });
    expect(calls[0]!.url).toBe('http://127.0.0.1:1/v1/clusters/bees/events?after=7');
    expect(calls[0]!.init.headers).toMatchObject({ authorization: 'Bearer secret' });
  });

  it('turns a problem document into an ApiError', async () => {
    const problem = {
      type: 'about:blank',
      title: 'Not found',
      status: 404,
      code: 'not-found',
      detail: 'There is no cluster bees.',
    };
    const { client } = clientAnswering(() => Response.json(problem, { status: 404 }));
    const error = await client.getCluster({ params: { cluster: 'bees' } }).catch((caught) => caught);
    expect(error).toBeInstanceOf(ApiError);
    expect(error.message).toBe('There is no cluster bees.');
    expect(error.problem.code).toBe('not-found');
  });

  it.each([
    ['JSON that does not match the schema', () => Response.json({ hello: 'world' }), /unexpected response/],
    ['a response that is not JSON', () => new Response('<html>', { status: 200 }), /unexpected response/],
    [
      'another server’s error',
      () => new Response('<html>', { status: 502 }),
      /not appear to be a Skep control API/,
    ],
  ])('rejects %s', async (_, answer, message) => {
    const { client } = clientAnswering(answer);
    await expect(client.getCluster({ params: { cluster: 'bees' } })).rejects.toThrow(message);
  });
});

describe('names', () => {
  it.each(Role.options)('accepts the role %s', (role) => {
    expect(SlotName.safeParse(`${role}-12`).success).toBe(true);
    expect(RedeploymentId.safeParse(`${role}-12@3`).success).toBe(true);
  });

  it.each(['Queen-1', 'index', 'index-0', '../index-1', 'index-1x', 'index-1@1'])('rejects %s', (name) => {
    expect(SlotName.safeParse(name).success).toBe(false);
  });
});

describe('a cluster spec', () => {
  it('defaults to 3 bootstrap nodes, 5 peers, healing of all roles and a 6 s grace period', () => {
    const spec = ClusterSpec.parse({ name: 'bees' });
    expect(countsByRole(spec)).toEqual({ bootstrap: 3, index: 0, peer: 5, program: 0 });
    expect(spec).toMatchObject({ heal: ['bootstrap', 'index', 'peer', 'program'], graceMs: 6_000 });
  });

  it.each([
    { name: 'Bees' },
    { name: '../etc' },
    { name: 'bees', bootstrap: -1 },
    { name: 'bees', peers: -1 },
    { name: 'bees', index: 101 },
    { name: 'bees', typo: 1 },
  ])('rejects %j', (spec) => {
    expect(ClusterSpec.safeParse(spec).success).toBe(false);
  });
});
