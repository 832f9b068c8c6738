import { afterEach, beforeEach, expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN, type World } from '../testing/world.ts';

let world: World;
beforeEach(async () => {
  world = await createWorld();
});
afterEach(() => Promise.all([world.api.stop(), world.advance(2_000)]));

const newCode = () => world.client(ADMIN_TOKEN).createSignInCode({});
const signIn = (body: { code: string }) => world.client(VIEWER_TOKEN).signIn({ body });

it('exchanges a code for admin rights, only once', async () => {
  const code = await newCode();
  const { token } = await signIn(code);
  expect((await world.client(token).getSession({})).role).toBe('admin');
  expect((await world.client(VIEWER_TOKEN).getSession({})).role).toBe('viewer');
  await expect(signIn(code)).rejects.toThrow('used before');
  await expect(world.client(code.code).getSession({})).rejects.toThrow('unknown token');
});

it('refuses an invented code, and one that is older than an hour', async () => {
  const code = await newCode();
  await expect(signIn({ code: '0'.repeat(64) })).rejects.toMatchObject({ status: 401 });
  await world.advance(3_600_001);
  await expect(signIn(code)).rejects.toMatchObject({ status: 401 });
});

it('refuses a token after its sign-out', async () => {
  const client = world.client((await signIn(await newCode())).token);
  await client.signOut({});
  await expect(client.getSession({})).rejects.toMatchObject({ status: 401 });
});
