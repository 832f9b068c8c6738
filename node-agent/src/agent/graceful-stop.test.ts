/** Tests graceful shutdown in a simulated cluster. */
import { formatMachineId, originOf, parseMachineId } from '@skep/contract';
import { ClusterWorld } from '@skep/sim';
import { expect, it } from 'vitest';

it.each([1, 2, 3])('a stopping leader transfers leadership before it exits (seed %i)', async (seed) => {
  const world = await ClusterWorld.create({ seed, spec: { bootstrap: 3, peers: 0 } });
  await world.world.run({ untilMs: 60_000, until: () => world.unhealed() === undefined });
  const leader = world.machineIn(world.leader!)!;
  const name = formatMachineId(leader.ref);
  const stopAtMs = world.nowMs;
  world.fleet.terminate(leader);
  await world.world.run({ untilMs: stopAtMs + 5_000, until: () => leader.state === 'exited' });
  expect(leader.evidence).toBe('exit code 0');
  // The old leader must report both the transfer and the new leader before it exits.
  const events = world.ledger.events.filter((event) => originOf(event) === name);
  const { to } = events.find((event) => event.kind === 'leader-transfer')!.data;
  const { leader: successor } = events.findLast((event) => event.kind === 'leader-changed')!.data;
  expect(successor).toBe(to);
  await world.world.run({ untilMs: stopAtMs + 5_000, until: () => world.leader !== leader.ref.slot });
  expect(world.ledger.lease!.holder).toEqual({ kind: 'machine', ...parseMachineId(String(successor)) });
  expect(world.nowMs - stopAtMs).toBeLessThan(1_000);
});
