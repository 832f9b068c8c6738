import { describe, expect, it } from 'vitest';
import { Ballot } from './ballot.ts';

const a = { slot: 'a', generation: 1 };
const b = { slot: 'b', generation: 1 };

describe('Ballot', () => {
  it('holds back outputs until the vote is on disk', () => {
    const ballot = new Ballot<string>({ term: 0, votedFor: undefined }, 0);
    ballot.enter(1);
    const first = ballot.vote(a);
    expect(ballot.defer('I vote for a')).toBe(true);
    const second = ballot.persist();
    expect(ballot.defer('Again: for a')).toBe(true);
    expect(ballot.persisted(first.seq)?.ready).toEqual(['I vote for a']);
    expect(ballot.persisted(second.seq)?.ready).toEqual(['Again: for a']);
    expect(ballot.defer('ping')).toBe(false);
  });

  it('drops deferred outputs but keeps the vote if the write fails', () => {
    const ballot = new Ballot<string>({ term: 0, votedFor: undefined }, 0);
    ballot.enter(1);
    const refused = ballot.vote(b);
    ballot.defer('I vote for b');
    ballot.persistFailed(refused.seq);
    expect(ballot.votedFor).toEqual(b);
    expect(ballot.isSaved).toBe(false);
    const repeated = ballot.persist();
    expect(ballot.persisted(repeated.seq)?.ready).toEqual([]);
  });
});
