/** A tag that moves changes nothing until a spec is applied. */
import type { MachineRef } from '@skep/control-api';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Lab, params } from './lab.ts';

const digestOf = (digit: number) => `sha256:${String(digit).repeat(64)}`;
const fixed = (digit: number) => `app@${digestOf(digit)}`;

/** `registry.now` is the image of the tag. Without it, the control API cannot reach the registry. */
async function start(runner: 'docker' | 'aws', registry: { now?: number | undefined }) {
  const lab = await Lab.open(runner);
  onTestFinished(() => lab.close());
  const { api, world } = lab;
  const resolveImage = async () =>
    registry.now ? fixed(registry.now) : Promise.reject(new Error('No route.'));
  Object.assign(world.launcher, { resolveImage });
  const put = (db: object = {}, query: object = {}) =>
    api.applySpec({
      params,
      query,
      body: { groups: { db: { count: 2, image: 'app:latest', command: 'serve', ...db } } },
    });
  async function apply(db: object = {}, query: object = {}) {
    const { plan, update } = await put(db, query);
    if (update) expect(await lab.finish()).toMatchObject({ state: 'complete' });
    return plan;
  }
  async function heal(slot: string) {
    await api.killNode({ params: { ...params, slot } });
    await lab.pass(60);
  }
  const images = () =>
    lab
      .membersOf('db')
      .sort((one, other) => one.slot.localeCompare(other.slot))
      .map(({ started }) => started?.image);
  return { lab, put, apply, heal, images };
}

describe.each(['docker', 'aws'] as const)('on %s', (runner) => {
  it('heals with the image of the last spec, and updates when the same spec comes again', async () => {
    const registry = { now: 1 };
    const { lab, apply, heal, images } = await start(runner, registry);
    await apply();
    await lab.pass(10);
    registry.now = 2;
    await heal('db-2');
    expect(images()).toEqual([fixed(1), fixed(1)]);
    expect((await lab.api.listNodes({ params })).flatMap(({ outdated = [] }) => outdated)).toEqual([]);

    const plan = await apply();
    expect(plan.changed).toEqual(['groups.db.image']);
    expect(plan[runner === 'aws' ? 'restart' : 'replace']).toHaveLength(2);
    expect(plan.notes).toContainEqual(expect.stringContaining(`write \`image: ${fixed(1)}\``));
    expect(images()).toEqual([fixed(2), fixed(2)]);
    expect(await apply()).toMatchObject({ changed: [], restart: [], replace: [] });
  });

  it('goes back to the image that the previous spec had', async () => {
    const registry = { now: 1 };
    const { lab, apply, images } = await start(runner, registry);
    await apply();
    await lab.pass(10);
    registry.now = 2;
    await apply({ env: { A: 'b' } });
    expect((await apply()).notes).toContainEqual(expect.stringContaining('the image that it had then'));
    expect(images()).toEqual([fixed(1), fixed(1)]);
    await apply();
    expect(images()).toEqual([fixed(2), fixed(2)]);
  });
});

it('never goes back to an image that has failed, and names the last one that has worked', async () => {
  const registry = { now: 1 };
  const { lab, put, apply, images } = await start('docker', registry);
  await apply();
  await lab.pass(10);
  registry.now = 2;
  await put({ command: 'crash' });
  expect(await lab.finish()).toMatchObject({ state: 'failed' });
  registry.now = 3;
  expect((await put({ command: 'crash' })).plan.provenImages).toEqual({ 'app:latest': fixed(1) });
  await lab.finish();
  await apply({ image: fixed(1) });
  registry.now = 4;
  expect((await put({ command: 'crash' }, { dryRun: 'true' })).plan.notes.join()).not.toContain(
    'has worked before',
  );
  expect(images()).toEqual([fixed(1), fixed(1)]);
});

