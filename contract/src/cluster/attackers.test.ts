import { expect, it } from 'vitest';
import { attackOf, reputationRefusal } from './attackers.ts';
import { ClusterSpec } from './cluster.ts';

const specOf = (fields: object) => ClusterSpec.parse({ name: 'bees', peers: 10, ...fields });

it('gives the last initial peer slots to the attackers, in the order of the list', () => {
  const spec = specOf({
    attackers: [
      { behaviour: 'collude', peers: '20%' },
      { behaviour: 'sybil', identities: 4 },
    ],
  });
  expect(
    ['peer-7', 'peer-8', 'peer-9', 'peer-10', 'peer-11', 'index-9'].map((slot) => attackOf(spec, slot)),
  ).toEqual([
    undefined,
    { behaviour: 'collude', identities: 1, groups: 1, index: 0 },
    { behaviour: 'collude', identities: 1, groups: 1, index: 1 },
    { behaviour: 'sybil', identities: 4, groups: 4, index: 2 },
    undefined,
    undefined,
  ]);
});

it.each([
  [{ behaviour: 'flood', identities: 5 }, 'only one address'],
  [{ behaviour: 'sybil', identities: 251, groups: 1 }, 'increase groups'],
  [{ behaviour: 'flood', peers: 0.3 }, 'such as 30%'],
])('rejects the attackers %j', (entry, message) => {
  expect(() => specOf({ attackers: [entry] })).toThrow(message);
});

it.each([
  [{ reputation: 'eigentrust' }, { hasExtraAddresses: true }, 'Use the sim runner'],
  [{ reputation: 'eigentrust' }, { sharesMemory: true }, 'accepted'],
  [{ reputation: 'own', clients: { aria2: 1 } }, {}, 'A mix of clients'],
  [{ attackers: [{ behaviour: 'sybil' }] }, {}, 'needs extra addresses'],
  [{ attackers: [{ behaviour: 'sybil' }] }, { hasExtraAddresses: true }, 'accepted'],
  [{ peers: 200, attackers: [{ behaviour: 'hog', peers: 129 }] }, { hasExtraAddresses: true }, 'at most 128'],
  [{ attackers: [{ behaviour: 'flood' }] }, {}, 'accepted'],
  [{ attackers: [{ behaviour: 'flood', peers: 11 }] }, {}, 'only 10 peers'],
])('judges %j on a runner with %j', (fields, abilities, message) => {
  expect(reputationRefusal(specOf(fields), abilities)?.message ?? 'accepted').toContain(message);
});
