/** Shows that each case of `skep torrent check` passes with a correct client, and fails for the right reason with a planted bug. */
import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Case, cases, runCase, runSuite } from '@skep/conformance';
import { createNodeHost } from '@skep/host/node';
import { afterAll, expect, it, vi } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'skep-cases-'));
afterAll(() => rmSync(folder, { recursive: true }));
let port = 9_000;

// Most cases spend their time waiting for a client that is stuck.
vi.setConfig({ maxConcurrency: 6, testTimeout: 150_000 });

function run(
  each: Case,
  bug: string,
  { before = '', after = '', timeoutMs = 12_000, stackKib = 500_000 } = {},
) {
  // With the default stack size, endless recursion ends in a real SIGSEGV, as it does in C.
  const command = `${before}BUG=${bug} '${process.execPath}' --stack-size=${stackKib} buggy-client.ts${after}`;
  const job = {
    command,
    startIn: import.meta.dirname,
    clientHost: '127.0.0.1',
    peerHosts: ['127.0.0.2', '127.0.0.3'],
    timeoutMs,
    maxMemoryBytes: 2 ** 30,
    root: join(folder, String(++port)),
    port,
  };
  return runCase(each, job, new AbortController().signal);
}

const wrongHash = /announced the infohash \w+, but/;
const wrongFile = /content.bin is wrong from byte/;
const escaped = /wrote .*escaped, outside of/;
/** What each case must say about its bug. */
const reasons: Readonly<Record<string, RegExp>> = {
  'download/single-file': /wrong from byte 0 on, in piece 0/,
  'download/short-last-block': /piece 7, offset 16384, 16384 bytes, but that piece has 17618 bytes/,
  'download/whole-last-piece': /wrong from byte 229376 on, in piece 7/,
  'download/block-size': /65536 bytes/,
  'torrent/multiple-files': /tiny.bin is wrong/,
  'torrent/empty-file': /no file empty.bin/,
  'torrent/unknown-keys': wrongHash,
  'torrent/unsorted-keys': wrongHash,
  'torrent/utf8-name': wrongHash,
  'torrent/too-few-hashes': /accepted/,
  'torrent/deep-nesting': /crashed with SIGSEGV/,
  'path/parent-folder': escaped,
  'path/absolute': escaped,
  'path/name': escaped,
  'tracker/fields': /"left" is 0 instead of 507904/,
  'tracker/escaping': wrongHash,
  'tracker/query-in-url': /passkey is missing/,
  'tracker/dictionary-peers': /did not connect to a peer/,
  'tracker/compact-peers': /did not connect to a peer/,
  'tracker/next-tier': /did not try the second tier/,
  'tracker/udp': /starts with 0x41727101980/,
  'tracker/started': /started again/,
  'tracker/completed': /event did not come/,
  'tracker/stopped': /event did not come/,
  'peer/wrong-infohash': /requested a block/,
  'peer/split-messages': /no "interested" message. The client exited with code 1/,
  'peer/joined-messages': /no "interested" message/,
  'peer/joined-unchoke': /no "request" message/,
  'peer/keep-alive': /no file content.bin. The client exited with code 1/,
  'peer/have': /no "interested" message/,
  'peer/choke': wrongFile,
  'bad-peer/corrupt-piece': /Piece 0 was corrupt, but the client announced it/,
  'bad-peer/corrupt-recovery': wrongFile,
  'bad-peer/slow': wrongFile,
  'bad-peer/disconnect': wrongFile,
  'bad-peer/absurd-length': /memory grew/,
  'bad-peer/absurd-index': /exited with code 1/,
  'resume/after-kill': /wrong from byte 262144/,
  'resume/damaged-file': /still wrong, but the client announced event=completed/,
  'seed/upload': /wrong bytes for piece 3/,
  'seed/bitfield': /bitfield is ffff/,
  'seed/bad-request': /sent piece 15/,
  'seed/counters': /"uploaded" is 0 instead of 262144/,
  'magnet/download': /extension ID 3, but/,
  'magnet/large-metadata': /no "interested" message/,
  'magnet/wrong-metadata': /accepted the wrong metadata/,
  'web-seed/single-file': /no file content.bin/,
  'web-seed/final-slash': /no file content.bin/,
  'web-seed/multiple-files': /first file.bin is wrong/,
  'web-seed/corrupt': /only the corrupt data/,
};

it('each case has its own file, named after it', () => {
  const files = globSync('*/*.ts', { cwd: join(import.meta.dirname, '../../conformance/src/cases') });
  expect(cases.map(({ id }) => `${id}.ts`).sort()).toEqual(files.sort());
});

it('does not wait for a worker that hangs after it has printed its outcome', {
  timeout: 20_000,
}, async () => {
  const suite = {
    command: '',
    startIn: '',
    clientHost: '',
    peerHosts: [],
    timeoutMs: 0,
    maxMemoryBytes: 0,
    worker: ['sh', '-c', `echo '{"verdict":"passed"}'; sleep 600`],
    folder,
    jobs: 1,
    onResult() {},
  };
  const results = await runSuite(createNodeHost(), cases.slice(0, 1), suite, new AbortController().signal);
  expect(results).toMatchObject([{ id: 'download/single-file', verdict: 'passed' }]);
});

const caseOf = (id: string) => cases.find((each) => each.id === id)!;

it('only the case about escaping has an infohash that is hard to escape', async () => {
  expect(await run(cases[0]!, 'tracker/escaping')).toMatchObject({ verdict: 'passed' });
});

