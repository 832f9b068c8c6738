/** A lasting cluster of programs keeps its machines through an outage, and heals afterwards. */
import { StoreError } from '@skep/control-api';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { EndUnconfirmed, type Launcher } from '../../control-api/src/ports/launcher.ts';
import { sized } from '../bug-search/soak/size.ts';
import { Lab, params } from '../bug-search/spec-changes/lab.ts';

const OUTAGE_SECONDS = sized(900, 6 * 3_600);

async function start(runner: 'aws' | 'kubernetes', bootstrap = 0) {
  const lab = await Lab.open(runner);
  onTestFinished(() => lab.close());
  const db = { count: 4, command: 'quorum', ready: { command: 'check' } };
  await lab.api.applySpec({ params, body: { bootstrap, groups: { db } } });
  await lab.pass(10);
  return lab;
}

const generations = async ({ api }: Lab) =>
  (await api.listNodes({ params }))
    .filter(({ role }) => role === 'program')
    .map(({ generation, health }) => `${generation} ${health}`)
    .join(', ');

async function cutOff(lab: Lab, slots: RegExp, seconds: number): Promise<void> {
  lab.isCutOff = (slot) => slots.test(slot);
  await lab.pass(seconds);
  lab.isCutOff = () => false;
}

const outages: Record<string, (lab: Lab) => Promise<void>> = {
  async 'the table'(lab) {
    const calls = (['get', 'list', 'commit'] as const).map((name) =>
      vi.spyOn(lab.world.store, name).mockRejectedValue(new StoreError('DynamoDB is down')),
    );
    // Each report of this machine now has an event, which needs the table.
    lab.living().get('db-1')!.crashProgram();
    await lab.pass(OUTAGE_SECONDS);
    expect((await lab.world.request('GET', '/healthz')).status).toBe(200);
    for (const call of calls) call.mockRestore();
  },
  'the control API': ({ world }) => world.restart(OUTAGE_SECONDS * 1_000),
  'any reports': (lab) => cutOff(lab, /./, OUTAGE_SECONDS),
  async 'half of the reports'(lab) {
    await cutOff(lab, /db-[12]/, OUTAGE_SECONDS);
    expect(lab.world.api.countHealth().UnreadyPrograms).toBe(2);
  },
};

describe.each([
  ['aws', 0],
  ['kubernetes', 1],
] as const)('on %s with %i bootstrap nodes', (runner, bootstrap) => {
  it.each(Object.keys(outages))('survives a long time without %s', async (name) => {
    const lab = await start(runner, bootstrap);
    await outages[name]!(lab);
    // One node returns later than the others.
    await cutOff(lab, /db-1/, 120);
    await lab.pass(10);
    expect(await generations(lab)).toBe('1 healthy, 1 healthy, 1 healthy, 1 healthy');
    // These machines have no link of their own. silent-peers.test.ts has such outages with real agents.
    for (const { agent } of lab.living().values())
      expect(agent.launched.config.orphanMs).toBeGreaterThan(365 * 86_400_000);
    await lab.api.killNode({ params: { ...params, slot: 'db-2' } });
    await lab.pass(60);
    expect(await generations(lab)).toBe('1 healthy, 2 healthy, 1 healthy, 1 healthy');
  });
});

it.each(['the runner confirms its end', '--force'])(
  'replaces one silent program only after %s',
  async (way) => {
    const lab = await start('kubernetes');
    const launcher: Launcher = lab.world.launcher;
    const stop = launcher.stop.bind(launcher);
    launcher.stop = (machine, options) =>
      options.needsProof ? Promise.reject(new EndUnconfirmed('Its node is silent.')) : stop(machine, options);
    await cutOff(lab, /db-1/, sized(900, 3_600));
    expect(await lab.world.node('lab', 'db-1')).toMatchObject({
      state: 'failed',
      reason: expect.stringContaining('redeploy db-1 --force'),
    });
    expect(lab.world.launcher.machines.size).toBe(4);
    // The error must not stay until the launch returns, which can take minutes.
    const launch = launcher.launch.bind(launcher);
    const slow = Promise.withResolvers<void>();
    launcher.launch = (request) => slow.promise.then(() => launch(request));
    if (way === '--force') await lab.api.redeployNode({ params: { ...params, slot: 'db-1' } });
    else launcher.stop = stop;
    await lab.pass(way === '--force' ? 0 : 20);
    const { state, reason } = (await lab.world.node('lab', 'db-1'))!;
    expect([state, reason]).toEqual(['launching', undefined]);
    slow.resolve();
    await lab.pass(60);
    expect(await generations(lab)).toBe('2 healthy, 1 healthy, 1 healthy, 1 healthy');
  },
);
