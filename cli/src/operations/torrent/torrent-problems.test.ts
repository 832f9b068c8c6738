import type { TorrentStatus, TrackerStatus } from '@skep/p2p-core';
import { expect, test } from 'vitest';
import { ProblemReporter, problemsOf } from './torrent-problems.ts';

function statusOf(
  state: TorrentStatus['state'],
  peers: Partial<TorrentStatus['peers']>,
  trackers: TrackerStatus[] = [],
): TorrentStatus {
  return {
    webSeeds: [],
    infoHash: '',
    name: undefined,
    state,
    error: undefined,
    progress: 0,
    pieces: { have: 0, total: 0, storing: 0 },
    bytes: { have: 0, total: 0 },
    downloadedBytes: 0,
    downloadedBytesThisRun: 0,
    uploadedBytes: 0,
    wastedBytes: 0,
    corruptBytes: 0,
    downloadBytesPerSecond: 0,
    uploadBytesPerSecond: 0,
    peers: { connected: 0, seeds: 0, useful: 0, unchoked: 0, known: 0, failed: {}, banned: 0, ...peers },
    trackers,
  };
}

const refusing: TrackerStatus = { url: 'http://a', state: 'refused', message: 'The tracker refused: No' };
const warning: TrackerStatus = { url: 'http://b', state: 'working', message: 'The tracker warns: Hm' };
const udp = (name: string): TrackerStatus => ({
  url: `udp://${name}`,
  state: 'unsupported',
  message: 'Odd.',
});

const free = { isOffline: false, isPrivate: false };
const NO_PEERS = 'No peer was found yet. Add one with --peer, or a tracker with --tracker.';
const unreachable = (reasons: string) =>
  `No peer is connected: ${reasons}. Check that they are running, or add another with --peer.`;

test.each<[string, TorrentStatus, string[]]>([
  ['no peer is known', statusOf('metadata', {}), [NO_PEERS]],
  [
    'the download is complete',
    { ...statusOf('downloading', { known: 1, failed: { closed: 1 } }), progress: 1 },
    [],
  ],
  ['no peer was tried yet', statusOf('downloading', { known: 1 }), ['No peer is connected.']],
  [
    'no peer is reachable',
    statusOf('downloading', {
      known: 9,
      failed: { refused: 2, timeout: 1, closed: 1, reset: 2, unreachable: 1, io: 1 },
    }),
    [
      unreachable(
        '2 refused the connection, 1 timed out, 3 closed the connection (they may lack this torrent; if you set --encryption, try prefer), 2 could not be reached',
      ),
    ],
  ],
  [
    'connected peers are idle',
    statusOf('metadata', { connected: 1 }),
    ['The connected peers are sending no metadata. Wait, or add another peer with --peer.'],
  ],
  [
    'connected peers are choking',
    statusOf('downloading', { connected: 2, useful: 1 }),
    ['The connected peers are sending no data. Wait, or add another peer with --peer.'],
  ],
  [
    'the disk hangs',
    {
      ...statusOf('downloading', { connected: 2, useful: 1 }),
      pieces: { have: 1, total: 9, storing: 2 },
    },
    ['Writing to the disk has stalled. Wait, or check the disk.'],
  ],
  [
    'connected peers lack the same pieces',
    statusOf('downloading', { connected: 2 }),
    ['No connected peer has any of the missing pieces. Wait for a seed, or add another peer with --peer.'],
  ],
  [
    'trackers report errors',
    statusOf('metadata', {}, [udp('c'), { url: 'http://d', state: 'waiting' }, udp('e'), refusing, warning]),
    [
      'http://a: The tracker refused: No',
      'http://b: The tracker warns: Hm',
      'udp://c and 1 more: Odd.',
      'No peer was found yet: the tracker knows none. Wait for one, or add one with --peer.',
    ],
  ],
  [
    'a tracker is silent',
    statusOf('metadata', {}, [{ url: 'http://d', state: 'waiting' }]),
    ['http://d: No response yet.', NO_PEERS],
  ],
  [
    "the tracker's peers do not resolve",
    statusOf('metadata', {}, [{ url: 'http://d', state: 'working', peers: 1, message: 'No DNS.' }]),
    [
      'http://d: No DNS.',
      'No peer was found yet: the tracker gave no usable address. Wait for one, or add one with --peer.',
    ],
  ],
  ['a seed waits', statusOf('seeding', {}, [refusing]), ['http://a: The tracker refused: No']],
  ['files are checked', statusOf('checking', {}), []],
])('lists the problems when %s', (_, status, texts) => {
  expect(problemsOf(status, free).map(({ text }) => text)).toEqual(texts);
});

