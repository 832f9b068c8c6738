/**
 * Mixes the commands and accidents that do not ask for a deletion with the few that do. A plain model says which disks hold data.
 * The machines format a disk that is not marked as used, as an instance does with one whose file system is damaged.
 */
import type { Launcher, Row } from '@skep/control-api';
import { sleep } from '@skep/host/timing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { sized } from '../soak/size.ts';
import { ignoreRefusal, Lab, params } from './lab.ts';

const slot = fc.constantFrom('db-1', 'db-2', 'db-3');
const onNode = <Kind extends string>(...kinds: Kind[]) =>
  fc.record({ kind: fc.constantFrom(...kinds), slot });
const plain = <Kind extends string>(...kinds: Kind[]) => fc.record({ kind: fc.constantFrom(...kinds) });
const action = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant('apply' as const),
      count: fc.integer({ min: 0, max: 3 }),
      image: fc.constantFrom('one', 'two', 'crash'),
      disk: fc.constantFrom('10GiB', '10GiB', '20GiB', 'none'),
    }),
  },
  {
    weight: 4,
    arbitrary: onNode(
      'kill',
      'redeploy',
      'remove',
      'remove by force',
      'fault without consent',
      'restore',
      'restore',
    ),
  },
  { weight: 3, arbitrary: plain('down', 'down', 'run', 'add', 'cancel', 'failing launches', 'restart') },
  {
    weight: 4,
    arbitrary: plain('lose the store', 'back up the store', 'back up the store', 'restore the store'),
  },
  { weight: 1, arbitrary: onNode('empty disk', 'delete disk') },
  { weight: 1, arbitrary: plain('down with disks') },
);
type Action = typeof action extends fc.Arbitrary<infer Value> ? Value : never;
const story = fc.array(fc.tuple(action, fc.constantFrom(0, 1, 3, 15, 40)), { minLength: 4, maxLength: 14 });

const specOf = (fields: object) => ({ groups: { db: { command: 'serve', minReady: '1s', ...fields } } });
const anyMembers = { allowEmptyMembers: 'true' } as const;

