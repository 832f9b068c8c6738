import { applyListParts, type ListedNode } from '@skep/contract';
import { expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, type FakeAgent } from '../testing/world.ts';

const params = { cluster: 'hive' };
/** The whole list of this many nodes is much larger than `MAX_BYTES`. */
const MANY = 200;
const MAX_BYTES = 5_000;

/** Follows the list as an agent does. */
class Follower {
  version: string | undefined;
  nodes: readonly ListedNode[] = [];
  readonly agent: FakeAgent;

  constructor(agent: FakeAgent) {
    this.agent = agent;
  }

  /** Returns the bytes that the control API has sent. */
  async update(): Promise<number> {
    const answer = await this.agent.report();
    const version = answer.commands?.find((command) => command.kind === 'run-program')?.nodesVersion;
    if (version === undefined || version === this.version) return JSON.stringify(answer).length;
    const list = await this.fetch(version, this.version);
    this.nodes = applyListParts(this.nodes, list.parts);
    this.version = version;
    return JSON.stringify([answer, list]).length;
  }

  fetch(version: string, from?: string) {
    return this.agent.client.getNodeList({ params: { ...params, version }, query: { from } });
  }
}

async function open(count: number) {
  const world = await createWorld();
  Object.assign(world.launcher, { abilities: { runsPrograms: true, isolatesNodes: true } });
  const admin = world.client(ADMIN_TOKEN);
  const groups = { app: { count, command: 'app' } };
  const network = { latencyMs: 10, topology: { random: 2 } };
  await admin.createCluster({ body: { name: 'hive', groups, network } });
  const agents: FakeAgent[] = [];
  for (const { slot } of await world.nodes('hive')) agents.push(await world.agent(slot));
  for (const agent of agents) await agent.join();
  for (const agent of agents) await agent.report('serving', { tags: { id: agent.id.slot } });
  const follower = new Follower(agents[0]!);
  await follower.update();
  const tag = async (id: string) => {
    await agents[1]!.report('serving', { tags: { id } });
    await world.advance(20 * count + 100);
  };
  return { world, admin, agents, follower, tag };
}

it('sends an uninvolved node little for a partition, a crash, a join, a tag or a leave', {
  tags: ['slow'],
}, async () => {
  const { world, admin, agents, follower, tag } = await open(MANY);
  const half = agents.slice(MANY / 2).map(({ id }) => id.slot);
  await admin.injectFault({ params, body: { kind: 'partition', nodes: half, forMs: 60_000 } });
  expect(await follower.update()).toBeLessThan(1_200);
  await admin.injectFault({ params, body: { kind: 'crash', nodes: ['app-9'], forMs: 5_000 } });
  expect(await follower.update()).toBeLessThan(1_200);
  await admin.addNode({ params, body: { group: 'app' } });
  await (await world.agent(`app-${MANY + 1}`)).serve();
  expect(await follower.update()).toBeLessThan(MAX_BYTES);
  await tag('new');
  expect(await follower.update()).toBeLessThan(MAX_BYTES);
  await admin.removeNode({ params: { ...params, slot: 'app-5' }, query: { maxUnavailable: '100%' } });
  expect(await follower.update()).toBeLessThan(MAX_BYTES);

  expect(follower.nodes).toHaveLength(MANY);
  expect(follower.nodes[1]!.tags).toEqual({ id: 'new' });
  expect(follower.nodes).toEqual((await follower.fetch(follower.version!)).parts);
});

it('keeps the version over a restart, and then still sends only the changes', async () => {
  const { world, follower, tag } = await open(4);
  const before = follower.version!;
  await world.restart();
  expect((await follower.agent.report()).commands).toBeUndefined();
  await tag('new');
  await follower.update();
  const { parts } = await follower.fetch(follower.version!, before);
  expect(parts).toMatchObject([{ start: 0, end: 1 }, { tags: { id: 'new' } }, { start: 2, end: 4 }]);
});

it('returns the version that a command has named, even if the list has changed since', async () => {
  const { follower, tag } = await open(4);
  const { version, nodes } = follower;
  await tag('new');
  await follower.update();
  expect((await follower.fetch(version!)).parts).toEqual(nodes);
});

it('refuses a forgotten version, and sends the whole list to an agent that has one', async () => {
  const { world, follower, tag } = await open(4);
  const forgotten = follower.version!;
  await tag('new');
  await world.restart();
  await expect(follower.fetch(forgotten)).rejects.toMatchObject({ status: 404 });
  await follower.update();
  expect(follower.nodes.map(({ tags }) => tags.id)).toEqual(['app-1', 'new', 'app-3', 'app-4']);
});

it('has only an empty list for a cluster without programs', async () => {
  const world = await createWorld();
  await world.client(ADMIN_TOKEN).createCluster({ body: { name: 'hive', bootstrap: 1, peers: 1 } });
  const follower = new Follower(await (await world.agent('peer-1')).serve());
  await expect(follower.fetch('0'.repeat(16))).rejects.toMatchObject({ status: 404 });
  const hashOfNothing = 'e3b0c44298fc1c14';
  expect(await follower.fetch(hashOfNothing)).toEqual({ parts: [] });
});
