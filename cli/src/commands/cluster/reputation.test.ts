import { expect, it } from 'vitest';
import { reputationLines } from './reputation.ts';

it('shows both terms, the witnesses and the bans, without control characters', () => {
  const peer = {
    address: '10.0.0.2',
    slot: 'peer-2',
    priority: 30,
    direct: 20,
    reported: 10,
    sentBytes: 5,
    isOnParole: false,
  };
  const lines = reputationLines('peer-1', {
    policy: 'shares',
    peerCount: 3,
    peers: [{ ...peer, witnesses: [{ address: '10.9.9.9', credit: 10 }] }],
    banCount: 1,
    bans: [{ address: '10.0.0.3', slot: 'peer-3', reason: 'bad\u001b[2J', endsInMs: 61_000 }],
  });
  expect(lines.slice(2, 5)).toEqual([
    'PEER    PRIORITY  DIRECT  REPORTED  SENT TO IT  MAIN WITNESSES',
    'peer-2  30 B      20 B    10 B      5 B         10.9.9.9 (10 B)',
    'and 2 more',
  ]);
  expect(lines.at(-1)).toBe('peer-3  1 min 01 s  bad\ufffd[2J');
});