it('follows a tag in a deployment only if the image has changed, and undoes that in its rollback', async () => {
  const registry = { now: 1 };
  const { lab, apply, images } = await start('aws', registry);
  const deploy = (declaredAtMs: number, db = {}, isRollback = false) =>
    apply(db, { owner: 'stack', declaredAtMs, isRollback: `${isRollback}` });
  await deploy(1);
  await lab.pass(10);
  registry.now = 2;
  expect(await deploy(2)).toMatchObject({ changed: [], restart: [], replace: [], notes: [] });
  await deploy(3, { env: { A: 'b' } });
  expect(images()).toEqual([fixed(1), fixed(1)]);
  await deploy(4, { image: 'app:next' });
  expect(images()).toEqual([fixed(2), fixed(2)]);
  await deploy(5, { env: { A: 'b' } }, true);
  expect(images()).toEqual([fixed(1), fixed(1)]);

  await apply({ env: { A: 'b' } }, { owner: 'stack' });
  await deploy(6, { env: { A: 'b' } });
  await deploy(7, { env: { A: 'b' } }, true);
  expect(images()).toEqual([fixed(2), fixed(2)]);
});

it('has the runner keep the pins of all stored versions, and no others', async () => {
  const registry = { now: 1 };
  const { lab, apply } = await start('docker', registry);
  const keepImages = vi.fn(async (_uid: string, _images: object) => {});
  Object.assign(lab.world.launcher, { keepImages });
  await apply();
  await lab.pass(10);
  expect(keepImages.mock.lastCall![1]).toEqual({ pinned: [fixed(1)], declared: [] });
  for (registry.now = 2; registry.now < 6; registry.now++) await apply();
  await apply({ image: fixed(9) });
  const { pinned, declared } = keepImages.mock.lastCall![1] as Record<string, string[]>;
  expect([pinned!.includes(fixed(1)), pinned!.includes(fixed(5)), declared]).toEqual([
    false,
    true,
    [fixed(9)],
  ]);
});

it('notices a deleted image before a node dies, and forgets that when no node needs it', async () => {
  const registry = { now: 1 };
  const { lab, apply } = await start('aws', registry);
  let exists: boolean | undefined = true;
  Object.assign(lab.world.launcher, { imageExists: async (image: string) => image !== fixed(1) || exists });
  const seen = async () => [
    (await lab.api.getCluster({ params })).missingImages,
    lab.world.api.countHealth().MissingImages,
  ];
  const missing = [[{ image: fixed(1), slots: ['db-1', 'db-2'] }], 1];
  await apply();
  await lab.pass(70);
  expect(await seen()).toEqual([undefined, 0]);
  exists = false;
  await lab.pass(600);
  expect(await seen()).toEqual(missing);
  // A registry that does not answer proves nothing.
  exists = undefined;
  await lab.pass(70);
  expect(await seen()).toEqual(missing);
  registry.now = 2;
  await apply();
  expect(await seen()).toEqual([undefined, 0]);
});

it('pins the digest that a node reports, if only the nodes can reach the registry', async () => {
  const { lab, apply, heal, images } = await start('aws', {});
  lab.digestOf = () => digestOf(1);
  await apply();
  await lab.pass(10);
  await heal('db-2');
  expect(images()).toEqual(['app:latest', fixed(1)]);
  const plan = await apply({ env: { A: 'b' } });
  expect(plan.notes).toEqual([
    expect.stringMatching(/cannot tell whether the tag app:latest has moved.*No route/),
  ]);
  // With another name for the same image, db-1 would get a new container.
  expect(images()).toEqual(['app:latest', fixed(1)]);
});

it('adopts the image of the oldest machine, so that a move before the upgrade is found', async () => {
  const registry: { now?: number } = {};
  const { lab, apply, heal, images } = await start('docker', registry);
  await apply();
  await lab.pass(10);
  await heal('db-1');
  Object.assign(lab.world.launcher, { imageOf: async ({ generation }: MachineRef) => fixed(generation) });
  registry.now = 1;
  expect(await apply()).toMatchObject({ changed: [], restart: [], replace: [] });
  registry.now = 2;
  await apply();
  expect(images()).toEqual([fixed(2), fixed(2)]);
});
