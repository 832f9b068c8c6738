/**
 * Model-checks the control API's decisions about leases, launches and redeployments in small clusters. It
 * also removes each safety rule in turn, to prove that the checker detects the resulting violation.
 */
import { describe, expect, it } from 'vitest';
import { explore } from './explore.ts';
import { allRules, removed } from './rules.ts';
import { small } from './worlds.ts';

const MAX_STATES = 200_000;

describe('a small world', () => {
  it.each(Object.entries(small))('(%s) satisfies all invariants', (name, world) => {
    const { found, complete, states, steps, depth } = explore(world, allRules, MAX_STATES);
    expect(found).toBeUndefined();
    expect(complete).toBe(true);
    // Guard against a world that is too small to prove anything.
    expect(states).toBeGreaterThan(1_000);
    console.log(`${name}: ${states} states, ${steps} steps, depth ${depth}`);
  });
});

describe('removing a safety rule', () => {
  it.each(Object.entries(removed))('(%s) causes a violation', (_, { world, rules, finds }) => {
    const { found } = explore(small[world]!, rules, MAX_STATES);
    expect(found?.invariant).toMatch(finds);
    expect(found?.trace.length).toBeGreaterThan(0);
  });
});
