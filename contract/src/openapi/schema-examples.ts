/** One example for each schema that several endpoints share, or that is long. */

import type { DownloadView, FileList, SeedboxSettings, TorrentSource } from '../api/file-endpoints.ts';
import type { RunView, StudyView } from '../api/study-endpoints.ts';
import {
  ClusterSpec,
  type ClusterView,
  type LeaseView,
  type NodeView,
  type TorrentView,
} from '../cluster/cluster.ts';
import type { RedeploymentView, UpdateView } from '../cluster/redeployment.ts';
import type { ReputationView } from '../cluster/reputation.ts';
import type { SelfTestRun } from '../cluster/self-test.ts';
import type { TorrentHolding } from '../cluster/torrent-holding.ts';
import type { ClusterEvent } from '../events/events.ts';
import type { FaultView } from '../faults/fault.ts';
import type { StudyAnswer } from '../study/study-answer.ts';

export const AT_MS = 1_767_225_600_000;
export const secret = '5ec2e7a1'.repeat(8);
export const machine = { slot: 'bootstrap-1', generation: 1 };

export const CONTENT = 'Hello, world!\n';
/** The torrent of a file hello.txt with that content. */
export const METAINFO =
  'ZDQ6aW5mb2Q2Omxlbmd0aGkxNGU0Om5hbWU5OmhlbGxvLnR4dDEyOnBpZWNlIGxlbmd0aGkxNjM4NGU2OnBpZWNlczIwOgn6yNv9J72bTSOgDrZIqnUXiVNtZWU=';
export const INFO_HASH = '20bdbba26d5565a121ddd8f75a3d5008e9cbe576';
export const MAGNET = `magnet:?xt=urn:btih:${INFO_HASH}&dn=hello.txt`;
export const TICKET = `${INFO_HASH}.0.${AT_MS}.${secret}`;
export const file = { infoHash: INFO_HASH, name: 'hello.txt', lengthBytes: CONTENT.length };
export const source: TorrentSource = { kind: 'magnet', magnet: MAGNET };
export const torrent: TorrentView = { ...file, magnet: MAGNET, seeds: ['peer-1'], leeches: 'all' };
export const pieces = { pieceCount: 1, bitfield: 'gA==' };
export const counters = { haveBytes: 14, downloadedBytes: 14, uploadedBytes: 0 };
const holding: TorrentHolding = {
  ...file,
  ...counters,
  state: 'seeding',
  downloadRate: 0,
  uploadRate: 0,
  wastedBytes: 0,
  peers: 1,
};

const limits = { uploadBytesPerSecond: 1_000_000, downloadBytesPerSecond: 0 };
export const settings = { stopped: false, ...limits };
export const seedbox: SeedboxSettings = { ...limits, folder: '/srv/downloads', ratio: 2 };
export const download: DownloadView = {
  ...holding,
  magnet: MAGNET,
  path: '/srv/downloads/hello.txt',
  settings,
};
export const fileList: FileList = {
  fileCount: 1,
  progress: 1,
  files: [{ path: file.name, lengthBytes: file.lengthBytes, url: `/v1/files/${TICKET}` }],
};

export const lease: LeaseView = { term: 1, holder: 'bootstrap-1@1', held: true, untilMs: AT_MS + 5_000 };
export const node: NodeView = {
  slot: 'peer-1',
  role: 'peer',
  group: 'others',
  numberInGroup: 1,
  generation: 1,
  attempt: 1,
  state: 'serving',
  health: 'healthy',
  status: { state: 'serving' },
  address: { host: '127.0.0.1', port: 6881 },
  heardAgoMs: 240,
  torrents: [holding],
};
export const spec = { name: 'bees', bootstrap: 1, peers: 1 };
export const cluster: ClusterView = {
  name: spec.name,
  uid: '9f2c41d07be84a35a6d1c08e5b7f3a92',
  state: 'active',
  specVersion: 1,
  orphanMs: 60_000,
  spec: ClusterSpec.parse(spec),
  createdAtMs: AT_MS,
  lease,
  nodes: [
    { ...node, ...machine, role: 'bootstrap', address: { host: '127.0.0.1', port: 6878 }, torrents: [] },
    node,
  ],
};
export const event: ClusterEvent = {
  sequence: 7,
  cluster: spec.name,
  atMs: AT_MS,
  kind: 'node-serving',
  ...machine,
  lamport: 12,
  data: {},
};
export const redeployment: RedeploymentView = {
  id: 'peer-1@2',
  slot: 'peer-1',
  fromGeneration: 1,
  toGeneration: 2,
  term: 1,
  askedBy: 'bootstrap-1@1',
  cause: 'evidence',
  reason: 'exit code 1',
  state: 'launching',
  attempts: 1,
  times: { askedMs: AT_MS, acceptedMs: AT_MS + 2 },
};
export const update: UpdateView = {
  id: 1,
  state: 'running',
  startedAtMs: AT_MS,
  pending: ['peer-3@1'],
  starting: ['peer-2@2'],
  done: ['peer-1@2'],
  toAdd: [],
  toRemove: [],
  removed: [],
  killed: [],
  warnings: [],
  message: 'peer-2@2 is launching.',
};
export const fault: FaultView = {
  id: '1',
  fault: { kind: 'degrade', nodes: ['peer-1'], delayMs: 50, forMs: 60_000 },
  state: 'active',
  injectedAtMs: AT_MS,
  untilMs: AT_MS + 60_000,
};
export const testRun: SelfTestRun = {
  id: '7c1e5a90d3b2f648',
  state: 'running',
  startedAtMs: AT_MS,
  untilMs: AT_MS + 30_000,
  nodes: 2,
  results: [],
};
export const reputation: ReputationView = {
  policy: 'shares',
  peerCount: 1,
  peers: [
    {
      address: '10.1.2.1',
      slot: 'peer-2',
      priority: 14,
      direct: 14,
      reported: 0,
      sentBytes: 0,
      isOnParole: false,
      witnesses: [],
    },
  ],
  banCount: 0,
  bans: [],
};

export const about = { name: 'one-leech', question: 'How long does one download take?' };
export const SCENARIO = `name: ${about.name}
question: ${about.question}
cluster: { bootstrap: 1, peers: 2 }
content: [{ name: image.bin, bytes: 1 MiB, seeders: 1 }]
expect: { downloads: { within: 1m } }
`;
export const study: StudyView = {
  ...about,
  id: 'first',
  runner: 'sim',
  createdAtMs: AT_MS,
  state: 'queued',
  runs: { queued: 1, running: 0, cancelling: 0, finished: 0, cancelled: 0 },
};
export const run: RunView = {
  id: 'first-1',
  study: study.id,
  number: 1,
  variant: about.name,
  seed: '1',
  state: 'queued',
  cluster: 'run-first-1',
  attempts: 0,
};
export const answer: StudyAnswer = {
  question: about.question,
  verdict: 'passed',
  headline: 'The run passed.',
  sentence: 'The median download took 1.2 s.',
  warnings: [],
  expectations: [{ expectation: 'downloads', outcome: 'passed', detail: '1 of 1 downloads finished.' }],
  scenario: SCENARIO,
  command: 'skep run one-leech.yaml',
  metrics: [{ name: 'downloadMedian', label: 'Median download time' }],
  variants: [
    {
      name: run.variant,
      estimates: { downloadMedian: { median: '1.2 s' } },
      curve: [{ share: 1, ms: 1_200, lowMs: 1_200, highMs: 1_200 }],
      runs: [{ id: run.id, seed: run.seed, verdict: 'passed', values: { downloadMedian: 1_200 } }],
    },
  ],
};
