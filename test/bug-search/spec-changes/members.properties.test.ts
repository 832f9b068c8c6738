/** Mixes changes of a group's members with cancellations, failing commands and deaths. The programs play the model in etcd.ts. */
import { isUpdating, type NodeView } from '@skep/contract';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { sized } from '../soak/size.ts';
import { etcdSpec, type Trouble, troubles } from './etcd.ts';
import { ignoreRefusal, Lab, params } from './lab.ts';
import type { ModelDisk } from './machine-members.ts';

const slot = fc.constantFrom('db-1', 'db-2', 'db-3', 'db-4', 'db-5');
const count = fc.constantFrom(3, 1, 5, 2, 4, 0);
const plain = <Kind extends string>(...kinds: Kind[]) => fc.record({ kind: fc.constantFrom(...kinds) });
const onNode = <Kind extends string>(...kinds: Kind[]) =>
  fc.record({ kind: fc.constantFrom(...kinds), slot });
const apply = fc.record({ kind: fc.constant('apply' as const), count, version: fc.constantFrom(1, 1, 1, 2) });
const trouble = fc.record({
  kind: fc.constant('trouble' as const),
  command: fc.constantFrom('join', 'leave', 'leave', 'forget'),
  trouble: fc.constantFrom(...troubles),
  tries: fc.constantFrom(1, 100, 100),
});
const setback = fc.oneof(
  trouble,
  trouble,
  onNode('break'),
  plain('kill the member', 'kill the runner', 'repair'),
);
const change = fc.oneof(
  apply,
  apply,
  apply,
  onNode('remove', 'empty disk'),
  onNode('empty disk'),
  plain('add'),
);
const interruption = fc.oneof(change, onNode('kill'), plain('cancel', 'restart'), plain('roll back', 'down'));
const action = fc.oneof(setback, change, interruption);
type Action = typeof action extends fc.Arbitrary<infer Value> ? Value : never;

/** Each action comes with the seconds before it. A change takes about 5 s for each member. */
const episode = fc.tuple(
  fc.tuple(fc.constantFrom(5, 0, 1, 15, 30), setback),
  fc.tuple(fc.constant(0), change),
  fc.tuple(fc.integer({ min: 0, max: 16 }), interruption),
);
const story = fc.array(episode, { minLength: 1, maxLength: 4 }).map((episodes) => episodes.flat());

interface Wanted {
  readonly count: number;
  readonly version: number;
}

/** A node that has died several times counts as `crashing` for a while, even if its program is ready. */
const readySlots = (nodes: readonly NodeView[]) =>
  nodes.filter(({ program }) => program?.state === 'ready').map((node) => node.slot);

class Model {
  readonly #lab: Lab;
  /** The specs that the control API has accepted, with the latest one first. */
  readonly #specs: Wanted[] = [];
  /** The disks of the members that Skep has shown as gone. */
  readonly #retired = new Set<ModelDisk>();
  /** The ids of the disks that a request has asked to empty. */
  readonly #givenUp = new Set<string>();
  readonly #troubles = new Map<string, { trouble: Trouble; tries: number }>();
  /** The slots that an operator has added beyond the count. */
  readonly #addedByHand = new Set<string>();
  /** The victim that dies during the next try of a command. */
  #victim: 'kill the member' | 'kill the runner' | undefined;

  constructor(lab: Lab) {
    this.#lab = lab;
    lab.etcd.troubleOf = ({ name }) => {
      const planned = this.#troubles.get(name);
      if (planned === undefined || planned.tries === 0) return undefined;
      planned.tries -= 1;
      return planned.trouble;
    };
    lab.onLaunch = (name) => {
      if (this.#retired.has(lab.living().get(name)!.disk!))
        lab.etcd.violations.push(`${name} starts on the disk of its earlier membership`);
    };
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.#lab.pass(1);
      await this.#observe();
      this.#check();
      this.#killVictim();
    }
  }

