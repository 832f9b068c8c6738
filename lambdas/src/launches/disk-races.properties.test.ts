/**
 * Runs the life of one slot with a disk in random interleavings. Beside each call of the control API runs a second one, as after its
 * crash, and nobody waits for that. Between two machines, the cluster may end, and a new one of
 * the same name begins. No volume may be lost, leak, or be formatted after it was used.
 */

import type { MachineOrder } from '@skep/contract';
import { sleep } from '@skep/host/timing';
import { describe, expect, it } from 'vitest';
import { markUsed } from '../deploy/disks.ts';
import { Launches } from '../deploy/launch.ts';
import type { GroupNetworks } from '../ec2/instances.ts';
import type { NewVolume } from '../ec2/volumes.ts';
import { ClusterTeardown } from '../teardown/cluster.ts';
import { deleteByIds } from '../teardown/disks.ts';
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
  readonly marksNothing?: boolean;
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
      networks: {} as GroupNetworks,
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
      if (!bugs.marksNothing) await markUsed(ebs, [order.config]);
      used = volumeId;
      return;
    }
  }

  async function live(): Promise<void> {
    const teardown = new ClusterTeardown(components);
    let clusterUid = testUid;
    /** Whether the store of the current cluster knows of `used`. */
    let isKnown = false;
    for (const generation of [1, 2, 3]) {
      const { machine, ...rest } = machineOrder({ slot: 'db-1', generation });
      const order = { ...rest, machine: { ...machine, clusterUid }, disk: { minGiB: 1, isUsed: isKnown } };
      const before = used;
      await runMachine(order, world.choose(4));
      isKnown ||= used !== before;
      if (generation === 3) break;
      if (world.choose(2) === 0) await new MachineTeardown(components).end([order.machine], LONG_MS);
      else {
        await teardown.end(clusterUid, LONG_MS);
        clusterUid = String(generation).repeat(32);
        isKnown = false;
      }
      if (used) expect(existing(), 'a used volume is not lost, and is the only one').toEqual([used]);
      if (used === undefined || world.choose(2) === 0) continue;
      const ids = [used];
      const remove = () => deleteByIds(components, ids, LONG_MS);
      // The second call may arrive so late that the slot has its next disk.
      strays.push(sleep(world.clock, world.choose(4) * 30_000).then(remove));
      await remove();
      expect(existing(), 'no volume leaks').toEqual([]);
      used = undefined;
      isKnown = false;
    }
    const deleteDisks = world.choose(2) === 0;
    await teardown.endDeployment({ waitMs: LONG_MS, deleteDisks });
    await Promise.all(strays);
    await sleep(world.clock, LONG_MS);
    if (deleteDisks) expect(existing(), 'no volume leaks').toEqual([]);
    else if (used) expect(existing(), 'a used volume is not lost').toEqual([used]);
    else expect(existing().length, 'a slot has only one volume').toBeLessThan(2);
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
    await expect(search({ agreements: WithoutDeadline })).rejects.toThrow(
      /no volume leaks|only one|is not lost/,
    );
  });

  it('if each call has its own client token', async () => {
    let calls = 0;
    const spoil = (volume: NewVolume) => ({ ...volume, token: ++calls % 2 ? volume.token : `call-${calls}` });
    await expect(search({ spoil })).rejects.toThrow(/only one|no volume leaks/);
  });

  it('if only the store knows that a volume is used', async () => {
    await expect(search({ marksNothing: true })).rejects.toThrow('a used volume is not formatted');
  });
});
