import { ReputationView } from '@skep/contract';
import type { Clock } from '@skep/host';
import type { Node } from '@skep/p2p-core';
import type { Ban } from '@skep/p2p-core/reputation';
import { expect, it, vi } from 'vitest';
import type { ServiceContext } from '../ports/service.ts';
import { createReputationService, reputationTable } from './reputation.ts';

const banOf = (peer: string): Ban => ({ peer, reason: 'x'.repeat(999), count: 1, sinceMs: 0, untilMs: 5 });

it('counts every ban of an honest peer, but limits the events of each minute', () => {
  const [emit, onBan, now] = [vi.fn(), vi.fn(), vi.fn(() => 0)];
  const node = { reputation: { onBan, onTransfer: vi.fn(), traffic: { sentBytes: 0 } } };
  const context = { config: { role: 'peer' }, host: { clock: { now } }, node, emit };
  const service = createReputationService(context as unknown as ServiceContext)!;
  const [listener] = onBan.mock.lastCall!;
  void service.apply([{ kind: 'measure-attack', honestHosts: ['10.0.0.29'] }]);
  for (let number = 0; number < 30; number++) listener(banOf(`10.0.0.${number}`));
  expect(service.report!().tally?.honestBans).toBe(1);
  expect(emit).toHaveBeenCalledTimes(20);
  now.mockReturnValue(60_000);
  listener(banOf('10.0.0.30'));
  expect(emit).toHaveBeenCalledTimes(21);
});

it('keeps the table valid for a report, however large it is', () => {
  const peer = 'x'.repeat(99);
  const standing = {
    peer,
    priority: 1e30,
    direct: 1e30,
    reported: 0,
    sent: 0,
    isOnParole: false,
    witnesses: [],
  };
  const reputation = {
    policyName: 'shares',
    standings: () => Array(500).fill(standing),
    bans: () => Array(300).fill(banOf(peer)),
  };
  const table = reputationTable({ reputation } as unknown as Node, { wallTime: () => 9 } as Clock);
  expect(ReputationView.parse(table)).toMatchObject({ peerCount: 500, banCount: 300 });
});
