import type { NewEvent } from '@skep/control-api';
import { describe, expect, it } from 'vitest';
import { effectsAreStampedAfterTheirCauses } from './causality-invariant.ts';
import type { ClusterWorld } from './cluster-world.ts';

const base = { clusterUid: 'u', cluster: 'bees', atMs: 0, data: {} };
const candidacy: NewEvent = {
  ...base,
  kind: 'election-started',
  slot: 'bootstrap-1',
  generation: 1,
  lamport: 10,
  data: { term: 3, phase: 'vote' },
};
const vote: NewEvent = {
  ...base,
  kind: 'vote-granted',
  slot: 'bootstrap-2',
  generation: 1,
  lamport: 12,
  data: { term: 3, candidate: 'bootstrap-1@1' },
};

/** Passes the events to a new invariant in order, and returns the finding for each. */
function findings(...events: readonly NewEvent[]): (string | undefined)[] {
  const invariant = effectsAreStampedAfterTheirCauses();
  return events.map((event) => invariant.onEvent!({ control: { hadSecond: false } } as ClusterWorld, event));
}

describe('the causality invariant', () => {
  it('accepts a cause and its effect in either order of arrival', () => {
    expect(findings(candidacy, vote)).toEqual([undefined, undefined]);
    expect(findings(vote, candidacy)).toEqual([undefined, undefined]);
  });

  it.each([9, 10])('rejects a vote with timestamp %i in an election that started at 10', (lamport) => {
    const early = { ...vote, lamport };
    const message = `vote-granted of bootstrap-2@1 (timestamp ${lamport}) follows from election-started of bootstrap-1@1 (timestamp 10)`;
    expect(findings(candidacy, early)).toEqual([undefined, message]);
    expect(findings(early, candidacy)).toEqual([undefined, message]);
  });

  it('treats the previous event of the same machine as a cause', () => {
    const next = { ...vote, lamport: 12, data: { term: 4, candidate: 'bootstrap-3@1' } };
    expect(findings(vote, next)[1]).toMatch(/^vote-granted .* follows from vote-granted/);
  });

  it('checks clusters with the same name separately', () => {
    expect(findings(vote, { ...vote, clusterUid: 'v', lamport: 1 })).toEqual([undefined, undefined]);
  });
});
