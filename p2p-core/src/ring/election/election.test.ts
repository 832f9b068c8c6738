/** Tests voting while the ring configuration changes. */
import { describe, expect, it } from 'vitest';
import type { RingConfiguration, RingMember } from '../configuration.ts';
import type { MemberId } from '../member.ts';
import { defaultTiming } from '../timing.ts';
import { Election, type ElectionOutput } from './election.ts';

const slots = ['a', 'b', 'c', 'd', 'e'];
const ringOf = (version: number, members: readonly Partial<RingMember>[]): RingConfiguration => ({
  version,
  members: members.map((member, index) => ({
    slot: slots[index]!,
    generation: 1,
    address: { host: '10.0.0.1', port: 1_000 + index },
    voter: true,
    admittedAtTerm: 0,
    ...member,
  })),
});
const five = ringOf(1, [{}, {}, {}, {}, {}]);
const withNewB = ringOf(2, [{}, { generation: 2 }, {}, {}, {}]);

/** Returns node `a` before it has received any message. */
function follower(configuration: RingConfiguration) {
  const { generation } = configuration.members[0]!;
  const election = new Election(
    {
      random: { float: () => 0, bytes: (length) => new Uint8Array(length) },
      standingOf: () => 'alive',
      quorumMs: () => undefined,
    },
    { self: { slot: 'a', generation }, configuration, record: undefined, timing: defaultTiming },
  );
  return election;
}

/** Returns node `a` as a candidate in term 1, with its own vote saved. */
function candidate(configuration: RingConfiguration) {
  const election = follower(configuration);
  let version = configuration.version;
  const answer = (kind: 'pre-vote-answer' | 'vote-answer', from: MemberId) =>
    election.receive(3_000, from, { kind, round: 1, granted: true }, { term: 1, version });
  election.setAuthorityReachable(0, true);
  election.wake(0);
  election.wake(3_000);
  for (const slot of slots.slice(1)) answer('pre-vote-answer', { slot, generation: 1 });
  expect(election.role).toBe('candidate');
  election.persisted(3_000, 1);
  return {
    election,
    votes: (slot: string, generation = 1) => answer('vote-answer', { slot, generation }),
    configure(next: RingConfiguration) {
      version = next.version;
      return election.configure(3_000, next);
    },
  };
}

const isElected = (outputs: readonly ElectionOutput[]) => outputs.some(({ type }) => type === 'elected');

describe('a candidate that adopts a new configuration', () => {
  it('discards the vote of a replaced generation', () => {
    const { election, votes, configure } = candidate(five);
    votes('b', 1);
    configure(withNewB);
    expect(isElected(votes('b', 2))).toBe(false);
    expect(election.role).toBe('candidate');
    expect(isElected(votes('c'))).toBe(true);
  });

  it('keeps the votes of the remaining voters', () => {
    const { votes, configure } = candidate(five);
    votes('c');
    configure(withNewB);
    expect(isElected(votes('d'))).toBe(true);
  });

  it('asks a new generation for its vote even if the old one has responded', () => {
    const { election, votes, configure } = candidate(five);
    votes('b', 1);
    configure(withNewB);
    const asked = election.wake(3_200).flatMap((output) => (output.type === 'send' ? [output.to] : []));
    expect(asked).toContainEqual(expect.objectContaining({ slot: 'b', generation: 2 }));
  });

  it('wins immediately if its votes are now a majority', () => {
    const { votes, configure } = candidate(ringOf(1, [{}, {}, {}, {}]));
    votes('b');
    expect(isElected(configure(ringOf(2, [{}, {}, {}, { voter: false }])))).toBe(true);
  });

  it('discards the vote of a member that is no longer a voter', () => {
    const { votes, configure } = candidate(ringOf(1, [{}, {}, {}, {}]));
    votes('d');
    expect(isElected(configure(ringOf(2, [{}, {}, {}, { voter: false }])))).toBe(false);
    expect(isElected(votes('d'))).toBe(false);
    expect(isElected(votes('b'))).toBe(true);
  });

  it('withdraws if it is no longer a voter', () => {
    const { election, votes, configure } = candidate(five);
    votes('b');
    configure(ringOf(2, [{ voter: false }, {}, {}, {}, {}]));
    expect(election.role).toBe('follower');
    expect(isElected([...votes('c'), ...votes('d')])).toBe(false);
  });
});

describe('a replacement node', () => {
  /** Whether the node saves a vote for `b` in `round`. */
  const votesIn = (round: number) => {
    const election = follower(ringOf(2, [{ generation: 2, admittedAtTerm: 4 }, {}, {}]));
    const outputs = election.receive(3_000, { slot: 'b', generation: 1 }, { kind: 'vote', round }, sender);
    return outputs.some(({ type }) => type === 'persist');
  };
  const sender = { term: 4, version: 2 };

  it('does not vote in its admission term, in which its predecessor may have voted', () => {
    expect(votesIn(4)).toBe(false);
  });

  it('votes in the next term', () => {
    expect(votesIn(5)).toBe(true);
  });
});
