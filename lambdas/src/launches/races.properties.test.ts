/**
 * Runs deploy and teardown of one machine in every interleaving. The EC2 model loses responses, applies calls
 * late and lists instances late. Invariant: no instance runs after teardown has returned `gone`,
 * and no token ever has two instances.
 */

import type { LaunchOutcome, MachineOrder, MachineToken } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { Launches } from '../deploy/launch.ts';
import type { GroupNetworks, RunParameters } from '../ec2/instances.ts';
import type { Volumes } from '../ec2/volumes.ts';
import { ClusterTeardown } from '../teardown/cluster.ts';
import { MachineTeardown } from '../teardown/machines.ts';
import { GatedStore } from '../testing/gated-store.ts';
import {
  exploreAll,
  InterleavedWorld,
  type RunTrace,
  randomSchedule,
  type Schedule,
} from '../testing/interleaving.ts';
import { type CallBehaviour, ModelEc2 } from '../testing/model-ec2.ts';
import { fleetOrder, hashing, machineOrder, testFleet, testSubnets, testUid } from '../testing/orders.ts';
import { LaunchAgreements, type LaunchRow } from './agreement.ts';

const allBehaviours: CallBehaviour[] = [
  'answered',
  'response lost',
  'applied late',
  'no capacity',
  'throttled',
];
const LONG_MS = 800_000;

interface Race {
  readonly order: MachineOrder;
  /** A faulty change to each call to EC2. */
  readonly spoil?: (parameters: RunParameters) => RunParameters;
  readonly deploys: number;
  readonly teardown: 'machine' | 'cluster';
  readonly behaviours: readonly CallBehaviour[];
  readonly jumps: number;
  /** Faulty replacements for `LaunchAgreements`, used by deploy and by teardown. */
  readonly deployBy?: typeof LaunchAgreements;
  readonly tearDownBy?: typeof LaunchAgreements;
}

/** Runs one schedule and throws if it violates the invariant. */
async function race(schedule: Schedule, setup: Race): Promise<RunTrace> {
  const world = new InterleavedWorld(schedule, setup);
  const ec2 = new ModelEc2(world, setup.behaviours);
  const {
    order,
    spoil = (parameters) => parameters,
    deployBy = LaunchAgreements,
    tearDownBy = LaunchAgreements,
  } = setup;
  // disk-races.properties.test.ts has the machines with volumes.
  const volumes = { list: async () => [] } as unknown as Volumes;
  const store = new GatedStore(world);
  const { clock } = world;
  const launches = new Launches(
    {
      networks: {} as GroupNetworks,
      clock,
      random: { float: () => 0.5, bytes: (length) => new Uint8Array(length) },
      compute: hashing,
      agreements: new deployBy({ store }),
      runs: { run: (parameters, timeoutMs) => ec2.run(spoil(parameters), timeoutMs) },
      instances: ec2,
      volumes,
      renderUserData: ({ image }) => image,
    },
    {
      subnets: testSubnets,
      launchTemplate: { id: 'lt-1', version: '1' },
      fleet: { ...testFleet, spotGroups: ['peer'] },
      baseRevision: { image: 'registry/skep@sha256:0' },
    },
  );
  const components = {
    clock,
    agreements: new tearDownBy({ store }),
    instances: ec2,
    volumes,
    interfaces: { list: async () => [], delete: async () => undefined },
  };
  let isGone = false;
  const launched: LaunchOutcome[] = [];
  const deploying = Array.from({ length: setup.deploys }, async () => {
    launched.push(...(await launches.launch([order])));
  });
  const tearingDown = async (): Promise<void> => {
    const answer =
      setup.teardown === 'machine'
        ? await new MachineTeardown(components).end([order.machine], LONG_MS)
        : await new ClusterTeardown(components).end(testUid, LONG_MS);
    expect(answer.state).toBe('gone');
    expect(ec2.living(), `instance alive at gone, schedule ${schedule.name}`).toEqual([]);
    isGone = true;
  };
  const trace = await world.run([...deploying, tearingDown()]);
  expect(isGone).toBe(true);
  if (ec2.tokens().length > 1) throw new Error(`two instances for one token, schedule ${schedule.name}`);
  const running = launched.filter((each) => each.outcome === 'launched');
  if (order.config.listen.host === undefined && running.some(({ host }) => host === undefined))
    throw new Error(`launched without an address, schedule ${schedule.name}`);
  if (ec2.living().length > 0) {
    throw new Error(
      `${ec2.living()} appeared after gone, schedule ${schedule.name}: ${JSON.stringify(launched)}`,
    );
  }
  return trace;
}

