/** The playground's clusters, and the text beside each. test/simulation/lessons.test.ts checks the results. */
import type { PlaygroundSetup } from '@skep/sim';

export interface Scenario {
  readonly title: string;
  /** The guided lessons come first in the menu, and are numbered. */
  readonly isLesson: boolean;
  /** The page then hides the ring, its elections and “Kill the leader”. */
  readonly isOnlyBitTorrent?: true;
  readonly setup: PlaygroundSetup;
  readonly opening: Opening;
  /** The first sentence must agree with the page's counters at the opening. */
  readonly text: readonly string[];
  /** Things to try, each with the result that the visitor should see. */
  readonly tries: readonly (readonly [task: string, result: string])[];
  readonly comparison?: Comparison;
  /** The strategy in `setup`, if the visitor can edit it. */
  readonly code?: string;
}

/** The moment and the view that a visitor sees first. */
interface Opening {
  readonly seconds: number;
  /** @default 'cluster' */
  readonly view?: 'files';
  /** @default 'ring' */
  readonly picture?: 'swarm' | 'pieces' | 'dht';
  /** The selected node. */
  readonly node?: string;
}

/** A second setup that differs in one thing. The page has a switch, and a curve of the downloads for each. */
interface Comparison {
  /** The names of the scenario's own setup and of the second one. */
  readonly labels: readonly [string, string];
  readonly setup: PlaygroundSetup;
  /** The curves end at this time. */
  readonly seconds: number;
}

const [KiB, MiB] = [2 ** 10, 2 ** 20];
const base = { name: 'hive', bootstrap: 3, network: { latencyMs: 20 } };
/** A lesson about a rule of BitTorrent must not show the gain of Skep's own rules. */
const textbook = { ...base, strategy: 'textbook' } as const;
const film = (bytes: number, pieceSize: number, seeders = 1) => ({ name: 'film', bytes, pieceSize, seeders });

const sybilSetup = (reputation: 'none' | 'shares'): PlaygroundSetup => ({
  cluster: {
    ...base,
    peers: 16,
    reputation,
    uploadBytesPerSecond: 40 * KiB,
    groups: { sybils: { attack: 'sybil', count: 1, identities: 40, subnets: 1 } },
  },
  file: film(2 * MiB, 32 * KiB, 3),
});

const lookupSetup = (isAttacked: boolean): PlaygroundSetup => ({
  cluster: {
    // Rare reports save processor time.
    ...base,
    peers: 64,
    reportIntervalMs: 3_000,
    uploadBytesPerSecond: 256 * KiB,
    ...(isAttacked && { groups: { fakes: { attack: 'eclipse', count: 1, identities: 8 } } }),
  },
  file: {
    ...film(2 * MiB, 64 * KiB),
    // The attacker, which is the last peer, learns the key as a leech.
    leeches: ['peer-14', 'peer-64'],
    // The attacker acts first, then the seed announces itself, and then peer-14 searches.
    faults: [
      { kind: 'pause', nodes: ['peer-1'], forMs: 2_000 },
      { kind: 'pause', nodes: ['peer-14'], forMs: 5_000 },
    ],
  },
});

/** Gives a strategy to every downloader. */
export function withStrategy(setup: PlaygroundSetup, code: string): PlaygroundSetup {
  const groups = {
    downloaders: { count: setup.cluster.peers! - setup.file!.seeders, strategy: 'strategy.ts' },
  };
  return { ...setup, cluster: { ...setup.cluster, groups, sources: { 'strategy.ts': code } } };
}

const oneSeed: PlaygroundSetup = {
  cluster: { ...base, peers: 11, heal: ['bootstrap'], uploadBytesPerSecond: 128 * KiB },
  file: film(3 * MiB, 64 * KiB),
};

const textbookSeed: PlaygroundSetup = { ...oneSeed, cluster: { ...oneSeed.cluster, ...textbook } };

/** Like textbook, it finishes started pieces and starts with a random one. Only rarest first is replaced. */
const inOrder = `export default ({ defaults }) => ({
  pickPiece(choice) {
    const started = choice.started();
    const firstUnstarted = () => choice.candidates().find((piece) => !started.includes(piece));
    return defaults.pickPiece({ ...choice, rarest: firstUnstarted });
  },
});`;
const nearlyInOrder = `const WINDOW = 2;

export default () => ({
  pickPiece(choice) {
    const [started] = choice.started();
    if (started !== undefined) return started;

    const next = choice.candidates();
    const n = Math.min(WINDOW, next.length);
    return next[Math.floor(Math.random() * n)];
  },
});`;

