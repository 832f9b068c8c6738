import { type TokenRole, tableKeys } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { createControlApi } from '../control-api.ts';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN } from '../testing/world.ts';

const params = { cluster: 'bees', slot: 'db-1' };
const named = (tokenName: string) => ({ params: { tokenName }, body: {} });

/** Like AWS, the secret has only the admin's token. */
async function openWorld(options = {}) {
  const secret = { admin: ADMIN_TOKEN, isReadOnly: false };
  const write = async (token: string) => {
    if (secret.isReadOnly) throw new Error('read-only file system');
    secret.admin = token;
  };
  const read = async () => ({ admin: secret.admin });
  const tokenSecrets = { refreshMs: 30_000, remedy: 'change the secret', read, write: { admin: write } };
  const world = await createWorld(1, options, { tokenSecrets });
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const admin = world.client(ADMIN_TOKEN);
  await admin.createCluster({ body: { name: 'bees', groups: { db: { command: 'db' } } } });
  const node = await (await world.agent('db-1')).serve();
  const create = async (name: string, role: TokenRole, expiresInMs?: number) =>
    (await admin.createToken({ body: { name, role, expiresInMs } })).token;
  const nameOf = (token: string) =>
    world
      .client(token)
      .getSession({})
      .then(
        ({ name }) => name,
        (error) => error.message,
      );
  /** Resolves with an object that tells whether the stream has ended. */
  async function follow(token: string) {
    const state = { hasEnded: false };
    const response = await world.client(token).streamEvents({ params });
    void response.text().catch(() => Object.assign(state, { hasEnded: true }));
    return state;
  }
  return { world, admin, node, secret, create, nameOf, follow };
}

describe('a named token', () => {
  it('outlasts a restart, and the store has only its hash', async () => {
    const { world, admin, create, nameOf } = await openWorld();
    const token = await create('alice', 'operator');
    const { token: viewer } = await admin.rotateToken(named('viewer'));
    await world.restart();
    expect([await nameOf(token), await nameOf(viewer)]).toEqual(['alice', 'viewer']);
    const stored = JSON.stringify([await world.store.list(''), await admin.listTokens({})]);
    for (const secret of [token, viewer, ADMIN_TOKEN, VIEWER_TOKEN])
      expect(stored).not.toContain(secret.slice(5));
    expect((await admin.listTokens({})).map(({ name }) => name)).toEqual(['admin', 'alice', 'viewer']);
  });

  it('needs a name of its own', async () => {
    const { admin, create } = await openWorld();
    await create('alice', 'viewer');
    await expect(create('alice', 'admin')).rejects.toThrow('The token alice exists.');
    await expect(create('operator', 'admin')).rejects.toThrow('must have that role');
    await expect(create('stack Skep', 'admin')).rejects.toMatchObject({ status: 400 });
    await expect(admin.revokeToken(named('bob'))).rejects.toThrow('There is no token bob.');
  });

  it('ends at its expiry, with its stream, and can get a new lifetime', async () => {
    const { world, admin, create, nameOf, follow } = await openWorld();
    const token = await create('ci', 'viewer', 60_000);
    const stream = await follow(token);
    await world.advance(59_000);
    expect([stream.hasEnded, await nameOf(token)]).toEqual([false, 'ci']);
    await world.advance(4_000);
    expect(stream.hasEnded).toBe(true);
    expect(await nameOf(token)).toContain('The token ci has expired.');
    await expect(admin.rotateToken(named('ci'))).rejects.toThrow('Give it a new lifetime');
    const renewed = await admin.rotateToken({ ...named('ci'), body: { expiresInMs: 5_000 } });
    expect(await nameOf(renewed.token)).toBe('ci');
  });

  it.each(['revokeToken', 'rotateToken'] as const)(
    'takes its streams and sign-ins with it at %s',
    async (call) => {
      const { world, admin, create, nameOf, follow } = await openWorld();
      const token = await create('alice', 'operator');
      const alice = world.client(token);
      const session = await alice.signIn({ body: await alice.createSignInCode({}) });
      const unused = await world.client(session.token).createSignInCode({});
      const streams = [await follow(token), await follow(session.token), await follow(VIEWER_TOKEN)];
      await admin[call](named('alice'));
      await world.advance(10);
      expect(streams.map(({ hasEnded }) => hasEnded)).toEqual([true, true, false]);
      for (const each of [token, session.token])
        expect(await nameOf(each)).toMatch(/alice (was revoked|has a new secret)/);
      await expect(admin.signIn({ body: unused })).rejects.toMatchObject({ status: 401 });
    },
  );

  it('takes both directions of its terminal with it', async () => {
    const { world, admin, node, create } = await openWorld();
    const alice = world.client(await create('alice', 'admin'));
    async function* endless() {
      yield new Uint8Array(1);
      await new Promise(() => undefined);
    }
    const running = alice.runCommand({ params, body: { command: [] } });
    await world.advance(10);
    const copy = { cluster: 'bees', copy: (await node.report('serving')).copies![0]!.id };
    void node.client.sendCopy({ params: copy, query: { bytes: 0 }, body: endless() }).catch(() => undefined);
    void alice.sendCommandInput({ params: copy, body: endless() }).catch(() => undefined);
    const ends = [await running, await node.client.receiveCopy({ params: copy })].map((end) =>
      end.text().catch(() => 'broken'),
    );
    await admin.revokeToken(named('alice'));
    expect(await Promise.all(ends)).toEqual(['broken', 'broken']);
  });

  it('ends within five seconds at a second control API', async () => {
    const { world, create, nameOf, follow } = await openWorld({ sharesStore: true });
    const token = await create('alice', 'viewer');
    const stream = await follow(token);
    const { host, store, launcher } = world;
    const options = {
      adminToken: ADMIN_TOKEN,
      version: '1',
      baseUrl: () => '',
      masterSecret: new Uint8Array(32),
    };
    const other = await createControlApi({ host, store, journal: store, launcher }, options);
    const request = { method: 'DELETE', headers: { authorization: `Bearer ${ADMIN_TOKEN}` } };
    await other.handler(new Request('http://other/v1/tokens/alice', request), { host: '127.0.0.1', port: 1 });
    await world.advance(5_000);
    expect(stream.hasEnded).toBe(true);
    expect(await nameOf(token)).toContain('was revoked');
  });
});

