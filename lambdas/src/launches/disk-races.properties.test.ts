/**
 * Runs the life of one slot with a disk in random interleavings. Beside each call of the control API runs a second one, as after its
 * crash, and nobody waits for that. No volume may be lost, leak, or be formatted after it was used.
 */
import type { MachineOrder } from '@skep/contract';
import { sleep } from '@skep/host/timing';
import { describe, expect, it } from 'vitest';
import { Launches } from '../deploy/launch.ts';
import type { NewVolume } from '../ec2/volumes.ts';
import { ClusterTeardown } from '../teardown/cluster.ts';
import { deleteDisk } from '../teardown/disks.ts';
import { MachineTeardown } from '../teardown/machines.ts';
import { GatedStore } from '../testing/gated-store.ts';
import { InterleavedWorld, randomSchedule } from '../testing/interleaving.ts';
import { ModelEbs } from '../testing/model-ebs.ts';
import { ModelEc2 } from '../testing/model-ec2.ts';
import { hashing, machineOrder, testFleet, testSubnets, testUid } from '../testing/orders.ts';
import { type DiskRow, LaunchAgreements } from './agreement.ts';

const LONG_MS = 800_000;
const SEEDS = 1_000;

/** Each removes one rule of the protocol. */
interface Bugs {
  readonly agreements?: typeof LaunchAgreements;
  readonly spoil?: (volume: NewVolume) => NewVolume;
  readonly deletesAnyGeneration?: boolean;
}

function openAccount(seed: number, bugs: Bugs) {
  const world = new InterleavedWorld(randomSchedule(seed), { jumps: 3 });
  const ec2 = new ModelEc2(world, ['answered', 'response lost', 'applied late', 'no capacity']);
  const ebs = new ModelEbs(world, () => ec2.living());
  const create = ebs.create.bind(ebs);
  ebs.create = (volume, timeoutMs) => create(bugs.spoil?.(volume) ?? volume, timeoutMs);
  let draws = 0;
  const components = {
    clock: world.clock,
    random: { float: () => 0.5, bytes: (length: number) => new Uint8Array(length).fill(++draws) },
    compute: hashing,
    agreements: new (bugs.agreements ?? LaunchAgreements)({ store: new GatedStore(world) }),
    instances: ec2,
    volumes: ebs,
    interfaces: { list: async () => [], delete: async () => undefined },
  };
  /** By token: the disk in the user data. */
  const bootDisks = new Map<string, { volumeId: string; isUsed: boolean }>();
  const launches = new Launches(
    {
      ...components,
      renderUserData: ({ disk }) => JSON.stringify(disk),
      runs: {
        run(parameters, timeoutMs) {
          bootDisks.set(parameters.machine.token, JSON.parse(parameters.userData));
          return ec2.run(parameters, timeoutMs);
        },
      },
    },
    {
      subnets: testSubnets,
      launchTemplate: { id: 'lt-1', version: '1' },
      fleet: testFleet,
      baseRevision: { image: 'skep' },
    },
  );
  return { world, ebs, components, launches, bootDisks };
}

async function liveOneSlot(seed: number, bugs: Bugs = {}): Promise<void> {
  const { world, ebs, components, launches, bootDisks } = openAccount(seed, bugs);
  const strays: Promise<unknown>[] = [];
  const existing = () => ebs.existing().map(({ volumeId }) => volumeId);
  /** The volume on which a program has written. */
  let used: string | undefined;

  /** A machine may also be stopped before its launch has succeeded. */
  async function runMachine(order: MachineOrder, calls: number): Promise<void> {
    strays.push(launches.launch([order]));
    for (let call = 0; call < calls; call++) {
      const [outcome] = await launches.launch([order]);
      if (used) expect(JSON.stringify(outcome), 'a used volume is not lost').not.toContain('is lost');
      if (outcome?.outcome !== 'launched') continue;
      const { volumeId, isUsed } = bootDisks.get(order.machine.token)!;
      expect(ebs.existing(), 'the instance has its volume').toContainEqual(
        expect.objectContaining({ volumeId, instanceId: outcome.instanceId }),
      );
      if (used) expect([volumeId, isUsed], 'a used volume is not formatted').toEqual([used, true]);
      used = volumeId;
      return;
    }
  }

  async function live(): Promise<void> {
    for (const generation of [1, 2, 3]) {
      const order = {
        ...machineOrder({ slot: 'db-1', generation }),
        disk: { minGiB: 1, isUsed: used !== undefined },
      };
      await runMachine(order, world.choose(4));
      if (generation === 3) break;
      await new MachineTeardown(components).end([order.machine], LONG_MS);
      if (used) expect(existing(), 'a used volume is not lost, and is the only one').toEqual([used]);
      if (world.choose(2) === 0) continue;
      const slot = {
        clusterUid: testUid,
        slot: 'db-1',
        before: bugs.deletesAnyGeneration ? 9 : generation + 1,
      };
      const remove = () => deleteDisk(components, slot, LONG_MS);
      // The second call may arrive so late that the slot has its next disk.
      strays.push(sleep(world.clock, world.choose(4) * 30_000).then(remove));
      await remove();
      expect(existing(), 'no volume leaks').toEqual([]);
      used = undefined;
    }
    const keepsDisks = world.choose(2) === 0;
    await new ClusterTeardown(components).end(testUid, LONG_MS, keepsDisks);
    // The control API deletes a closed cluster with a call of its own.
    await new ClusterTeardown(components).end(testUid, LONG_MS);
    await Promise.all(strays);
    await sleep(world.clock, LONG_MS);
    if (!keepsDisks) expect(existing(), 'no volume leaks').toEqual([]);
    else if (used) expect(existing(), 'a used volume is not lost').toEqual([used]);
  }
  await world.run([live()]);
}

async function search(bugs?: Bugs): Promise<void> {
  for (let seed = 1; seed <= SEEDS; seed++)
    await liveOneSlot(seed, bugs).catch((error: Error) => {
      throw new Error(`seed ${seed}: ${error.message}`, { cause: error });
    });
}

it('no volume is lost, leaks or is formatted twice', () => search());

describe('the search fails', () => {
  it('if teardown does not wait for calls in flight', async () => {
    class WithoutDeadline extends LaunchAgreements {
      override allowDisk(...[machine, versions, row]: Parameters<LaunchAgreements['allowDisk']>) {
        return super.allowDisk(machine, versions, { ...row, untilMs: 0 } satisfies DiskRow);
      }
    }
    await expect(search({ agreements: WithoutDeadline })).rejects.toThrow('no volume leaks');
  });

  it('if each call has its own client token', async () => {
    let calls = 0;
    const spoil = (volume: NewVolume) => ({ ...volume, token: ++calls % 2 ? volume.token : `call-${calls}` });
    await expect(search({ spoil })).rejects.toThrow(/the only one|no volume leaks/);
  });

  it('if a late deletion also takes the next disk', async () => {
    await expect(search({ deletesAnyGeneration: true })).rejects.toThrow(/not lost|has its volume/);
  });
});