export const scenarios: Readonly<Record<string, Scenario>> = {
  spread: {
    title: 'How a file spreads',
    isLesson: true,
    isOnlyBitTorrent: true,
    opening: { seconds: 7, picture: 'swarm' },
    setup: {
      cluster: { ...textbook, peers: 19, uploadBytesPerSecond: 512 * KiB },
      file: film(24 * MiB, 128 * KiB),
    },
    text: [
      'One seed, peer-1, has the file, and 18 other peers are downloading it. Each hexagon is a peer, and each line is an upload. The first downloaders already pass pieces on.',
      'The seed needs 48 s to upload one copy. As a web server, it would need 14 minutes for all 18.',
      'BitTorrent cuts the file into pieces. A peer that has one piece passes it on at once, so every downloader adds its own upload to the swarm.',
    ],
    tries: [
      ['Watch the hexagons fill.', 'All 18 copies take about a minute, not much longer than one.'],
      [
        'Select peer-1, and then another peer. Compare their “Out”.',
        'A downloader uploads more than half as much as the seed.',
      ],
      [
        'Drag the timeline back to 0:20. Select peer-1, and choose “Slow down”.',
        'The run continues from there with your change, and the whole swarm slows down.',
      ],
    ],
  },
  rarest: {
    title: 'Rarest first',
    isLesson: true,
    isOnlyBitTorrent: true,
    opening: { seconds: 22, picture: 'pieces' },
    setup: withStrategy(textbookSeed, inOrder),
    comparison: { labels: ['In order', 'Rarest first'], setup: textbookSeed, seconds: 100 },
    text: [
      'One seed has all 48 pieces, and 10 peers must choose which piece to ask for next.',
      'In order, all peers ask for the same pieces. The seed sends each piece several times, and the peers have little to trade.',
      'With rarest first, a peer asks for the piece that the fewest of its neighbours have. Every peer then has something to give, and the swarm finishes in less than half the time.',
      'Both sides run BitTorrent as its specification describes it. Only this one rule differs.',
    ],
    tries: [
      [
        'Switch to “Rarest first”.',
        'The peers ask the seed for different pieces, so the full columns are scattered. Each new piece quickly reaches all rows.',
      ],
      [
        'With rarest first, drag the timeline back to 0:14. Select peer-1 and kill it.',
        'The pieces that only the seed had are lost. All downloads stop at less than half.',
      ],
    ],
  },
  choking: {
    title: 'What choking does',
    isLesson: true,
    isOnlyBitTorrent: true,
    opening: { seconds: 50, picture: 'swarm' },
    setup: {
      cluster: {
        ...textbook,
        peers: 35,
        seedForMs: 0,
        uploadBytesPerSecond: 40 * KiB,
        groups: { riders: { attack: 'free-ride', count: 10 } },
      },
      file: film(6 * MiB, 32 * KiB, 3),
    },
    text: [
      'Ten of these 35 peers are free riders: they download, but never upload.',
      'A peer uploads to four others at a time. It makes the rest wait, which is called choking.',
      'Three of the four places go to the peers that send it the most, so free riders rarely get one. The fourth goes to a random peer, so that newcomers can start.',
      'Every downloader leaves when it has the file.',
    ],
    tries: [
      [
        'Set the speed to 4×, and watch the free riders until 2:00.',
        'They have about a third of the file, and the others about two thirds. They still get the random places, and a share of the seeds’ upload.',
      ],
      [
        'Select peer-26, a free rider. Then select peer-5.',
        'The free rider serves nobody, so it never earns a place. The other peer trades.',
      ],
    ],
  },
  silence: {
    title: 'How silence becomes a verdict',
    isLesson: true,
    opening: { seconds: 5 },
    setup: { cluster: { ...base, bootstrap: 5, peers: 7 } },
    text: [
      'Five of these 12 nodes, the circles, are bootstrap nodes, which help new peers to find the others. They keep asking each other “Are you there?”.',
      'A node that does not answer may be dead, or only slow. Nobody can tell the difference. So the others first only suspect it, and keep asking.',
      'If it stays silent for the grace period of 6 s, they declare it dead and replace it. A longer grace period makes fewer mistakes, but heals more slowly.',
      'A crash is easier. The computer then refuses connections to the dead program, which is proof, so nobody waits.',
    ],
    tries: [
      [
        'Select a circle that does not lead, and pause it for 4s.',
        'It becomes suspected, and is cleared when it answers again.',
      ],
      [
        'Select it again, and pause it for 15s.',
        'The ring declares it dead and replaces it, although it was only slow.',
      ],
      ['Now kill one.', 'The verdict comes in less than a second.'],
    ],
  },
  election: {
    title: 'How a leader is elected',
    isLesson: true,
    opening: { seconds: 8 },
    setup: {
      cluster: { ...base, bootstrap: 5, peers: 7, uploadBytesPerSecond: 256 * KiB },
      file: film(16 * MiB, 64 * KiB),
    },
    text: [
      'The solid circle is the leader. The control API is the server that starts machines. Only the leader may ask it for one, so that no dead node is replaced twice.',
      'When the leader dies, another node starts a new term, which is a numbered round, and asks for votes. Each node votes once per term. With three of the five votes it wins, so a term cannot have two winners.',
      'The winner then gets the lease from the control API. A lease is the right to act for 5 s, and its arc shows how much is left. Finally, the new leader has the old one replaced.',
    ],
    tries: [
      [
        'Choose “Kill the leader”, and then “Replay this”.',
        'The replay slows down for the election. The card on the right shows each step. The downloads do not notice.',
      ],
      [
        'Choose “Cut a node off”, and pick the leader.',
        'It still runs, but nobody hears it. After a few seconds the others elect a new leader. The control API then rejects the old term, so the old leader can do no harm.',
      ],
    ],
  },
  sybils: {
    title: 'What fake identities gain',
    isLesson: true,
    isOnlyBitTorrent: true,
    opening: { seconds: 30, picture: 'swarm' },
    setup: sybilSetup('none'),
    comparison: { labels: ['No defence', 'Reputation'], setup: sybilSetup('shares'), seconds: 120 },
    text: [
      'One attacker, peer-16, pretends to be 40 more peers, which take data and give nothing. This is a Sybil attack.',
      'Without a defence, the honest peers treat every address as a person. Each address has the same chance of a free upload place, so the attacker wins many of them.',
      'Skep’s reputation prefers peers that have given something, and counts all addresses of one network as one peer. The fakes still take the places that nobody else wants.',
    ],
    tries: [
      [
        'Switch to “Reputation”, and watch where the uploads go.',
        'Fewer go to the fakes. The honest peers finish in less than a minute, about twice as fast.',
      ],
    ],
  },
  lookup: {
    title: 'How a lookup finds a file',
    isLesson: true,
    isOnlyBitTorrent: true,
    opening: { seconds: 12, picture: 'dht', node: 'peer-14' },
    setup: lookupSetup(false),
    comparison: { labels: ['No attack', '8 fakes'], setup: lookupSetup(true), seconds: 30 },
    text: [
      'peer-14 wants a file, and needs 2 hops to reach the nodes that know who has it.',
      'No server lists the peers of a file. In the DHT, a distributed hash table, each node has a random id and each file has a key. The 8 nodes whose ids share the most leading bits with the key keep the list. Each answer names nearer nodes.',
      'But a node chooses its own id. An attacker that learns the key early can place 8 fakes next to it. They then hold the whole list, and never name a peer. This is an eclipse attack.',
    ],
    tries: [
      ['Choose “Replay slowly”.', 'The yellow bars grow with each hop.'],
      [
        'Switch to “8 fakes”. The attacker is peer-64.',
        'Every search ends at the fakes, so peer-14 never finds the seed.',
      ],
    ],
  },
  strategy: {
    title: 'Write your own strategy',
    isLesson: true,
    isOnlyBitTorrent: true,
    opening: { seconds: 22, picture: 'pieces' },
    code: nearlyInOrder,
    setup: withStrategy(oneSeed, nearlyInOrder),
    comparison: { labels: ['Your code', 'Skep’s default'], setup: oneSeed, seconds: 80 },
    text: [
      'All 10 downloaders run this code to pick their next piece. Can you make them as fast as Skep’s default?',
      'The example finishes the pieces that it has started. Then it picks one of the first two that it lacks, as a video player would.',
      'You can also use choice.rarest(), choice.availability(piece), and choice.suggested(), which lists pieces that the seed has sent to nobody.',
      'The code is JavaScript. Save it as a .ts file, and it also runs in Skep’s studies.',
    ],
    tries: [
      [
        'Set WINDOW to 48, and run it.',
        'The peers pick at random. They have more to trade, and finish sooner.',
      ],
      [
        'Now delete the line that starts with “if”.',
        'The swarm is slower again. The peers start many pieces, but can pass on only whole ones.',
      ],
      [
        'Get as close to the default as you can.',
        'This comes within a few seconds: return choice.suggested()[0] ?? choice.started()[0] ?? choice.rarest();',
      ],
    ],
  },
  search: {
    title: 'Search with index nodes',
    isLesson: false,
    opening: { seconds: 8, view: 'files' },
    setup: { cluster: { ...base, index: 2, peers: 4 }, file: film(4 * MiB, 256 * KiB) },
    text: [
      'Two index nodes keep the list of shared files, each in its own SQLite database. They copy changes from each other.',
    ],
    tries: [
      [
        'Search for “film”. In the Cluster view, kill index-1. Then search again.',
        'The search still finds the file.',
      ],
    ],
  },
  large: {
    title: 'Fifty nodes',
    isLesson: false,
    opening: { seconds: 5 },
    setup: {
      cluster: { ...base, bootstrap: 5, peers: 45, uploadBytesPerSecond: 256 * KiB },
      file: film(16 * MiB, 64 * KiB),
    },
    text: ['This cluster of 50 nodes has no lesson. Break it as you like.'],
    tries: [
      [
        'Kill three of the five bootstrap nodes quickly.',
        'The ring has no majority. After 15 s, the control API replaces them itself.',
      ],
    ],
  },
};
