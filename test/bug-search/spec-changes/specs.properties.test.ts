/** Applies random sequences of specs, and compares the machines with a plain model of what a spec means. */
import {
  type ApiError,
  type ClusterPlan,
  ClusterSpec,
  diskGiBOf,
  hasWork,
  numberOf,
  prefixOf,
  runsProgram,
} from '@skep/contract';
import type { Launcher } from '@skep/control-api';
import { inPhase, recordsOf, withRecords } from '@skep/control-api/decisions';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { sized } from '../soak/size.ts';
import { ignoreRefusal, Lab, params } from './lab.ts';
import { badCommands, type Machine } from './machine.ts';
import { type Bug, plant } from './planted-bugs.ts';

const rarely = <T>(rare: T, ...usual: T[]) =>
  fc.oneof({ weight: 9, arbitrary: fc.constantFrom(...usual) }, { weight: 1, arbitrary: fc.constant(rare) });
const group = fc.record({
  count: fc.integer({ min: 0, max: 4 }),
  command: fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom('serve', 'quorum', 'quorum') },
    { weight: 1, arbitrary: fc.constantFrom(...badCommands) },
  ),
  image: fc.oneof(rarely('crash', 'one', 'one', 'two'), rarely('missing', 'one', 'two')),
  ready: rarely({ command: 'check more' }, { command: 'check' }),
  maxUnavailable: fc.constantFrom(1, 2, '100%'),
  disk: fc.constantFrom('10GiB', '10GiB', '20GiB'),
});
const wish = fc.record({
  groups: fc.record({ db: group, app: group, cache: group }, { requiredKeys: ['db'], noNullPrototype: true }),
  torrentPeers: fc.nat(2),
});
const interference = fc.record({
  kind: fc.constantFrom('kill', 'add', 'remove', 'stop', 'stop', 'start', 'restart control API'),
  node: fc.nat(20),
  second: fc.nat(40),
});
const round = fc.record({
  spec: fc.oneof(
    { weight: 3, arbitrary: wish },
    { weight: 1, arbitrary: fc.constantFrom('previous', 'same') },
  ),
  before: fc.array(interference, { maxLength: 2 }),
  during: fc.oneof(fc.constant([]), fc.array(interference, { maxLength: 3 })),
});
const story = fc.record({
  runner: fc.constantFrom('docker', 'kubernetes', 'aws', 'aws'),
  hasRing: rarely(true, false),
  first: wish,
  rounds: fc.array(round, { minLength: 1, maxLength: 5 }),
});

type ValueOf<A> = A extends fc.Arbitrary<infer T> ? T : never;
type Interference = ValueOf<typeof interference>;

function specFrom({ groups, torrentPeers }: ValueOf<typeof wish>, hasRing: boolean): ClusterSpec {
  return ClusterSpec.parse({
    name: params.cluster,
    bootstrap: hasRing ? 1 : 0,
    peers: hasRing ? torrentPeers : 0,
    groups: { ...groups, ...(groups.app && { app: { ...groups.app, after: ['db'] } }) },
  });
}

const isGood = ({ groups }: ClusterSpec) =>
  Object.values(groups!).every(
    ({ command, image }) =>
      image !== 'crash' && image !== 'missing' && !badCommands.includes(String(command)),
  );
/** A group's `maxUnavailable`. A group that the spec no longer has may lose two nodes at once. */
function limitOf({ groups }: ClusterSpec, name: string): number {
  const { maxUnavailable = 2 } = groups![name] ?? {};
  return maxUnavailable === '100%' ? Infinity : Number(maxUnavailable);
}
const settingsOf = ({ command, image, ready }: Partial<NonNullable<Machine['started']>> = {}) => ({
  command,
  image,
  ready,
});
const slotsIn = ({ add, restart, replace, remove }: ClusterPlan) => [
  ...add,
  ...remove,
  ...[...restart, ...replace].map(({ slot }) => slot),
];

