import type { BuildView } from '@skep/contract';
import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, VIEWER_TOKEN } from '../testing/world.ts';

const pack = 'a'.repeat(64);
const packs = {
  has: async (id: string) => id === pack,
  add: async () => ({}),
  read: async () => undefined,
  prune: async () => undefined,
};

it('starts the build of a stored pack for the admin, and waits for its end', async () => {
  let build: BuildView | undefined;
  const imageBuilder = {
    async start({ id }: { id: string }) {
      build = { id, sha256: pack, state: 'building' };
      return build;
    },
    find: async () => build,
    log: async () => ({ lines: [] }),
    stop: () => Promise.reject(new Error('CodeBuild is down')),
  };
  const world = await createWorld(1, {}, { packs, imageBuilder });
  const api = world.client(ADMIN_TOKEN);
  const get = (wait?: string) => api.getBuild({ params: { build: pack }, query: { wait } });
  await expect(get()).rejects.toMatchObject({ status: 404 });
  await expect(api.createBuild({ body: { pack: 'b'.repeat(64) } })).rejects.toThrow(
    'Send it to POST /v1/packs',
  );
  await expect(world.client(VIEWER_TOKEN).createBuild({ body: { pack } })).rejects.toMatchObject({
    status: 403,
  });

  const idOf = async (fields: object) => (await api.createBuild({ body: { pack, ...fields } })).id;
  const withArguments = await idOf({ args: { A: 1, B: 'two' } });
  expect(await idOf({ args: ['A=1', 'B=two'], rebuild: true })).toBe(withArguments);
  expect(await idOf({ args: { A: 2, B: 'two' } })).not.toBe(withArguments);
  await expect(idOf({ dockerfile: '../Dockerfile' })).rejects.toMatchObject({ status: 400 });
  expect(await idOf({ dockerfile: 'Dockerfile' })).toBe(pack);
  const [short, long] = [get('5s'), get('1m')];
  await world.advance(10_000);
  build = { id: pack, sha256: pack, state: 'built', image: 'registry/app@sha256:1' };
  await world.advance(10_000);
  expect([(await short).state, await long]).toEqual(['building', build]);
  await expect(api.stopBuild({ params: { build: pack } })).rejects.toMatchObject({
    status: 503,
    message: expect.stringContaining('CodeBuild is down'),
  });
});

it.each([
  ['aws', 'uses a prebuilt image'],
  ['kubernetes', 'Only a control API on AWS builds images'],
])('refuses a build on %s without a builder', async (runner, reason) => {
  const world = await createWorld(1, { platform: { runner } }, { packs });
  await expect(world.client(ADMIN_TOKEN).createBuild({ body: { pack } })).rejects.toThrow(reason);
});