const one = { order: machineOrder(), deploys: 1, behaviours: allBehaviours, jumps: 1 };
const fleets = {
  order: fleetOrder(),
  deploys: 3,
  behaviours: [...allBehaviours, 'no quota' as const],
  jumps: 2,
};

/** `npm run soak -- properties` sets the variable. */
const SEEDS = process.env.SKEP_SOAK === '1' ? 1_500 : 200;

describe('concurrent deploy and teardown', () => {
  const exploreAllWith = (teardown: Race['teardown']) => async () => {
    const orders = await exploreAll((schedule) => race(schedule, { ...one, teardown }));
    expect(orders).toBeGreaterThan(10_000);
  };
  it('leave no instance in any interleaving (machine)', exploreAllWith('machine'));
  it('leave no instance in any interleaving (cluster)', exploreAllWith('cluster'));

  it.each(['machine', 'cluster'] as const)(
    'leave no instance with three deploys of the same machine (%s)',
    async (teardown) => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        await race(randomSchedule(seed), { ...one, deploys: 3, jumps: 2, teardown });
      }
    },
  );

  it.each(['machine', 'cluster'] as const)(
    'make at most one instance per token through EC2 Fleet, and leave none (%s)',
    async (teardown) => {
      for (let seed = 1; seed <= SEEDS; seed++) await race(randomSchedule(seed), { ...fleets, teardown });
    },
  );
});

/** Each test removes one rule of the protocol to show that the rule is needed. */
describe('an instance leaks', () => {
  const broken = /alive at gone|appeared after gone/;

  it('if deploy does not record its permission', async () => {
    class WithoutPermissionRow extends LaunchAgreements {
      override async allow(): Promise<boolean> {
        return true;
      }
    }
    await expect(
      exploreAll((schedule) =>
        race(schedule, { ...one, teardown: 'machine', deployBy: WithoutPermissionRow }),
      ),
    ).rejects.toThrow(broken);
  });

  it('if each call to EC2 Fleet has its own client token', async () => {
    let calls = 0;
    const spoil = (parameters: RunParameters) => {
      calls += 1;
      return { ...parameters, machine: { ...parameters.machine, token: `call-${calls}` } };
    };
    const search = async () => {
      for (let seed = 1; seed <= 1_500; seed++)
        await race(randomSchedule(seed), { ...fleets, teardown: 'cluster', spoil });
    };
    await expect(search()).rejects.toThrow(/two instances for one token|alive at gone/);
  });

  it('if teardown does not wait for calls in flight', async () => {
    class WithoutDeadline extends LaunchAgreements {
      override allow(machine: MachineToken, version: number, row: LaunchRow & { state: 'launching' }) {
        return super.allow(machine, version, { ...row, untilMs: 0 });
      }
    }
    await expect(
      exploreAll((schedule) => race(schedule, { ...one, teardown: 'machine', deployBy: WithoutDeadline })),
    ).rejects.toThrow(broken);
  });

  it('if teardown does not first close the cluster to launches', async () => {
    class NeverClosed extends LaunchAgreements {
      override async close(_clusterUid: string | undefined, nowMs: number): Promise<number> {
        return nowMs;
      }
    }
    await expect(
      exploreAll((schedule) => race(schedule, { ...one, teardown: 'cluster', tearDownBy: NeverClosed })),
    ).rejects.toThrow(broken);
  });
});
