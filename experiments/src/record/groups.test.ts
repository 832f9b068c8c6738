import { membersOf, type RunSample, Scenario } from '@skep/contract';
import { expect, test } from 'vitest';
import { GroupWatch } from './groups.ts';

test('clustering counts only the regular unchokes of leeches', () => {
  const plan = Scenario.parse({
    name: 'classes',
    measure: ['fastClustering'],
    // The groups take the last slots, so peer-6 to peer-9 are fast.
    cluster: { peers: 9, groups: { fast: { count: 4 } } },
    content: [{ name: 'file', bytes: '1 MiB' }],
    expect: { downloads: { within: '1m' } },
  });
  const view = { spec: plan.cluster, nodes: [{ slot: 'peer-9', group: 'fast' }] };
  const members = new Map(membersOf(plan.cluster).map((member) => [member.slot, member]));
  const watch = new GroupWatch({
    plan,
    view,
    members,
    downloads: [],
    attacks: { riderDownloads: [] },
  } as never);
  const sample = (state: string, reasons: Record<number, string>) => {
    const served = Object.entries(reasons).map(([peer, reason]) => [Number(peer), 1_000, reason]);
    return { group: 'fast', torrents: [{ state, detail: { served } }] } as RunSample;
  };
  watch.update();
  watch.countSlots([
    sample('downloading', { 6: 'rate', 7: 'rate', 8: 'rate', 2: 'optimistic' }),
    sample('downloading', { 2: 'rate', 3: 'spare', 4: 'spare', 6: 'optimistic' }),
    sample('seeding', { 2: 'strategy' }),
  ]);
  expect(watch.metrics().fastClustering).toBe(3 / 4);
});
