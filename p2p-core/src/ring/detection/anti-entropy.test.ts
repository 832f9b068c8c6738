import { describe, expect, it } from 'vitest';
import type { Claim, Standing } from '../member.ts';
import { claimBytes } from '../messages.ts';
import { World } from '../testing/world.ts';
import { digestOf, pagesOf } from './anti-entropy.ts';

const claim = (slot: string, incarnation: number, standing: Standing = 'alive', generation = 1): Claim => ({
  member: { slot, generation },
  incarnation,
  standing,
});

describe('a digest', () => {
  it('ignores claim order and members that are alive at incarnation 0', () => {
    const claims = [claim('a', 1), claim('b', 2, 'dead'), claim('c', 0, 'left')];
    expect(digestOf(claims)).toBe(digestOf([...claims].reverse()));
    expect(digestOf([...claims, claim('d', 0)])).toBe(digestOf(claims));
    expect(digestOf([])).toBe(0);
  });

  it('changes with slot, generation, incarnation, death and departure, but not with suspicion', () => {
    const different = [
      claim('a', 1),
      claim('b', 1),
      claim('a', 2),
      claim('a', 1, 'dead'),
      claim('a', 1, 'left'),
      claim('a', 1, 'alive', 2),
    ].map((each) => digestOf([each]));
    expect(new Set(different).size).toBe(different.length);
    for (const digest of different) expect(digest).toBeLessThan(2 ** 48);
    expect(digestOf([claim('a', 1, 'suspect')])).toBe(digestOf([claim('a', 1)]));
  });
});

it('splits claims into pages that fit the size limit', () => {
  const claims = Array.from({ length: 100 }, (_, index) => claim(`bootstrap-${index}`, 1));
  const pages = pagesOf(claims, 490);
  expect(pages.flat()).toEqual(claims);
  for (const page of pages) {
    expect(page.reduce((sum, each) => sum + claimBytes(each), 0)).toBeLessThanOrEqual(490);
  }
  expect(pagesOf([], 490)).toEqual([[]]);
});

/** A ring in which only half of the nodes know about a death, and the gossip about it has stopped. */
function diverged(syncIntervalMs: number): World {
  const slots = Array.from({ length: 8 }, (_, index) => `bootstrap-${index + 1}`);
  // Use a very long grace period, so that no node detects the death by silence.
  const timing = { syncIntervalMs, graceMs: 600_000 };
  const world = new World({ seed: 3, slots, connectForEvidence: false, timing });
  world.run(3_000);
  world.crash('bootstrap-8');
  world.partition([slots.slice(0, 4), slots.slice(4)]);
  const member = world.node('bootstrap-8').id;
  world.step('bootstrap-1', { type: 'death-observed', member, evidence: 'exit 1' });
  world.run(5_000);
  world.partition(undefined);
  return world;
}

function countInformed(world: World): number {
  return world
    .nodes()
    .filter(({ machine }) =>
      machine
        ?.status(world.nowMs)
        .members.some(({ member, state }) => member.slot === 'bootstrap-8' && state === 'dead'),
    ).length;
}

it('delivers an update that gossip lost within 1.5 sync intervals', () => {
  const world = diverged(10_000);
  expect(countInformed(world)).toBe(4);
  world.run(15_000);
  expect(countInformed(world)).toBe(7);
});

it('does not deliver an update that gossip lost if no sync takes place', () => {
  const world = diverged(1_000_000);
  world.run(60_000);
  expect(countInformed(world)).toBe(4);
});