test('explains when SKEP_OFFLINE or a private torrent limits peer discovery', () => {
  const texts = (status: TorrentStatus, limits = free) => problemsOf(status, limits).map(({ text }) => text);
  const offline = { ...free, isOffline: true };
  const isPrivate = { ...free, isPrivate: true };
  const working: TrackerStatus = { url: 'http://a', state: 'working', peers: 0 };
  expect(texts(statusOf('metadata', {}), offline)).toEqual([expect.stringContaining('only on this machine')]);
  expect(texts(statusOf('metadata', {}, [working]))).toEqual([
    expect.stringContaining('the tracker knows none'),
  ]);
  expect(texts(statusOf('downloading', { known: 1, failed: { blocked: 1 } }), offline)).toEqual([
    expect.stringContaining('SKEP_OFFLINE blocks public addresses'),
  ]);
  for (const state of ['downloading', 'seeding'] as const)
    expect(texts(statusOf(state, {}), isPrivate)).toEqual([expect.stringContaining('private')]);
  expect(texts(statusOf('downloading', {}, [refusing]), isPrivate)[1]).toContain('asks only its trackers');
  expect(texts(statusOf('seeding', {}, [working]), isPrivate)).toEqual([]);
});

test('a tracker cannot control the terminal', () => {
  const hostile: TrackerStatus = { url: 'http://a', state: 'refused', message: '\u001b[2J' };
  expect(problemsOf(statusOf('seeding', {}, [hostile]), free)[0]?.text).toBe('http://a: \ufffd[2J');
});

test('prints each problem once: tracker messages immediately, others after 4 s without progress', () => {
  let now = 0;
  const lines: string[] = [];
  const problems = new ProblemReporter(
    () => now,
    () => free,
  );
  const at = (time: number, status: TorrentStatus) => {
    now = time;
    lines.length = 0;
    problems.report(status, (line) => lines.push(line));
    return [...lines];
  };
  const refused = (count: number) => statusOf('downloading', { known: count, failed: { refused: count } });
  expect(at(0, statusOf('downloading', {}, [refusing]))).toEqual(['skep: http://a: The tracker refused: No']);
  expect(at(3_900, refused(1))).toEqual([]);
  expect(at(4_000, refused(1))).toEqual([`skep: ${unreachable('1 refused the connection')}`]);
  expect(at(9_000, refused(2))).toEqual([]);
  expect(at(9_100, { ...statusOf('downloading', {}), downloadedBytesThisRun: 1 })).toEqual([]);
  expect(at(13_100, { ...statusOf('downloading', {}), downloadedBytesThisRun: 1 })).toEqual([
    `skep: ${NO_PEERS}`,
  ]);
});

test('reports a stalled download while its average rate is still above zero', () => {
  let now = 0;
  const problems = new ProblemReporter(
    () => now,
    () => free,
  );
  const lines: string[] = [];
  const stalled = { ...statusOf('downloading', { connected: 1, useful: 1 }), downloadBytesPerSecond: 1e6 };
  problems.report(stalled, (line) => lines.push(line));
  expect(problems.describe(stalled)).toEqual([]);
  now = 10_000;
  problems.report(stalled, (line) => lines.push(line));
  const text = 'The connected peers are sending no data. Wait, or add another peer with --peer.';
  expect(lines).toEqual([`skep: ${text}`]);
  expect(problems.describe(stalled)).toEqual([text]);
});

test('prints the remaining tracker messages when a download completes', () => {
  const lines: string[] = [];
  const trackers = [refusing, udp('c'), { url: 'http://d', state: 'waiting' } as const];
  new ProblemReporter(
    () => 0,
    () => free,
  ).reportAtEnd(statusOf('seeding', {}, trackers), (line) => lines.push(line));
  expect(lines).toEqual(['skep: http://a: The tracker refused: No', 'skep: udp://c: Odd.']);
});

test('mentions corrupt data while other peers are connected', () => {
  const status = { ...statusOf('downloading', { connected: 1 }), corruptBytes: 16_384 };
  expect(problemsOf(status, free).at(-1)!.text).toContain('16.0 KiB of corrupt data');
});

