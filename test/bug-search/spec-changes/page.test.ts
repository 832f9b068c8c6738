/** What the dashboard says about a lasting cluster of programs: live, and from the events alone as after a reload. */
import type { StoryEvent } from '@skep/contract/events/story';
import { expect, it, onTestFinished } from 'vitest';
import { momentOf } from '../../../dashboard/app/model/moment.ts';
import { Recording } from '../../../dashboard/app/model/recording.ts';
import { rowsOf, wordsOf } from '../../../dashboard/app/pictures/programs/model.ts';
import { Lab, params } from './lab.ts';

const node = (slot: string) => ({ params: { ...params, slot } });

async function start(command = 'serve') {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  lab.tellsAllEvents = true;
  const { api, world } = lab;
  const groups = { db: { count: 3, command, ready: { command: 'ask', within: '20s' } } };
  await api.applySpec({ params, body: { shaping: 'kernel', groups } });
  await lab.pass(5);
  async function page({ isLive = false } = {}) {
    const recording = new Recording({ name: 'lab', startMs: 0 });
    recording.isLasting = true;
    for (const event of await api.listEvents({ params, query: { limit: 1_000 } })) recording.addEvent(event);
    const nowMs = world.host.clock.wallTime();
    const { nodes, missing } = await api.getCluster({ params });
    if (isLive) recording.setNodes({ nowMs, changed: nodes, removed: [], missing });
    const moment = momentOf(recording, nowMs, nowMs);
    const [headline, ...background] = wordsOf(moment, recording);
    const feed = recording.lines.flatMap(({ text, isDetail }) => (isDetail ? [] : text)).join('\n');
    const rows = rowsOf(recording).map(({ outages }) => outages.map(({ label }) => label).join(' '));
    return { headline, background: background.join(' '), feed, rows, nodes: moment.nodes };
  }
  /** Performs a call, and lets the nodes follow. */
  async function after(call: Promise<unknown>, seconds = 3) {
    await Promise.all([call, world.advance(10)]);
    await lab.pass(seconds);
  }
  const fault = (body: object, seconds?: number) =>
    after(api.injectFault({ params, body: body as never }), seconds);
  return { lab, api, page, after, fault };
}

it('tells a stopped node from a killed one, and names the command that starts it', async () => {
  const { api, page, after, fault } = await start();
  await after(api.stopNode(node('db-3')));
  await fault({ kind: 'crash', nodes: ['db-2'] });
  for (const isLive of [true, false])
    expect(await page({ isLive })).toMatchObject({
      headline: 'db-2 is down by a fault. db-3 is stopped on request.',
      background: expect.stringContaining('skep nodes start db-3'),
    });
});

it('keeps a stopped node stopped on its next machine', async () => {
  const { api, page, after } = await start();
  await after(api.stopNode(node('db-3')));
  await after(api.killNode(node('db-3')), 20);
  const { headline, feed } = await page();
  expect(headline).toBe('db-3 is stopped on request.');
  expect(feed).toMatch(/db-3 has a new machine, and stays stopped\.$/);
});

it('knows of a stop that only the disk has kept', async () => {
  const { lab, api, page } = await start();
  const { agent } = lab.living().get('db-3')!;
  const desired = { isStopped: true, atMs: 5 };
  const program = { state: 'stopped' as const, starts: 0, appliedFaults: [], metrics: {}, desired };
  await agent.report('serving', { fields: { program } });
  // The machine itself has not seen the commands in that answer.
  agent.revision = '';
  await lab.pass(3);
  expect((await page()).headline).toBe('db-3 is stopped on request.');
  expect((await api.listNodes({ params }))[2]!.status!.state).toBe('stopped');
});

it('shows a missing node, and its row again after its return', async () => {
  const { api, page, after, fault } = await start();
  await after(api.removeNode(node('db-2')), 20);
  for (const isLive of [true, false]) expect((await page({ isLive })).headline).toBe('db-2 is missing.');
  await after(api.addNode({ params, body: { group: 'db', slot: 'db-2' } }), 10);
  await fault({ kind: 'partition', nodes: ['db-2'], forMs: 60_000 });
  const { headline, rows } = await page();
  expect(headline).toBe('db-2 is cut off.');
  expect(rows[1]).toMatch(/^removed starting .*missing starting cut$/);
});

it('says that a member is ready again when its quorum is back', async () => {
  const { api, page, after, fault } = await start('quorum');
  await fault({ kind: 'crash', nodes: ['db-2', 'db-3'] }, 15);
  expect((await page()).headline).toBe('db-2 and db-3 are down by a fault. db-1 is unready.');
  await after(api.startNode(node('db-2')), 10);
  expect((await page()).feed).toMatch(/db-1 is not ready.*db-1 is ready again/s);
});

it('calls a node crashing between its crashes, and says each of them once', async () => {
  const { lab, page } = await start();
  for (const _ of [1, 2, 3]) {
    lab.living().get('db-1')!.crashProgram();
    await lab.pass(8);
  }
  expect(lab.living().get('db-1')!.isReady).toBe(true);
  const { headline, feed } = await page();
  expect(headline).toBe('db-1 is crashing.');
  expect(feed).toContain('\nIt ended with exit code 1.\n');
  await lab.pass(60);
  expect((await page()).headline).toMatch(/^All 3\sprograms run/);
});

it.each(['crash', 'pause'])('says that a %s of a stopped program has hit nothing', async (kind) => {
  const { api, page, after, fault } = await start();
  await after(api.stopNode(node('db-3')));
  await fault({ kind, nodes: ['db-3'], forMs: 60_000 });
  const { headline, background, feed } = await page();
  expect(headline).toBe('db-3 is stopped on request.');
  expect(feed).toContain(`A ${kind} fault found no running program on db-3.`);
  expect(background + feed).not.toMatch(/killed|paused/);
});

it('takes the word of the control API that a node is silent', async () => {
  const { lab, page } = await start();
  lab.isCutOff = (slot) => slot === 'db-1';
  await lab.pass(8);
  expect((await page({ isLive: true })).headline).toBe('db-1 is silent.');
});

it('lets a node serve whose launch was recorded after that', () => {
  const recording = new Recording({ name: 'lab', startMs: 0, endMs: 9_000 });
  ['node-added', 'node-joined', 'node-serving', 'node-launched'].forEach((kind, atMs) => {
    recording.addEvent({ kind, slot: 'bootstrap-1', generation: 1, atMs, data: {} } as StoryEvent);
  });
  expect(momentOf(recording, 9_000, 9_000).nodes).toMatchObject([{ state: 'serving' }]);
});

it('warns about the quorum as soon as another member is cut off', async () => {
  const { api, fault } = await start();
  const warnings = () => api.listWarnings({ params, body: { nodes: ['db-2'] } });
  expect(await warnings()).toEqual([]);
  await fault({ kind: 'partition', nodes: ['db-1'], forMs: 60_000 }, 0);
  expect(await warnings()).toEqual([expect.stringContaining('2 of 3 nodes of db are down')]);
});
