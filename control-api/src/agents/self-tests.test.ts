import type { SelfTestCheck } from '@skep/contract';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ADMIN_TOKEN, createWorld, type FakeAgent, VIEWER_TOKEN, type World } from '../testing/world.ts';

const params = { cluster: 'bees' };
const checks: SelfTestCheck[] = [
  { name: 'clock', outcome: 'passed', detail: 'The clock is correct.', tookMs: 3 },
];

describe('self-tests through the API', () => {
  let world: World;
  let agents: FakeAgent[];

  beforeEach(async () => {
    world = await createWorld();
    await world.client(ADMIN_TOKEN).createCluster({ body: { name: 'bees', bootstrap: 1, peers: 1 } });
    agents = [];
    for (const slot of ['bootstrap-1', 'peer-1']) agents.push(await (await world.agent(slot)).serve());
  });
  afterEach(async () => {
    await Promise.all([world.api.stop(), world.advance(2_000)]);
  });

  const run = () => world.client(ADMIN_TOKEN).runTests({ params });
  const getRun = (test: string) => world.client(VIEWER_TOKEN).getTests({ params: { ...params, test } });
  /** Acts like an agent: fetches the self-test command and reports the checks under its id. */
  const runCommand = async (agent: FakeAgent, reported = checks) => {
    agent.revision = '';
    const { commands } = await agent.report();
    const command = commands?.find(({ kind }) => kind === 'self-test') as { id: string } | undefined;
    if (command !== undefined)
      await agent.report('serving', { selfTest: { id: command.id, checks: reported } });
    return command?.id;
  };

  it('run on each node, show partial results and finish', async () => {
    const begun = await run();
    expect(begun).toMatchObject({ state: 'running', nodes: 2, results: [] });
    expect(await runCommand(agents[1]!)).toBe(begun.id);
    expect(await getRun(begun.id)).toMatchObject({
      state: 'running',
      results: [{ slot: 'peer-1', generation: 1, outcome: 'passed', checks }],
    });
    await runCommand(agents[0]!, [{ ...checks[0]!, outcome: 'failed' }]);
    await world.advance(500);
    expect(await getRun(begun.id)).toMatchObject({
      state: 'done',
      results: [
        { slot: 'bootstrap-1', outcome: 'failed' },
        { slot: 'peer-1', outcome: 'passed' },
      ],
    });
    expect(await runCommand(agents[0]!)).toBeUndefined();
    expect(await world.kinds('bees')).toEqual(expect.arrayContaining(['tests-started', 'tests-done']));
  });

  describe('with a script', () => {
    const script = { file: 'a.sh', source: 'echo private', limitMs: 1_000 };
    const idOf = (number: number) => String(number).padStart(16, '0');
    const submit = (number: number, body = script, token = ADMIN_TOKEN) =>
      world.client(token).runScript({ params: { ...params, test: idOf(number) }, body });
    const commandsOf = async (agent: FakeAgent) => {
      agent.revision = '';
      return (await agent.report()).commands?.filter(({ kind }) => kind === 'run-script');
    };

    it('send it to each node until the node answers, and list silent nodes', async () => {
      const { id } = await submit(1);
      await submit(1);
      expect(await commandsOf(agents[0]!)).toMatchObject([{ id, script }]);
      const check = { name: 'script', outcome: 'inconclusive', detail: 'No bash.', tookMs: 1 } as const;
      await agents[0]!.report('serving', { scripts: [{ id, checks: [check] }] });
      expect(await commandsOf(agents[0]!)).toEqual([]);
      await world.advance(32_000);
      expect(await submit(1)).toMatchObject({
        state: 'done',
        results: [{ outcome: 'inconclusive' }, { outcome: 'missing' }],
      });
      expect(JSON.stringify(await getRun(id))).not.toContain('private');
    });

    it('refuse viewers, invalid scripts and a used id', async () => {
      await expect(submit(1, script, VIEWER_TOKEN)).rejects.toMatchObject({ status: 403 });
      for (const change of [
        { file: 'a.rb' },
        { source: ' ' },
        { source: 'é'.repeat(40_000) },
        { limitMs: 1e6 },
      ])
        await expect(submit(1, { ...script, ...change })).rejects.toMatchObject({ status: 400 });
      await submit(1);
      await expect(submit(1, { ...script, source: 'false' })).rejects.toMatchObject({ status: 409 });
    });

    it('run eight at a time next to the built-in checks, and keep all their results', async () => {
      for (let number = 0; number < 8; number++) await submit(number);
      await expect(submit(8)).rejects.toMatchObject({ status: 409 });
      expect((await run()).script).toBeUndefined();
      await world.advance(40_000);
      for (let number = 0; number < 8; number++) expect((await getRun(idOf(number))).state).toBe('done');
    });
  });

  it('reject a result without checks', async () => {
    const { id } = await run();
    await expect(runCommand(agents[0]!, [])).rejects.toMatchObject({ status: 400 });
    expect(await getRun(id)).toMatchObject({ results: [] });
  });

  it('start a new run only after the current one has finished', async () => {
    const [first, again] = [await run(), await run()];
    expect(again.id).toBe(first.id);
    for (const agent of agents) await runCommand(agent);
    await world.advance(500);
    expect((await run()).id).not.toBe(first.id);
  });

  it('release long polls immediately', async () => {
    const [agent] = agents;
    const held = agent!.report('serving', { waitMs: 20_000 });
    await world.advance(100);
    await run();
    await world.advance(20);
    expect((await held).commands?.some(({ kind }) => kind === 'self-test')).toBe(true);
  });

  it('continue after a restart and mark nodes without a result as missing', async () => {
    const { id } = await run();
    await runCommand(agents[0]!);
    await world.restart(30_000);
    expect(await getRun(id)).toMatchObject({ state: 'running', results: [{ slot: 'bootstrap-1' }] });
    await world.advance(31_000);
    expect(await getRun(id)).toMatchObject({
      state: 'done',
      results: [{ outcome: 'passed' }, { slot: 'peer-1', outcome: 'missing', checks: [] }],
    });
  });

  it('require the admin token to start, and reject unknown clusters and runs', async () => {
    const code = (call: Promise<unknown>) => call.catch(({ problem }) => problem.code);
    expect(await code(world.client(VIEWER_TOKEN).runTests({ params }))).toBe('forbidden');
    expect(await code(world.client(ADMIN_TOKEN).runTests({ params: { cluster: 'wasps' } }))).toBe(
      'not-found',
    );
    expect(await code(getRun('0'.repeat(16)))).toBe('not-found');
  });
});