/** Acts as a user, and remembers what the user has asked for. */
class Operator {
  readonly #lab: Lab;
  /** The accepted specs, without repetitions. */
  readonly specs: ClusterSpec[];
  readonly #added = new Set<string>();
  /** The changes by hand since the last spec. */
  readonly #removed = new Set<string>();
  /** By slot: the disk with which its program has first started. */
  readonly #disks = new Map<string, string>();
  /** By slot: the second in which the user has stopped it. */
  readonly #stopped = new Map<string, number>();
  /** The nodes that the user has started since the last spec. */
  readonly #started = new Set<string>();

  /** The nodes that the latest update restarts or replaces, each with the version that it ran before. */
  #outdated = new Map<string, number | undefined>();

  constructor(lab: Lab, first: ClusterSpec) {
    this.#lab = lab;
    this.specs = [first];
    // A machine hears of the stop in its next report.
    lab.onLaunch = (slot) => {
      expect(lab.seconds, `${slot} stays stopped`).toBeLessThanOrEqual(
        (this.#stopped.get(slot) ?? Infinity) + 1,
      );
      this.#expectOneVersion(slot);
    };
  }

  async interfere({ kind, node }: Interference): Promise<void> {
    const { api, world } = this.#lab;
    const programs = [...this.#lab.living().keys()].filter(runsProgram);
    const choices = kind === 'start' ? programs.filter((each) => this.#stopped.has(each)) : programs;
    const slot = choices[node % choices.length];
    if (kind === 'restart control API') return world.restart(5_000);
    if (slot === undefined) return;
    const call = { params: { ...params, slot } };
    if (kind === 'kill') await api.killNode(call);
    else if (kind === 'remove') this.#removed.add((await api.removeNode(call)).slot);
    else if (kind === 'stop')
      this.#stopped.set((await api.stopNode(call)).slot, this.#stopped.get(slot) ?? this.#lab.seconds);
    else if (kind === 'start') {
      this.#started.add((await api.startNode(call)).slot);
      this.#stopped.delete(slot);
    } else await this.#add(prefixOf(slot));
  }

  /** A declared node that was removed comes back first. */
  async #add(group: string): Promise<void> {
    const { slot } = await this.#lab.api.addNode({ params, body: { group } });
    if (numberOf(slot) > Number(this.specs.at(-1)!.groups![group]!.count)) this.#added.add(slot);
    else this.#added.delete(slot);
    this.#removed.delete(slot);
  }

  /** The stopped nodes of a group that a spec keeps or brings back. */
  #stoppedIn({ groups }: ClusterSpec, name: string): string[] {
    const stays = (slot: string) => numberOf(slot) <= Number(groups![name]?.count) || this.#added.has(slot);
    return [...this.#stopped.keys()].filter((slot) => prefixOf(slot) === name && stays(slot));
  }

  /** Resolves with undefined if the spec is refused, which only stopped nodes justify. */
  async #preview(body: ClusterSpec) {
    const { api } = this.#lab;
    const dryRun = await api
      .applySpec({ params, body, query: { dryRun: 'true' } })
      .catch((error) => error as ApiError);
    if (!(dryRun instanceof Error)) return dryRun;
    const [, name] = /stopped, and maxUnavailable of (\w+)/.exec(dryRun.message) ?? [];
    if (name === undefined) throw dryRun;
    expect(this.#stoppedIn(body, name).length).toBeGreaterThanOrEqual(
      Math.min(limitOf(body, name), Number(body.groups![name]!.count)),
    );
    const { specVersion } = await api.getCluster({ params });
    await expect(api.applySpec({ params, body })).rejects.toThrow('skep nodes start');
    expect(await api.getCluster({ params }), 'a refusal changes nothing').toMatchObject({ specVersion });
    return undefined;
  }

  /** Between two updates, nothing may change the settings of a node. */
  async interfereAtRest(actions: readonly Interference[]): Promise<void> {
    const before = new Map([...this.#lab.living()].map(([slot, { started }]) => [slot, started]));
    for (const action of actions) await this.interfere(action).catch(ignoreRefusal);
    await this.#lab.pass(20);
    for (const [slot, { started }] of this.#lab.living()) {
      if (started && before.get(slot) && !this.#started.has(slot))
        expect(settingsOf(started), 'healing keeps the settings').toEqual(settingsOf(before.get(slot)));
    }
  }

  async apply(body: ClusterSpec, during: readonly Interference[]): Promise<void> {
    const lab = this.#lab;
    const dryRun = await this.#preview(body);
    if (dryRun === undefined) return;
    const before = this.#identities();
    const { plan, update, cluster } = await lab.api.applySpec({ params, body });
    expect(plan).toEqual(dryRun.plan);
    expect(cluster!.spec).toMatchObject(body);
    if (plan.changed.length > 0) this.specs.push(body);
    for (const slot of this.#removed) this.#added.delete(slot);
    this.#removed.clear();
    this.#started.clear();
    const isQuiet = during.length === 0;
    lab.surplus = plan.remove;
    const updated = [...plan.restart, ...plan.replace].map(({ slot }) => slot);
    this.#outdated = new Map(updated.map((slot) => [slot, lab.living().get(slot)?.started?.specVersion]));
    lab.onReadyStop = (slot) => {
      this.#expectAvailability(slot);
      if (updated.includes(slot) && !this.#removed.has(slot)) this.#expectDownload(slot, body);
    };
    const isWell = (name: string) =>
      lab
        .membersOf(name)
        .every(({ isReady, started }) => isReady && !badCommands.includes(String(started!.command)));
    const healthyGroups = Object.keys(body.groups!).filter(isWell);
    const checkRemovals = this.#removalCheck(plan);
    const ended =
      update &&
      (await lab.finish(async (second) => {
        if (isQuiet) checkRemovals();
        for (const action of during)
          if (action.second === second) await this.interfere(action).catch(ignoreRefusal);
      }));
    this.#outdated.clear();
    for (const slot of ended?.removed ?? []) this.#added.delete(slot);
    const { state = 'complete', message } = ended ?? {};
    const lacksQuorum = Object.entries(body.groups!).some(
      ([name, { command }]) => command === 'quorum' && this.#stoppedIn(body, name).length > 0,
    );
    if (isQuiet && isGood(body) && !lacksQuorum)
      expect(state, `a good spec succeeds: ${message}`).toBe('complete');
    for (const name of isQuiet ? healthyGroups.filter((each) => limitOf(body, each) < Infinity) : []) {
      const reached = lab
        .membersOf(name)
        .filter(
          ({ slot, started }) =>
            before.has(slot) && ['crash', 'hang', 'exit', 'break quorum'].includes(String(started?.command)),
        );
      expect(reached.length, 'a bad version does not spread').toBeLessThanOrEqual(1);
    }
    lab.surplus = [];
    await lab.pass(isQuiet ? 5 : 20);
    this.#expectSameDisks();
    if (state !== 'complete') return;
    this.#expectToMeet(body);
    if (!isQuiet) return;
    this.#expectTouched(before, plan);
    const again = await lab.api.applySpec({ params, body });
    expect([hasWork(again.plan), again.update, again.cluster!.specVersion]).toEqual([
      false,
      undefined,
      cluster!.specVersion,
    ]);
  }

  #expectSameDisks(): void {
    for (const [slot, { started }] of this.#lab.living())
      if (started && !this.#disks.has(slot)) this.#disks.set(slot, this.#lab.diskOf(slot)!.id);
    for (const [slot, id] of this.#disks)
      expect(this.#lab.diskOf(slot)?.id, `${slot} keeps its disk`).toBe(id);
  }

  #expectAvailability(slot: string): void {
    if (this.#removed.has(slot)) return;
    const nowMs = this.#lab.world.host.clock.now();
    const notReady = this.#lab
      .membersOf(prefixOf(slot))
      .filter(({ notReadySinceMs }) => notReadySinceMs < nowMs - 1_000);
    expect(notReady.length, `${slot} stops only while enough of its group is ready`).toBeLessThan(
      limitOf(this.specs.at(-1)!, prefixOf(slot)),
    );
  }

  #expectDownload(slot: string, { groups }: ClusterSpec): void {
    const { agent, images } = this.#lab.living().get(slot)!;
    if (agent.launched.config.imageKey && groups![prefixOf(slot)]!.image === 'missing')
      expect(images, `${slot} stops only when it has the new image`).toContain('missing');
  }

  /** In a group that stops together, a node starts its new version only when no outdated program runs. */
  #expectOneVersion(slot: string): void {
    const isOld = ({ slot, started }: Machine) =>
      this.#outdated.has(slot) && started?.specVersion === this.#outdated.get(slot);
    const { started } = this.#lab.living().get(slot)!;
    const newest = Math.max(...[...this.#outdated.values()].map((version) => version ?? 0));
    if (
      limitOf(this.specs.at(-1)!, prefixOf(slot)) < Infinity ||
      !this.#outdated.has(slot) ||
      started!.specVersion <= newest
    )
      return;
    const running = this.#lab.membersOf(prefixOf(slot)).filter((each) => each.isRunning && isOld(each));
    expect(
      running.map((each) => each.slot),
      `${slot} starts after the old programs have stopped`,
    ).toEqual([]);
  }

  /** By slot: a text that changes with each new machine and each new version. Undefined for a program that has not started. */
  #identities(): Map<string, string | undefined> {
    const identityOf = ({ slot, agent, started }: Machine) =>
      runsProgram(slot) && !started ? undefined : `${agent.id.generation} ${started?.specVersion}`;
    return new Map([...this.#lab.living()].map(([slot, machine]) => [slot, identityOf(machine)]));
  }

  #expectTouched(before: Map<string, string | undefined>, plan: ClusterPlan): void {
    const after = this.#identities();
    // A stopped program that returns has no start to show.
    const isKnown = (slot: string) =>
      before.has(slot) ? before.get(slot) !== undefined : !this.#stopped.has(slot);
    const touched = [...new Set([...before.keys(), ...after.keys()])].filter(
      (slot) => before.get(slot) !== after.get(slot),
    );
    expect(touched.filter(isKnown).sort(), 'the plan names the touched nodes').toEqual(
      slotsIn(plan).filter(isKnown).sort(),
    );
  }

  /** Returns a check for each second: ready nodes leave last, and in batches. */
  #removalCheck({ add, remove }: ClusterPlan): () => void {
    let ready: string[] = [];
    return () => {
      const living = this.#lab.living();
      const left = ready.filter((slot) => !living.has(slot));
      ready = remove.filter((slot) => living.get(slot)?.isReady);
      for (const [name, { length }] of Map.groupBy(left, prefixOf)) {
        const survivors = [...living.keys()].filter(
          (slot) => prefixOf(slot) === name && !remove.includes(slot),
        );
        expect(
          [...survivors, ...add]
            .filter((slot) => !this.#stopped.has(slot))
            .filter(
              (slot) => (living.get(slot)?.notReadySinceMs ?? 0) < this.#lab.world.host.clock.now() - 1_000,
            ),
          'ready nodes leave last',
        ).toEqual([]);
        // The nodes of a group that goes may still have any earlier spec.
        const specs = this.specs.at(-1)!.groups![name] ? this.specs.slice(-1) : this.specs;
        expect(length).toBeLessThanOrEqual(Math.max(...specs.map((spec) => limitOf(spec, name))));
      }
    };
  }

  #expectToMeet({ groups = {}, peers = 0 }: ClusterSpec): void {
    const living = this.#lab.living();
    const declared = Object.entries(groups).flatMap(([name, { count }]) =>
      Array.from({ length: Number(count) }, (_, at) => `${name}-${at + 1}`),
    );
    for (const slot of this.#added)
      if (numberOf(slot) <= Number(groups[prefixOf(slot)]?.count ?? Infinity)) this.#added.delete(slot);
    const wanted = [...declared, ...this.#added].filter((slot) => !this.#removed.has(slot));
    expect([...living.keys()].filter(runsProgram).sort(), 'the nodes are those of the spec').toEqual(
      wanted.sort(),
    );
    expect([...living.keys()].filter((slot) => prefixOf(slot) === 'peer')).toHaveLength(peers);
    for (const slot of wanted) {
      const { started, isReady } = living.get(slot)!;
      if (this.#stopped.has(slot)) expect(isReady, `${slot} stays stopped`).toBe(false);
      // A node that starts during an update keeps its version.
      if (this.#stopped.has(slot) || this.#started.has(slot)) continue;
      const { launcher } = this.#lab.world;
      if ((launcher as Launcher).abilities!.hasVolumes)
        expect(this.#lab.diskOf(slot)!.sizeGiB, `the disk of ${slot} has grown`).toBeGreaterThanOrEqual(
          diskGiBOf(groups[prefixOf(slot)]!),
        );
      // A bad version that no update has touched can keep a group with `after` waiting. So can a stop that takes a quorum.
      if (started === undefined && (!isGood(this.specs.at(-1)!) || this.#stopped.size > 0)) continue;
      expect(settingsOf(started), `${slot} has the settings of the spec`).toEqual(
        settingsOf(groups[prefixOf(slot)]),
      );
    }
  }
}

const followsItsSpec = (bug?: Bug) =>
  fc.asyncProperty(story, async ({ runner, hasRing, first, rounds }) => {
    const lab = await Lab.open(runner);
    try {
      if (bug) plant(lab, bug);
      const operator = new Operator(lab, specFrom(first, hasRing));
      const { specs } = operator;
      await lab.api.applySpec({ params, body: specs[0]! });
      await lab.pass(10);
      for (const { spec, before, during } of rounds) {
        await operator.interfereAtRest(before);
        const earlier = specs.at(spec === 'previous' ? -2 : -1) ?? specs[0]!;
        await operator.apply(typeof spec === 'string' ? earlier : specFrom(spec, hasRing), during);
      }
      const launches = (await lab.world.kinds(params.cluster)).filter((event) =>
        event.startsWith('node-joined'),
      );
      expect(launches, 'generations never repeat').toEqual([...new Set(launches)]);
      expect(lab.world.errors).toEqual([]);
    } finally {
      await lab.close();
    }
  });

it('a cluster follows any sequence of specs', () => fc.assert(followsItsSpec(), { numRuns: sized(15, 60) }));

const healWithNewestSpec: Bug = ({ slots, redeployments }, { specVersion, spec }) => {
  if (slots && redeployments && spec.groups![prefixOf(slots.slot)]) Object.assign(slots, { specVersion });
};
const forgetRemovals: Bug = ({ update }) => {
  const records = recordsOf(update);
  if (update === undefined || inPhase(records, 'removed').length === 0) return;
  const forgotten = inPhase(records, 'to-remove').map((record) => ({ ...record, phase: 'idle' as const }));
  Object.assign(update, withRecords(update, forgotten));
};

const healWithoutStop: Bug = ({ slots, redeployments }) => {
  if (slots && redeployments) Object.assign(slots, { desired: undefined });
};

const db = { count: 3, command: 'quorum', ready: { command: 'check' }, disk: '10GiB' };

it.each([1, '100%'])(
  'a new image survives a death in each phase (maxUnavailable %s)',
  async (maxUnavailable) => {
    const specWith = (image: string) =>
      ClusterSpec.parse({ name: params.cluster, groups: { db: { ...db, image, maxUnavailable } } });
    // These seconds cover the download, the stop, the start, and the time in which the update watches a node.
    for (let second = 0; second < 12; second++) {
      const lab = await Lab.open('aws');
      const operator = new Operator(lab, specWith('one'));
      await lab.api.applySpec({ params, body: specWith('one') });
      await lab.pass(10);
      await operator.apply(specWith('two'), [{ kind: 'kill', node: 2 * second, second }]);
      await operator.apply(specWith('two'), []);
      await lab.close();
    }
  },
);

it.each([
  ['healing starts a stopped node', healWithoutStop, 'stays stopped'],
  [
    'healing spreads a bad version',
    healWithNewestSpec,
    /healing keeps the settings|starts after the old programs/,
  ],
  ['an update removes only one node', forgetRemovals, 'the nodes are those of the spec'],
])('finds the planted bug that %s', async (_, bug, promise) => {
  const { errorInstance } = await fc.check(followsItsSpec(bug), { numRuns: 1_000, endOnFailure: true });
  expect(String(errorInstance)).toMatch(promise);
});