test('says that it left out tracker messages', () => {
  const trackers = [...'abcdef'].map(
    (message): TrackerStatus => ({ url: 'http://t', state: 'refused', message }),
  );
  expect(problemsOf(statusOf('seeding', {}, trackers), free).at(-1)!.text).toContain(
    '2 more tracker messages',
  );
});

test('does not blame SKEP_OFFLINE for a peer without a route', () => {
  const status = statusOf('metadata', { known: 1, failed: { unreachable: 1 } });
  expect(problemsOf(status, { ...free, isOffline: true })[0]!.text).toBe(
    unreachable('1 could not be reached'),
  );
});

test('tracker warnings do not hide a refusal', () => {
  const trackers = [...[...'abcd'].map((message) => ({ ...warning, message })), refusing];
  expect(problemsOf(statusOf('seeding', {}, trackers), free)[0]!.text).toContain('refused: No');
});

test.each(['metadata', 'downloading', 'seeding'] as const)('names a silent DHT node in state %s', (state) => {
  const limits = { ...free, silentDhtNodes: ['router:1'] };
  expect(problemsOf(statusOf(state, {}), limits).at(-1)?.text).toMatch(/router:1.*--dht-bootstrap/);
  expect(problemsOf(statusOf(state, {}), { ...limits, isPrivate: true })).toMatchObject([
    { reason: 'private' },
  ]);
});

/** Reports one status per second for two minutes. Returns the printed lines. */
function linesOf(statusAt: (second: number) => TorrentStatus): string[] {
  let second = 0;
  const lines: string[] = [];
  const problems = new ProblemReporter(
    () => second * 1000,
    () => free,
  );
  for (; second < 120; second++) problems.report(statusAt(second), (line) => lines.push(line));
  return lines;
}

test('uploads do not hide a stalled download', () => {
  const status = statusOf('downloading', { connected: 1 });
  expect(linesOf((uploadedBytes) => ({ ...status, uploadedBytes }))).toEqual([
    expect.stringContaining('missing pieces'),
  ]);
});

test('reports corrupt data that keeps arriving', () => {
  const status = statusOf('downloading', { connected: 1, useful: 1 });
  expect(linesOf((bytes) => ({ ...status, corruptBytes: bytes, downloadedBytesThisRun: bytes }))).toEqual([
    expect.stringContaining('corrupt data'),
  ]);
});

test('explains a long second stall that has the same reason as the first', () => {
  const status = statusOf('downloading', { known: 1, failed: { refused: 1 } });
  expect(linesOf((second) => ({ ...status, progress: second < 10 ? 0 : 0.5 }))).toHaveLength(2);
  expect(linesOf((second) => ({ ...status, progress: Math.floor(second / 10) / 20 }))).toHaveLength(1);
});

test('an unused seed reports that it cannot reach the peers that the user named', () => {
  const status = statusOf('seeding', { known: 1, failed: { refused: 1 } });
  const limits = { ...free, hasNamedPeers: true };
  expect(problemsOf(status, limits)).toMatchObject([{ text: unreachable('1 refused the connection') }]);
  expect(problemsOf({ ...status, uploadedBytes: 1 }, limits)).toEqual([]);
  expect(problemsOf(status, free)).toEqual([]);
});

test('reports that another program removes files while data keeps arriving', () => {
  const status = { ...statusOf('downloading', {}), error: { code: 'content-changed', message: 'Removed.' } };
  expect(linesOf((bytes) => ({ ...status, progress: bytes / 200 }))).toEqual(['skep: Removed.']);
});

test('reports blocks that complete no piece', () => {
  const status = { ...statusOf('downloading', { connected: 1, useful: 1 }), downloadBytesPerSecond: 1 };
  const at = (second: number) => ({ ...status, downloadedBytesThisRun: second });
  expect(linesOf(at)).toEqual([expect.stringContaining('to complete a piece')]);
  expect(linesOf((second) => ({ ...at(second), progress: Math.floor(second / 20) / 10 }))).toEqual([]);
});

test.each(['checking', 'downloading'] as const)('reports a long wait for the files while %s', (state) => {
  expect(linesOf(() => ({ ...statusOf(state, {}), progress: 1 }))).toEqual([
    expect.stringContaining('check the disk'),
  ]);
});

test('does not complain about the first blocks after a long wait', () => {
  const status = statusOf('downloading', {});
  expect(linesOf((second) => ({ ...status, downloadedBytesThisRun: Math.max(0, second - 110) }))).toEqual([
    `skep: ${NO_PEERS}`,
  ]);
});
