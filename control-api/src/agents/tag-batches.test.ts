import { applyListParts } from '@skep/contract';
import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, type FakeAgent } from '../testing/world.ts';

const params = { cluster: 'hive' };

async function open(count: number, fields: object = {}) {
  const world = await createWorld();
  Object.assign(world.launcher, { abilities: { runsPrograms: true } });
  const admin = world.client(ADMIN_TOKEN);
  const groups = { boot: { count: 1, command: 'boot' }, app: { count, command: 'app', after: ['boot'] } };
  await admin.createCluster({ body: { name: 'hive', groups, ...fields } });
  const agents: FakeAgent[] = [];
  for (const { slot } of await world.nodes('hive')) agents.push(await world.agent(slot));
  for (const agent of agents) await agent.join();
  const [boot, ...apps] = agents;
  await boot!.report('serving', { tags: { id: 'boot' } });
  return { world, admin, boot: boot!, apps };
}

/** Returns the agent's command with its list of nodes, if the command has changed. */
async function news(agent: FakeAgent, waitMs = 0) {
  const { commands } = await agent.report('joined', { waitMs });
  const command = commands?.find((each) => each.kind === 'run-program');
  if (command === undefined) return undefined;
  const { parts } = await agent.client.getNodeList({ params: { ...params, version: command.nodesVersion } });
  return { ...command, nodes: applyListParts([], parts) };
}

const idsIn = (command: Awaited<ReturnType<typeof news>>) =>
  command?.nodes.flatMap(({ tags }) => tags.id ?? []);

it.each([3, 120])('sends the tags of %i nodes and the start in one round', async (count) => {
  const { world, admin, boot, apps } = await open(count, { start: 'on-request' });
  expect(idsIn(await news(apps[0]!))).toEqual(['boot']);
  for (const app of apps) {
    await app.report('serving', { tags: { id: app.id.slot } });
    expect(await news(boot)).toBeUndefined();
  }
  await admin.startTimeline({ params });
  const command = await news(boot);
  expect(command?.hasStarted).toBe(true);
  expect(idsIn(command)).toHaveLength(count + 1);
  await world.advance(3_000);
  expect(await news(boot)).toBeUndefined();
});

it('sends the tags of nodes that are not ready, even while they keep changing', async () => {
  const { world, boot, apps } = await open(2);
  const poll = news(boot, 1_000);
  for (let change = 0; change < 60; change++) {
    await apps[change % 2]!.report('joined', { tags: { id: String(change) } });
    await world.advance(20);
  }
  expect(idsIn(await poll)).toHaveLength(3);
});

it('starts by itself when all nodes are ready, and keeps that and the tags over a restart', async () => {
  const { world, boot, apps } = await open(1);
  expect(await news(apps[0]!)).not.toHaveProperty('hasStarted');
  await apps[0]!.report('serving', { tags: { id: 'app' } });
  await world.restart();
  const command = await news(boot);
  expect(command?.hasStarted).toBe(true);
  expect(idsIn(command)).toEqual(['boot', 'app']);
  expect((await world.node('hive', 'app-1')).tags).toEqual({ id: 'app' });
});
