import { ShapedHost } from '@skep/host/shaped';
import { createNode, type Node } from '@skep/p2p-core';
import { type SimHost, SimWorld } from '@skep/sim';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type SelfTestCommand, SelfTestService } from './self-test.ts';

const addressOf = (number: number) => ({ host: `10.0.0.${number}`, port: 6881 });
const machineOf = (number: number) => ({ slot: `peer-${number}`, generation: 1 });
const idOf = (run: number) => run.toString(16).padStart(16, '0');

interface Subject {
  readonly machine: SimHost;
  readonly host: ShapedHost;
  readonly node: Node;
  readonly selfTest: SelfTestService;
}

describe('a self-test', () => {
  let world: SimWorld;
  let subjects: Subject[];
  let done: string[];

  beforeEach(async () => {
    world = new SimWorld({ seed: 1, network: { latencyMs: 5 } });
    [subjects, done] = [[], []];
    for (const number of [1, 2]) {
      const machine = world.createHost({ address: addressOf(number).host });
      const host = new ShapedHost(machine);
      const node = await world.complete(
        createNode(
          { host },
          { listen: addressOf(number), dht: { bootstrap: [addressOf(1)] }, dataDirectory: '/data' },
        ),
      );
      const selfTest = new SelfTestService(
        { host, node, ring: undefined },
        {
          self: machineOf(number),
          dataDirectory: '/data',
          bootstraps: () => [addressOf(3 - number)],
          controlTime: async () => world.nowMs + 1_000_000_000_000,
          onDone: () => done.push(`peer-${number}`),
        },
      );
      subjects.push({ machine, host, node, selfTest });
    }
    await world.run({ untilMs: 1_000 });
  });
  afterEach(async () => {
    for (const { node, selfTest } of subjects) {
      await world.complete(selfTest.close());
      await world.complete(node.close());
    }
  });

  const commandTo = (number: number, run: number): SelfTestCommand => ({
    kind: 'self-test',
    id: idOf(run),
    partner: { machine: machineOf(3 - number), address: addressOf(3 - number) },
  });
  const command = (run: number) => {
    for (const [index, { selfTest }] of subjects.entries()) selfTest.apply([commandTo(index + 1, run)]);
  };
  const pass = (forMs: number) => world.run({ untilMs: world.nowMs + forMs });
  const namesOf = (report: ReturnType<SelfTestService['report']>['selfTest']) =>
    report?.checks.map(({ name, outcome }) => `${name} ${outcome}`);
  const left = ({ machine, node }: Subject) => [
    machine.disk.tree.find('/data/self-test') === undefined ? 'nothing' : 'files',
    node.torrents.size,
  ];

  it('runs once per id and is reported until the command is withdrawn', async () => {
    const expected = ['ring passed', 'dht passed', 'transfer passed', 'disk passed', 'clock failed'];
    command(1);
    expect(subjects[0]!.selfTest.report().selfTest).toBeUndefined();
    await pass(10_000);
    for (const { selfTest } of subjects) expect(namesOf(selfTest.report().selfTest)).toEqual(expected);
    expect(done.toSorted()).toEqual(['peer-1', 'peer-2']);
    command(1);
    await pass(10_000);
    expect(done).toHaveLength(2);
    expect(subjects[0]!.selfTest.report().selfTest).toMatchObject({ id: idOf(1) });
    for (const { selfTest } of subjects) selfTest.apply([]);
    await pass(1_000);
    expect(subjects[0]!.selfTest.report().selfTest).toBeUndefined();
    expect(subjects.map(left)).toEqual(Array(2).fill(['nothing', 0]));
  });

  it('can be replaced by a new test at any stage', async () => {
    for (const [run, afterMs] of [2, 30, 600, 1_200].entries()) {
      command(run + 1);
      await pass(afterMs);
    }
    command(9);
    await pass(10_000);
    for (const { selfTest } of subjects) {
      expect(selfTest.report().selfTest?.id).toBe(idOf(9));
      expect(namesOf(selfTest.report().selfTest)).toContain('transfer passed');
    }
    expect(subjects.map(({ node }) => node.torrents.size)).toEqual([1, 1]);
  });

  it.each([1, 20, 400, 5_000])('cleans up when closed %i ms after it started', async (afterMs) => {
    command(1);
    await pass(afterMs);
    for (const subject of subjects) {
      await world.complete(subject.selfTest.close());
      expect(left(subject)).toEqual(['nothing', 0]);
    }
  });

  it('stops despite disk errors and does not block the next test', async () => {
    command(1);
    await pass(10_000);
    for (const { host } of subjects) host.setConditions({ disk: { readErrorRate: 1, writeErrorRate: 1 } });
    for (const { selfTest } of subjects) selfTest.apply([]);
    await pass(5_000);
    expect(subjects.map(({ node }) => node.torrents.size)).toEqual([0, 0]);
    for (const { host } of subjects) host.setConditions({});
    command(2);
    await pass(10_000);
    for (const { selfTest } of subjects)
      expect(namesOf(selfTest.report().selfTest)).toContain('transfer passed');
  });

  it('removes files left by an earlier test', async () => {
    const { host } = subjects[0]!;
    await world.complete(host.files.writeAtomic('/data/self-test/old/seed/x', new Uint8Array(9)));
    command(1);
    await pass(10_000);
    const entries = await world.complete(host.files.list('/data/self-test'));
    expect(entries.map(({ name }) => name)).toEqual([idOf(1)]);
  });

  it('fails the transfer check if the partner does not seed', async () => {
    subjects[0]!.selfTest.apply([commandTo(1, 1)]);
    await pass(40_000);
    const transfer = subjects[0]!.selfTest.report().selfTest?.checks.find(({ name }) => name === 'transfer');
    expect(transfer).toMatchObject({
      outcome: 'failed',
      detail: 'Timed out after 20 s waiting for peer-2@1 to upload its test torrent.',
    });
  });
});
