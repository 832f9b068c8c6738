/** Helpers for launching machines that run the fake agent, `fixtures/agent.ts`. */

import { setTimeout as sleep } from 'node:timers/promises';
import { OTHERS, rulesOf } from '@skep/contract';
import { type LaunchRequest, machineRef, slotPorts } from '../../ports/launcher.ts';
import { clusterUid, type LauncherWorld } from '../../ports/launcher-compliance.ts';

/** The `uploadBytesPerSecond` value that selects each behaviour of the fake agent. */
export const behaviours = { runs: 0, 'ignores-stop': 1, exits: 3 } as const;

const TIMEOUT_MS = 60_000;
const POLL_MS = 10;

/** The parts of `LauncherWorld` shared by all tests that run the fake agent in real time. */
export const fixtureWorld = {
  behaving: (request, behaviour) => ({
    ...request,
    config: { ...request.config, uploadBytesPerSecond: behaviours[behaviour] },
  }),
  async until(condition) {
    const deadline = performance.now() + TIMEOUT_MS;
    while (!(await condition())) {
      if (performance.now() > deadline) throw new Error('timed out waiting for the condition');
      await sleep(POLL_MS);
    }
  },
} satisfies Pick<LauncherWorld, 'behaving' | 'until'>;

/** Builds a launch request for a peer. Uses a new address unless `listen` is set. */
export async function requestFor(
  { launcher, compute }: Pick<LauncherWorld, 'launcher' | 'compute'>,
  {
    slot = 'peer-1',
    generation = 1,
    emptyDisk = false,
    behaviour = 0,
    listen = undefined as LaunchRequest['config']['listen'] | undefined,
  } = {},
): Promise<LaunchRequest> {
  const [addresses] = (await launcher.allocate?.(1, [], {
    clusterUid,
    slots: [{ role: 'peer', group: OTHERS }],
  })) ?? [slotPorts];
  const machine = machineRef(compute, { clusterUid, slot, generation, attempt: 1 });
  return {
    machine,
    config: {
      apiUrl: 'http://127.0.0.1:1',
      cluster: 'bees',
      clusterUid,
      slot,
      role: 'peer',
      group: OTHERS,
      generation,
      attempt: 1,
      joinSecret: 'ab'.repeat(32),
      listen: listen ?? addresses!.listen,
      healthPort: 6883,
      reportIntervalMs: 1_000,
      graceMs: 6_000,
      orphanMs: 60_000,
      uploadBytesPerSecond: behaviour,
      downloadBytesPerSecond: 0,
    },
    rules: rulesOf({}),
    emptyDisk,
  };
}