describe('the tokens admin and viewer', () => {
  it('rotate without disturbing a node or the code of the control API', async () => {
    const { world, admin, node, secret, nameOf } = await openWorld();
    const own = world.api.ownToken('stack Skep', true);
    const viewer = await admin.rotateToken(named('viewer'));
    const { token } = await admin.rotateToken(named('admin'));
    await world.advance(60_000);
    expect(secret.admin).toBe(token);
    expect(await world.client(token).getViewerToken({})).toEqual({ token: viewer.token });
    for (const old of [ADMIN_TOKEN, VIEWER_TOKEN]) expect(await nameOf(old)).toContain('has a new secret');
    expect(await nameOf(own)).toBe('stack Skep');
    await expect(node.report()).resolves.toHaveProperty('revision');
  });

  it('follow a changed secret within a minute, but not a short or an empty one', async () => {
    const { world, secret, nameOf, follow } = await openWorld();
    const stream = await follow(ADMIN_TOKEN);
    secret.admin = '';
    await world.advance(60_000);
    expect(await nameOf(ADMIN_TOKEN)).toBe('admin');
    expect(world.errors).toEqual(['The tokens stay as they are: a token needs at least 16 characters']);
    secret.admin = 'a-secret-that-the-owner-has-chosen';
    await world.advance(60_000);
    expect([await nameOf(secret.admin), await nameOf(ADMIN_TOKEN)]).toEqual(['admin', 'unknown token']);
    const entries = await world.client(secret.admin).listAudit({ query: { by: 'the owner' } });
    expect(entries).toMatchObject([{ action: 'replaceToken', target: 'admin' }]);
    expect(stream.hasEnded).toBe(true);
  });

  it('keep a rotated value out, also while the secret still shows it', async () => {
    const { world, admin, secret, nameOf } = await openWorld();
    const { token } = await admin.rotateToken(named('admin'));
    secret.admin = ADMIN_TOKEN;
    await world.advance(60_000);
    expect(await nameOf(token)).toBe('admin');
    expect(await nameOf(ADMIN_TOKEN)).toContain('has a new secret');
  });

  it('stay as they are if the secret cannot be written', async () => {
    const { admin, secret, nameOf } = await openWorld();
    secret.isReadOnly = true;
    await expect(admin.rotateToken(named('admin'))).rejects.toThrow('read-only file system');
    expect(await nameOf(ADMIN_TOKEN)).toBe('admin');
  });

  it('leave one admin, and let the owner of the secret back in', async () => {
    const { world, admin, secret, create, nameOf } = await openWorld();
    await create('expired', 'admin', 1_000);
    await world.advance(1_000);
    await expect(admin.revokeToken(named('admin'))).rejects.toThrow('admin is the last admin');
    const alice = world.client(await create('alice', 'admin'));
    await alice.revokeToken(named('admin'));
    await expect(alice.revokeToken(named('alice'))).rejects.toThrow('alice is the last admin');
    await world.restart();
    expect(await nameOf(ADMIN_TOKEN)).toBe(
      'The token admin was revoked. To get a new one, change the secret.',
    );
    secret.admin = 'a-secret-that-the-owner-has-chosen';
    await world.advance(60_000);
    expect(await nameOf(secret.admin)).toBe('admin');
  });

  it('do not let two admins revoke each other', async () => {
    const { world, admin, create } = await openWorld();
    const alice = world.client(await create('alice', 'admin'));
    const results = await Promise.allSettled([
      admin.revokeToken(named('alice')),
      alice.revokeToken(named('admin')),
    ]);
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  });

  it('stay revoked however many tokens follow, and end the way back', async () => {
    const { world, admin, create, nameOf } = await openWorld();
    await create('alice', 'viewer');
    await admin.revokeToken(named('alice'));
    expect(await world.store.get(tableKeys.storeFormat)).toBeUndefined();
    await admin.revokeToken(named('viewer'));
    await create('ci', 'viewer');
    for (let round = 0; round < 250; round++) await admin.rotateToken(named('ci'));
    await world.restart();
    expect(await nameOf(VIEWER_TOKEN)).toContain('was revoked');
    expect(await admin.getViewerToken({})).toEqual({});
    expect((await world.store.get('name/.store'))?.value).toEqual({ format: 3 });
    expect(await admin.listClusters({})).toHaveLength(1);
    expect({ token: await create('viewer', 'viewer') }).toEqual(await admin.getViewerToken({}));
  });
});