class Model {
  readonly #lab: Lab;
  /** The disks on which a program has run, and whose deletion nobody has requested. */
  readonly #precious = new Set<string>();
  readonly #givenUp = new Set<string>();
  /** The tokens of the machines that have been checked for formatting. */
  readonly #seen = new Set<string>();
  #backup: readonly Row[] = [];

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  async pass(seconds: number): Promise<void> {
    const { launcher } = this.#lab.world;
    for (let second = 0; second < seconds; second++) {
      await this.#lab.pass(1);
      for (const [token, { formats, volume }] of launcher.machines) {
        if (this.#seen.has(token)) continue;
        this.#seen.add(token);
        expect(formats === true && this.#precious.has(volume!.id), 'no disk is formatted twice').toBe(false);
      }
      for (const { agent, hasJoined } of this.#lab.living().values()) {
        const { volume } = launcher.machines.get(agent.launched.machine.token)!;
        if (volume && hasJoined && !this.#givenUp.has(volume.id)) this.#precious.add(volume.id);
      }
      const disks = [...launcher.volumes.values()].filter(({ assignment }) => !assignment);
      expect(
        [...this.#precious].filter((id) => !launcher.volumes.has(id)),
        'no disk is lost',
      ).toEqual([]);
      const written = [...launcher.machines.values()].flatMap(
        ({ alive, volume }) => (alive && volume?.id) || [],
      );
      expect(written, 'no disk has two writers').toEqual([...new Set(written)]);
      expect(new Set(disks.map((disk) => disk.slot)).size, 'no node has two disks').toBe(disks.length);
    }
  }

  /** Gives up the disks that `slots` selects, if the control API accepts the request. */
  async #request(slots: string | undefined, send: (ids: string[]) => Promise<unknown>): Promise<void> {
    const disks = [...this.#lab.world.launcher.volumes.values()];
    const ids = disks
      .filter((disk) => slots === undefined || (disk.slot === slots && !disk.assignment))
      .map(({ id }) => id);
    await send(ids);
    for (const id of ids) {
      this.#precious.delete(id);
      this.#givenUp.add(id);
    }
  }

  async perform(step: Action): Promise<unknown> {
    const lab = this.#lab;
    const { api, world } = lab;
    const node = { params: { ...params, slot: 'slot' in step ? step.slot : '' } };
    switch (step.kind) {
      case 'apply': {
        const { kind, ...fields } = step;
        return api.applySpec({ params, query: anyMembers, body: specOf(fields) });
      }
      case 'kill':
        return api.killNode(node);
      case 'redeploy':
        return api.redeployNode(node);
      case 'remove':
      case 'remove by force':
        return api.removeNode({ ...node, query: { force: `${step.kind !== 'remove'}` } });
      case 'fault without consent': {
        const body = { kind: 'restart' as const, nodes: [step.slot], disk: 'lose' as const };
        const hasDisk = world.launcher.living(step.slot)?.disk !== undefined;
        const fault = await api.injectFault({ params, body });
        return expect(hasDisk && fault, 'no fault empties a disk').toBe(false);
      }
      case 'restore': {
        const nodes = [...new Set(['db-1', step.slot])].map((each) => ({ slot: each, from: 'snap-1' }));
        return api.restoreNodes({ params, body: { nodes } });
      }
      case 'down':
        return api.deleteCluster({ params });
      case 'run':
        await api
          .createCluster({ query: { owner: 'run' }, body: { name: params.cluster, ...specOf({ count: 2 }) } })
          .catch(ignoreRefusal);
        await this.pass(3);
        return api.deleteCluster({ params, query: { owner: 'run' } });
      case 'add':
        return api.addNode({ params, body: { group: 'db' } });
      case 'cancel':
        return api.cancelUpdate({ params });
      case 'failing launches':
        return Object.assign(world.launcher, { failures: 3 });
      case 'restart':
        return world.restart(1_000);
      case 'lose the store':
        return lab.restoreStore([]);
      case 'back up the store':
        this.#backup = await world.store.list('');
        return undefined;
      case 'restore the store':
        return lab.restoreStore(this.#backup);
      case 'empty disk':
        return this.#request(step.slot, () => api.redeployNode({ ...node, query: { emptyDisk: 'true' } }));
      case 'delete disk':
        return this.#request(step.slot, async ([disk = 'none']) => {
          await api.deleteDisk({ params: { disk } });
          expect(world.launcher.volumes.has(disk), 'a deleted disk is gone').toBe(false);
        });
      case 'down with disks':
        return this.#request(undefined, () => api.deleteCluster({ params, query: { deleteDisks: 'true' } }));
    }
  }

  /** Whatever has happened, `skep down` ends all machines, and the spec then brings the data back. */
  async finish(): Promise<void> {
    const { api, world } = this.#lab;
    const { launcher } = world;
    // The name may belong to a run's cluster, whose end leaves the unknown machines alone.
    await api.deleteCluster({ params, query: { owner: 'run' } }).catch(ignoreRefusal);
    await this.pass(20);
    await api.deleteCluster({ params }).catch(ignoreRefusal);
    await this.pass(40);
    expect(
      [...this.#lab.living().values()].filter(({ agent }) => agent.launched.disk),
      'a deletion ends all machines with disks',
    ).toEqual([]);
    await api.applySpec({ params, query: anyMembers, body: specOf({ count: 3, image: 'one' }) });
    await this.pass(30);
    expect(await api.listNodes({ params }), 'all nodes return').toMatchObject(
      Array(3).fill({ health: 'healthy' }),
    );
    await this.perform({ kind: 'down with disks' });
    await this.pass(20);
    expect([...launcher.volumes.keys()], 'after a request to delete, no disk is left').toEqual([]);
  }
}

const keepsItsDisks = (plant?: (lab: Lab) => void) =>
  fc.asyncProperty(story, async (steps) => {
    const lab = await Lab.open('aws');
    try {
      plant?.(lab);
      lab.world.launcher.sources.push({ id: 'snap-1', isSnapshot: true });
      const model = new Model(lab);
      await lab.api.applySpec({ params, body: specOf({ count: 2, image: 'one' }) });
      for (const [step, seconds] of steps) {
        await model.pass(seconds);
        await model.perform(step).catch(ignoreRefusal);
      }
      await model.finish();
    } finally {
      await lab.close();
    }
  });

it('only a request to delete a disk deletes it', () =>
  fc.assert(keepsItsDisks(), { numRuns: sized(30, 150) }));

function forgetWithDisks({ world: { launcher } }: Lab): void {
  (launcher as Launcher).forget = async (uid) => {
    for (const { id, createdBy } of launcher.volumes.values())
      if (createdBy === uid) launcher.volumes.delete(id);
  };
}

function markOnlyInTheStore({ world: { launcher } }: Lab): void {
  launcher.disks.markUsed = async () => undefined;
}

/** The control API then stops the unknown machines in the background, and launches meanwhile. */
function overlookUnknownMachines({ world: { launcher, host } }: Lab): void {
  launcher.usersOf = () => [];
  const stop = launcher.stop.bind(launcher);
  launcher.stop = (machine) => sleep(host.clock, 5_000).then(() => stop(machine));
}

it.each([
  ['the end of a cluster takes its disks', forgetWithDisks, 'no disk is lost'],
  ['only the store knows that a disk is used', markOnlyInTheStore, 'no disk is formatted twice'],
  ['a launch does not see who has the disk', overlookUnknownMachines, 'no disk has two writers'],
])('finds the planted bug that %s', async (_, plant, promise) => {
  const { errorInstance } = await fc.check(keepsItsDisks(plant), { numRuns: 1_000, endOnFailure: true });
  expect(String(errorInstance)).toContain(promise);
});
