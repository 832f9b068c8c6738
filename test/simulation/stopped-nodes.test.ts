/** A machine that is stopped from outside Skep must be replaced, even if it shuts down gracefully. */
import { ClusterWorld, safetyInvariants } from '@skep/sim';
import { expect, it } from 'vitest';

it.each([
  ['leader', 'exits'],
  ['follower', 'exits'],
  ['peer', 'exits'],
  ['leader', 'hangs'],
  ['follower', 'hangs'],
  ['peer', 'hangs'],
] as const)('replaces a %s that receives SIGTERM and %s', async (role, outcome) => {
  const cluster = await ClusterWorld.create({
    seed: 1,
    invariants: safetyInvariants(),
    spec: { bootstrap: 3, peers: 1 },
  });
  const pass = async (isDone: () => boolean, stepMs = 200) => {
    const deadlineMs = cluster.nowMs + 60_000;
    while (!isDone() && cluster.nowMs < deadlineMs)
      await cluster.world.run({ untilMs: cluster.nowMs + stepMs });
    expect(isDone()).toBe(true);
  };
  await pass(() => cluster.unhealed() === undefined);
  const leader = cluster.leader;
  const victim = cluster.fleet.living().find(({ ref }) => {
    if (role === 'peer') return ref.slot === 'peer-1';
    return ref.slot.startsWith('bootstrap') && (ref.slot === leader) === (role === 'leader');
  })!;
  cluster.fleet.terminate(victim);
  if (outcome === 'hangs') {
    await pass(() => cluster.ledger.machine(victim.ref.slot, 1)?.state === 'stopping', 1);
    cluster.inject({ kind: 'pause', nodes: [victim.ref.slot], forMs: 60_000 });
  } else {
    await pass(() => victim.state === 'exited');
    expect(victim.evidence).toBe('exit code 0');
  }
  await pass(() => cluster.ledger.slots.get(victim.ref.slot)!.generation === 2);
  await pass(() => cluster.unhealed() === undefined);
  expect(cluster.violations).toEqual([]);
});
