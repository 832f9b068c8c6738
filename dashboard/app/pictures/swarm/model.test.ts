import { ClusterSpec, type UploadQueue } from '@skep/contract';
import { expect, it } from 'vitest';
import { momentOf } from '../../model/moment.ts';
import { Recording } from '../../model/recording.ts';
import { layOutBands, lookOf } from './layout.ts';
import { reasonsOf, swarmOf } from './model.ts';
import { titleOf, wordsOf } from './words.ts';

const infoHash = 'a'.repeat(40);
type Peer = {
  have: number;
  got?: number;
  gave?: number;
  group?: string;
  dropped?: true;
  queue?: UploadQueue;
};

/** The swarm of a file of 100 bytes. peer-1 is a seed that has sent 100 bytes. */
function swarmWith(peers: Peer[], groups: object = {}, links: { from: string; to: string }[] = []) {
  const spec = ClusterSpec.parse({ name: 'hive', peers: 200, groups });
  const recording = new Recording({ name: 'hive', startMs: 0, spec });
  recording.setTorrent({ infoHash, name: 'film', lengthBytes: 100 });
  const all: Peer[] = [{ have: 100, got: 0, gave: 100 }, ...peers];
  const pieces = all.map(({ have, got = have, gave = 0, group, dropped, queue }, place) => {
    const slot = `peer-${place + 1}`;
    recording.setNodes({
      nowMs: 0,
      changed: [
        {
          slot,
          role: 'peer',
          group: group ?? 'others',
          numberInGroup: 1,
          state: 'serving',
          health: 'healthy',
          status: { state: 'serving' },
          generation: 1,
          attempt: 1,
          torrents: [],
        },
      ],
      removed: [],
    });
    if (group) recording.groups.set(slot, group);
    const counters = { haveBytes: have, downloadedBytes: got, uploadedBytes: gave };
    recording.addSample({ infoHash, slot, sinceMs: 0, atMs: 1_000, ...counters, dropped });
    return { slot, pieceCount: 0, bitfield: '', queue };
  });
  recording.addDetail({
    atMs: 1_000,
    infoHash,
    pieces,
    links: links.map((link) => ({ ...link, bytesPerSecond: 1 })),
  });
  return swarmOf(momentOf(recording, 1_000, 9_000), recording);
}

const plain = (text: string) => text.replaceAll('\u00a0', ' ');

it('compares free riders with the others, without seeds but with the peers that left', () => {
  const peers: Peer[] = [{ have: 100, dropped: true }, { have: 50 }, { have: 25, group: 'riders' }];
  const swarm = swarmWith(peers, { riders: { attack: 'free-ride' } });
  expect(swarm.bands.map(titleOf)).toEqual(['1 seed', '2 others', '1 free rider']);
  expect(plain(wordsOf(swarm)[0])).toBe('Free riders have 25 %; the others have 75 %.');
});

it('says how much the downloaders got from each other', () => {
  const [headline] = wordsOf(swarmWith([{ have: 50, gave: 300 }]));
  expect(plain(headline)).toBe('Downloaders got 75 % from each other.');
});

it('shows fake identities, and gives them the data that no real peer received', () => {
  const served = [{ peer: 'peer-3/100.64.0.1', reason: 'optimistic', bytesPerSecond: 5 } as const];
  const queue = { served, waiting: { subnet: ['peer-3/100.64.0.2'], rate: ['peer-3'] } };
  const swarm = swarmWith(
    [
      { have: 50, queue },
      { have: 25, group: 'bad' },
    ],
    { bad: { attack: 'sybil' } },
  );
  expect(plain(wordsOf(swarm)[0])).toBe('2 fake identities took 25 % of all upload.');
  expect(swarm.bands.map((band) => reasonsOf(band, swarm.flows))).toEqual([[], [], [], [['optimistic', 1]]]);
});

it('takes a link from its receiver only if the sender reports no queue', () => {
  const links = ['peer-2', 'peer-3'].map((from) => ({ from, to: 'peer-4' }));
  const swarm = swarmWith(
    [{ have: 1, queue: { served: [], waiting: {} } }, { have: 1 }, { have: 1 }],
    {},
    links,
  );
  expect(swarm.flows).toMatchObject([{ from: 'peer-3' }]);
});

it.each([2, 20])(
  'gives %d groups their own looks, and fits 200 peers on a phone without overlap',
  (count) => {
    const { bands } = swarmWith(
      Array.from({ length: 199 }, (_, place) => ({ have: 1, group: `g${place % count}` })),
    );
    expect(new Set(bands.map((band) => JSON.stringify(lookOf(band)))).size).toBe(count + 1);
    const places = [...layOutBands(bands, 358, 390).places.values()];
    expect(places).toHaveLength(200);
    const misplaced = places.filter(
      (a) =>
        Math.min(a.x, a.y, 358 - a.x, 390 - a.y) < a.radius ||
        places.some((b) => a !== b && Math.hypot(a.x - b.x, a.y - b.y) < 2.3 * a.radius),
    );
    expect(misplaced).toEqual([]);
  },
);