  async #observe(): Promise<void> {
    const { api, etcd, disks, world } = this.#lab;
    const cluster = await api.getCluster({ params }).catch(ignoreRefusal);
    const { names = [], change } = cluster?.members?.db ?? {};
    if (names.length === 0) return;
    const ready = readySlots(cluster!.nodes);
    if (names.every((name) => ready.includes(name))) etcd.hasBeenReady = true;
    for (const [id, disk] of disks) {
      const name = world.launcher.volumes.get(id)?.slot;
      if (etcd.isObsolete(disk) && !names.includes(name!) && !change?.includes('`forget`'))
        this.#retired.add(disk);
    }
  }

  #check(): void {
    const { etcd, disks, world } = this.#lab;
    const tries = [...this.#lab.living().values()].flatMap(({ members }) => members.openTry?.member ?? []);
    if (new Set(tries).size > 1) etcd.violations.push(`two changes are open: ${tries.join(' and ')}`);
    for (const [id, disk] of disks) {
      const mayBeDeleted = !etcd.hasData(disk) || (this.#givenUp.has(id) && etcd.isObsolete(disk));
      if (!mayBeDeleted && !world.launcher.volumes.has(id)) etcd.violations.push(`the disk ${id} is lost`);
    }
    if (etcd.violations.length > 0) throw new Error(etcd.violations[0]);
  }

  #killVictim(): void {
    const living = this.#lab.living();
    const runner = living.values().find(({ members }) => members.openTry);
    if (this.#victim === undefined || runner === undefined) return;
    const run = runner.members.openTry!;
    const victim = this.#victim === 'kill the runner' ? runner : living.get(run.member);
    // The runner dies after the effect of its command, and before its report.
    if (victim === runner) this.#lab.etcd.run(runner, run);
    if (victim) this.#lab.world.launcher.crash(victim.agent.launched.machine);
    this.#victim = undefined;
  }

  async apply(wanted: Wanted, isRollback = false): Promise<void> {
    const body = etcdSpec({ count: wanted.count, env: { VERSION: String(wanted.version) } });
    await this.#lab.api.applySpec({ params, query: { isRollback: `${isRollback}` }, body });
    this.#specs.unshift(wanted);
  }

  async perform(step: Action): Promise<unknown> {
    const lab = this.#lab;
    const { api, world } = lab;
    switch (step.kind) {
      case 'apply':
        return this.apply(step);
      case 'roll back':
        return this.apply(this.#specs[1] ?? this.#specs[0]!, true);
      case 'cancel':
        return api.cancelUpdate({ params });
      case 'add':
        return this.#addedByHand.add((await api.addNode({ params, body: { group: 'db' } })).slot);
      case 'down':
        return api.deleteCluster({ params });
      case 'remove':
        return api.removeNode({ params: { ...params, slot: step.slot } });
      case 'empty disk':
        await api.startUpdate({ params, body: { nodes: step.slot, emptyDisk: true } });
        for (const { id, slot: name, assignment } of world.launcher.volumes.values())
          if (name === step.slot && !assignment) this.#givenUp.add(id);
        return undefined;
      case 'kill':
        return api.killNode({ params: { ...params, slot: step.slot } });
      case 'break':
        lab.etcd.broken = [step.slot];
        return undefined;
      case 'kill the member':
      case 'kill the runner':
        this.#victim = step.kind;
        return undefined;
      case 'repair':
        return this.#repair();
      case 'restart':
        return world.restart(1_000);
      case 'trouble':
        return this.#troubles.set(step.command, { ...step });
    }
  }

  #repair(): void {
    this.#troubles.clear();
    this.#victim = undefined;
    this.#lab.etcd.broken = [];
  }

  /** Ends the trouble. An apply may still fail for an earlier cause, so it is repeated. */
  async converge(wanted: Wanted): Promise<void> {
    const { api } = this.#lab;
    this.#repair();
    let problem: string | undefined;
    for (let attempt = 0; attempt < 3; attempt++) {
      await this.apply(wanted).catch(ignoreRefusal);
      await this.pass(10);
      for (let second = 0; second < 1_000 && (await this.#isUpdating()); second += 5) await this.pass(5);
      problem = await this.#difference(wanted);
      if (problem === undefined) return;
    }
    const update = await api.getUpdate({ params }).catch(ignoreRefusal);
    throw new Error(`The group does not converge: ${problem} Its update says: ${update?.message}`);
  }

  async #isUpdating(): Promise<boolean> {
    return isUpdating(await this.#lab.api.getUpdate({ params }).catch(ignoreRefusal));
  }

  async #difference(wanted: Wanted): Promise<string | undefined> {
    const { api, etcd } = this.#lab;
    const cluster = await api.getCluster({ params }).catch(ignoreRefusal);
    const update = await api.getUpdate({ params }).catch(ignoreRefusal);
    if (cluster === undefined) return 'It has no cluster.';
    if (update && update.state !== 'complete') return `Its update is ${update.state}.`;
    const { names, change } = cluster.members!.db!;
    if (change !== undefined) return change;
    const counted = Array.from({ length: wanted.count }, (_, index) => `db-${index + 1}`);
    const byHand = names.filter((name) => this.#addedByHand.has(name));
    const expected = [...new Set([...counted, ...byHand])].sort().join(' ');
    const lists = {
      'The members in Skep': names,
      'The members in etcd': etcd.names,
      'The nodes': cluster.nodes.map((node) => node.slot),
      'The ready nodes': readySlots(cluster.nodes),
    };
    const wrong = Object.entries(lists).find(([, list]) => list.toSorted().join(' ') !== expected);
    return wrong && `${wrong[0]} are ${wrong[1].join(' ')}, and not ${expected}.`;
  }
}

const firstCount = fc.constantFrom(3, 1, 5);
const lastCount = fc.constantFrom(3, 1, 5, 2);
const keepsOneQuorum = fc.asyncProperty(firstCount, story, lastCount, async (first, steps, last) => {
  const lab = await Lab.open();
  try {
    const model = new Model(lab);
    await model.apply({ count: first, version: 1 });
    for (const [seconds, step] of steps) {
      await model.pass(seconds);
      await model.perform(step).catch(ignoreRefusal);
    }
    await model.pass(5);
    await model.converge({ count: last, version: 1 });
    expect(lab.world.errors).toEqual([]);
  } finally {
    await lab.close();
  }
});

it('a group keeps one quorum through any changes of its members', () =>
  fc.assert(keepsOneQuorum, { numRuns: sized(15, 50) }));