it.concurrent.for([
  // A client that never meets the situation, or never shows its reaction, does not pass.
  ['bad-peer/absurd-length', 'bad-peer/absurd-length,reads-slowly', 'inconclusive', /did not reject/],
  ['bad-peer/disconnect', 'ignores-first-peer', 'inconclusive', /did not ask the first peer/],
  ['bad-peer/slow', 'bad-peer/slow,drops-at-short-read', 'inconclusive', /dropped the slow peer/],
  ['peer/choke', 'reconnects-at-choke', 'inconclusive', /another connection/],
  ['peer/joined-messages', 'peer/joined-messages,assumes-seed', 'failed', /piece 1, which the bitfield/],
  ['peer/have', 'asks-blindly', 'failed', /piece 0 before/],
  ['seed/bitfield', 'no-bitfield', 'inconclusive', /no bitfield/],
  ['torrent/multiple-files', 'ignores-files', 'unsupported', /does not read the list of files/],
  ['torrent/multiple-files', 'joins-files', 'unsupported', /as one file/],
  ['bad-peer/disconnect', 'dials-in-turn', 'passed', /^$/],
  ['bad-peer/absurd-index', 'dials-in-turn', 'passed', /^$/],
  ['bad-peer/absurd-index', 'hangs-at-close', 'passed', /^$/],
  ['bad-peer/corrupt-piece', 'gives-up-with-0', 'inconclusive', /did not save.*exited with code 0/],
  ['bad-peer/absurd-index', 'breaks-at-next-bitfield', 'failed', /exited with code 1/],
  [
    'download/single-file',
    'download/whole-last-piece,tracker/compact-peers,peer/joined-unchoke',
    'passed',
    /^$/,
  ],
] as const)('%s with the client %s is %s', async ([id, bug, verdict, happened], { expect }) => {
  // Only the other verdicts need a timeout to expire.
  const timeoutMs = verdict === 'passed' || verdict === 'failed' ? 30_000 : 12_000;
  expect(await run(caseOf(id), bug, { timeoutMs })).toMatchObject({
    verdict,
    happened: expect.stringMatching(happened),
  });
});

it('counts an uncaught stack overflow as a crash, and not as a rejection', async () => {
  const outcome = await run(caseOf('torrent/deep-nesting'), 'torrent/deep-nesting', {
    timeoutMs: 30_000,
    stackKib: 900,
  });
  expect(outcome).toMatchObject({ verdict: 'failed', happened: expect.stringContaining('stack overflow') });
});

it.concurrent.for([
  ['tracker/next-tier', 'announce-first,crashes-on-failure', /only the tracker in "announce"/, 'no peers in'],
  ['seed/upload', 'crashes-at-leech', /served no peer/, 'cannot upload'],
] as const)('%s shows the crash of the client %s', async ([id, bug, observed, error], { expect }) => {
  // Node's stack trace would push the error out of the last lines.
  const before = 'NODE_OPTIONS=--stack-trace-limit=1 ';
  const { happened, output } = await run(caseOf(id), bug, { before, timeoutMs: 30_000 });
  expect(happened).toMatch(observed);
  expect(happened).toMatch(/The client exited with code 1\.$/);
  expect(output.join('\n')).toContain(error);
});

it.concurrent.for([
  ['bad-peer/corrupt-piece', 'bad-peer/corrupt-piece', /announced it/, /^Check the hash/],
  ['bad-peer/corrupt-piece', 'retries-0-bytes', /0 bytes, which is an empty block/, /^After a failed hash/],
  // A beginner exits when its only connection fails, so the case needs no timeout.
  ['download/single-file', 'beginner,swaps-port-bytes', /did not connect/, /misread the peer list/],
] as const)('the hint of %s fits the client %s', async ([id, bug, happened, hint], { expect }) => {
  const outcome = await run(caseOf(id), bug, { timeoutMs: 30_000 });
  expect(outcome).toMatchObject({ verdict: 'failed', happened: expect.stringMatching(happened) });
  expect(outcome.hint ?? caseOf(id).hint).toMatch(hint);
});

/** All variants take minutes. Run them with `npm run test:check-variants`. */
const sample = (...ids: string[]) => (process.env.ALL_VARIANTS ? cases : ids.map(caseOf));

it.concurrent.for(sample('path/name'))(
  'variant: $id fails if the client starts 11 s late',
  async (each, { expect }) => {
    const outcome = await run(each, each.id, { before: 'sleep 11; ', timeoutMs: 30_000 });
    expect(outcome).toMatchObject({ verdict: 'failed', happened: expect.stringMatching(reasons[each.id]!) });
  },
);

/** These reasons differ for a client that neither exits nor tells anyone about its progress. */
const silentReasons: typeof reasons = {
  'peer/split-messages': /no "interested" message/,
  'peer/keep-alive': /no file content.bin/,
  'bad-peer/corrupt-piece': /saved it and did not request it again/,
  'bad-peer/absurd-index': /no "request" message/,
  'resume/damaged-file': /still wrong, but the client announced left=0/,
};

it.concurrent.for(sample('bad-peer/corrupt-piece', 'torrent/deep-nesting'))(
  'variant: $id fails if the client stays running',
  async (each, { expect }) => {
    // The bug of tracker/started is in the announce that a silent client omits.
    const bug = each.id === 'tracker/started' ? each.id : `${each.id},silent`;
    const happened = expect.stringMatching(silentReasons[each.id] ?? reasons[each.id]!);
    expect(await run(each, bug, { after: '; sleep 600' })).toMatchObject({ verdict: 'failed', happened });
  },
);

it.concurrent.for(cases)('$id passes without its bug, and fails with it', async (each, { expect }) => {
  const [correct, buggy] = await Promise.all([run(each, 'none', { timeoutMs: 30_000 }), run(each, each.id)]);
  expect(correct).toEqual({ verdict: 'passed', happened: '', exchange: [], output: [] });
  expect(buggy).toMatchObject({ verdict: 'failed', happened: expect.stringMatching(reasons[each.id]!) });
});
