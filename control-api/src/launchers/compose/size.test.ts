import { describe, expect, it } from 'vitest';
import { differencesOf, sizeChanges } from './size.ts';

const node = (slot: string, state = 'serving' as 'serving' | 'failed' | 'stopping') => ({
  slot,
  role: slot.split('-')[0] as 'bootstrap' | 'index' | 'peer',
  state,
});
const nodes = ['bootstrap-1', 'bootstrap-2', 'bootstrap-3', 'peer-1', 'peer-2', 'peer-3'].map((slot) =>
  node(slot),
);
const asIs = { bootstrap: 3, index: 0, peer: 3 };

/** Returns the changes that are due after the container counts have been stable for `lastedMs`. */
function after(lastedMs: number, counts: typeof asIs, of = nodes) {
  const differences = differencesOf({}, counts, of, 1_000);
  const later = differencesOf(differences, counts, of, 1_000 + lastedMs);
  return sizeChanges(later, counts, of, 1_000 + lastedMs);
}

describe('a cluster that follows its Compose project', () => {
  it('does not change while it has one node per container', () => {
    expect(after(60_000, asIs)).toEqual({ add: [], remove: [] });
  });

  it('grows 3 s after containers are added', () => {
    const more = { bootstrap: 3, index: 1, peer: 5 };
    expect(after(2_999, more)).toEqual({ add: [], remove: [] });
    expect(after(3_000, more)).toEqual({ add: ['index', 'peer', 'peer'], remove: [] });
  });

  it('shrinks after 20 s, removing nodes that are not serving first, then the newest', () => {
    const of = [
      ...nodes.slice(0, 3),
      node('peer-1'),
      node('peer-2', 'failed'),
      node('peer-3'),
      node('peer-4'),
    ];
    expect(after(19_999, { ...asIs, peer: 2 }, of).remove).toEqual([]);
    expect(after(20_000, { ...asIs, peer: 2 }, of).remove).toEqual(['peer-2', 'peer-4']);
  });

  it('keeps its nodes when Compose removes all containers', () => {
    expect(after(60_000, { bootstrap: 0, index: 0, peer: 0 })).toEqual({ add: [], remove: [] });
  });

  it('does not count nodes that are leaving or stopping', () => {
    const leaving = [
      ...nodes,
      node('peer-4', 'stopping'),
      { ...node('bootstrap-4'), moving: 'leaving' as const },
    ];
    expect(after(60_000, asIs, leaving)).toEqual({ add: [], remove: [] });
  });

  it('restarts the delay when the difference changes', () => {
    const first = differencesOf({}, { ...asIs, peer: 4 }, nodes, 0);
    const second = differencesOf(first, { ...asIs, peer: 5 }, nodes, 2_900);
    expect(sizeChanges(second, { ...asIs, peer: 5 }, nodes, 3_000).add).toEqual([]);
  });
});
