/** New images on the same machines, and groups that stop together. See docs/how-to/update-a-cluster.md. */
import { formatMachineId } from '@skep/contract';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Lab, params } from './lab.ts';

const db = { count: 3, image: 'one', command: 'quorum', ready: { command: 'check' } };

async function start(fields: object = {}, runner: 'aws' | 'docker' = 'aws') {
  const lab = await Lab.open(runner);
  onTestFinished(() => lab.close());
  const { api } = lab;
  const put = (changes: object = {}) =>
    api.applySpec({ params, body: { groups: { db: { ...db, ...fields, ...changes } } } });
  await put();
  await lab.pass(10);
  const stops: string[] = [];
  const starts: string[] = [];
  lab.onReadyStop = (slot) => stops.push(slot);
  lab.onLaunch = (slot) => starts.push(slot);
  return {
    lab,
    api,
    put,
    stops,
    starts,
    apply: (changes?: object) => put(changes).then(() => lab.finish()),
    /** Each machine, with the image that it reports. */
    machines: async () =>
      (await api.listNodes({ params })).map(
        (node) => `${formatMachineId(node)} ${node.revision?.groupImage}`,
      ),
    runningImages: () =>
      new Set(lab.membersOf('db').flatMap((each) => (each.isRunning ? each.started!.image : []))),
  };
}

describe('a new image on AWS', () => {
  it('keeps the machines, and reaches the highest number first', async () => {
    const { put, lab, starts, machines } = await start();
    expect((await put({ image: 'two' })).plan).toMatchObject({ restart: [{}, {}, {}], replace: [] });
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
    expect(starts).toEqual(['db-3', 'db-2', 'db-1']);
    expect(await machines()).toEqual(['db-1@1 two', 'db-2@1 two', 'db-3@1 two']);
  });

  it('stops no program until the slowest node has it', async () => {
    const { put, lab, stops } = await start();
    await put({ image: 'two' });
    lab.isCutOff = (slot) => slot === 'db-1' && lab.seconds % 4 > 0;
    lab.pullMs = 60_000;
    await lab.pass(55);
    expect(stops).toEqual([]);
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
  });

  it('stops nothing if it cannot be pulled', async () => {
    const { apply, stops, machines } = await start();
    expect(await apply({ image: 'missing' })).toMatchObject({
      state: 'failed',
      message: expect.stringMatching(/db-\d could not download the new version. not found/),
    });
    expect(await apply()).toMatchObject({ state: 'complete' });
    expect([stops, await machines()]).toEqual([[], ['db-1@1 one', 'db-2@1 one', 'db-3@1 one']]);
  });

  it('goes back without a pull', async () => {
    const { apply, lab, machines } = await start();
    expect(await apply({ image: 'crash' })).toMatchObject({ state: 'failed' });
    lab.pullMs = Infinity;
    expect(await apply()).toMatchObject({ state: 'complete' });
    expect(await machines()).toEqual(['db-1@1 one', 'db-2@1 one', 'db-3@1 one']);
  });

  it('heals each node with the image of its slot', async () => {
    const { api, apply, lab, machines } = await start();
    await apply({ image: 'crash' });
    for (const slot of ['db-1', 'db-3']) await api.killNode({ params: { ...params, slot } });
    await lab.pass(120);
    expect(await machines()).toEqual(['db-1@2 one', 'db-2@1 one', expect.stringMatching(/^db-3@\d+ crash$/)]);
  });
});

describe.each(['aws', 'docker'] as const)('on %s, a group that stops together', (runner) => {
  const together = { maxUnavailable: '100%' };

  it.each([false, true])('never runs two versions (a removed node returns: %s)', async (returns) => {
    const { api, lab, put, runningImages } = await start(together, runner);
    if (returns) await api.removeNode({ params: { ...params, slot: 'db-2' } });
    await lab.pass(5);
    lab.onLaunch = () => expect([...runningImages()]).toEqual(['two']);
    expect((await put({ image: 'two' })).plan.notes.join()).toContain('db will be down');
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
    expect(lab.membersOf('db').map(({ isReady }) => isReady)).toEqual([true, true, true]);
  });

  it('starts again after a cancellation', async () => {
    const { api, lab, put, stops, runningImages } = await start(together, runner);
    await put({ image: 'two' });
    while (stops.length === 0) await lab.pass(1);
    await api.cancelUpdate({ params });
    await lab.finish();
    expect([...runningImages()]).toEqual(['two']);
    expect(lab.membersOf('db').map(({ isReady }) => isReady)).toEqual([true, true, true]);
  });

  it('without disks does not get new machines', async () => {
    const { api, put } = await start({ ...together, disk: 'none' }, runner);
    const refusal = /would lose all its data/;
    await expect(api.startUpdate({ params, body: { nodes: 'db' } })).rejects.toThrow(refusal);
    if (runner === 'docker') await expect(put({ image: 'two' })).rejects.toThrow(refusal);
    else expect((await put({ image: 'two' })).plan.restart).toHaveLength(3);
  });
});

it('does not blame a program for its quorum while the other machines boot', async () => {
  const lab = await Lab.open('aws');
  onTestFinished(() => lab.close());
  lab.isCutOff = (slot) => slot !== 'db-1' && lab.seconds < 25;
  const group = { ...db, ready: { command: 'check', withinMs: 10_000 } };
  await lab.api.applySpec({ params, body: { groups: { db: group } } });
  await lab.pass(40);
  expect(lab.membersOf('db').map(({ isReady }) => isReady)).toEqual([true, true, true]);
  expect((await lab.world.kinds(params.cluster)).join()).not.toMatch(/program-failed|program-unready/);
});
