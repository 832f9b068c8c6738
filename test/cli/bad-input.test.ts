/**
 * Tests the real CLI and control API with invalid input and system failures. Each case must produce a clear
 * message and the right status, and must not lose data.
 */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { type EncodableValue, encodeBencode } from '@skep/p2p-core/wire';
import { type Running, startCli } from 'skep/testing';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { currentBuild } from '../../tools/current-build.ts';

const controlApiProgram = join(await currentBuild(), 'control-api.mjs');
const local = ['--host', '127.0.0.1', '--no-dht', '--no-lsd'];
const UNSEEDED_MAGNET = `magnet:?xt=urn:btih:${'c'.repeat(40)}`;

let directory = '';
const cleanups: (() => unknown)[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-bad-input-'));
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }));
});

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

function skep(...args: string[]): Running {
  const running = startCli(args, join(directory, 'state'));
  cleanups.push(() => {
    running.child.kill('SIGKILL');
    return running.finished;
  });
  return running;
}

/** Expects the command to exit with `status` and print one matching error. Returns the JSON error code. */
async function expectFailure(args: readonly string[], status: number, pattern: RegExp) {
  const { code, stdout, stderr } = await skep(...args, '--json').finished;
  const output = stderr.split('\n').filter((line) => line.startsWith('skep: '));
  expect({ code, output, stderr }).toMatchObject({ code: status, output: [expect.stringMatching(pattern)] });
  expect(stderr).not.toMatch(/\n\s+at |node:internal|internal error|Internal error/);
  const answer = JSON.parse(stdout) as { ok: boolean; error: { code: string } };
  expect(answer).toMatchObject({ ok: false, error: { code: expect.stringMatching(/^[a-z-]+$/) } });
  return answer.error.code;
}

function write(name: string, bytes: Uint8Array | string): string {
  const path = join(directory, name);
  mkdirSync(join(path, '..'), { recursive: true });
  writeFileSync(path, bytes);
  return path;
}

/** Creates a folder of random files and seeds it. */
async function seedFolder(files: Record<string, number>, ...more: string[]) {
  for (const [path, length] of Object.entries(files)) write(`original/content/${path}`, randomBytes(length));
  const seed = skep('seed', join(directory, 'original/content'), ...local, '--json', ...more);
  return { seed, ...(JSON.parse(await seed.line()) as { magnet: string; listen: string; infoHash: string }) };
}

const original = (path: string) => readFileSync(join(directory, 'original/content', path));
const pieces = new Uint8Array(20);

describe('a malicious .torrent file', () => {
  const torrent = (info: EncodableValue) => encodeBencode({ info });
  const info = { name: 'x', 'piece length': 16_384, length: 5, pieces };
  const hostile: Record<string, Uint8Array | string> = {
    'truncated data': torrent(info).subarray(0, 60),
    'no data': '',
    'HTML instead of bencode': '<html>no torrent here</html>',
    'deep nesting': `d4:info${'l'.repeat(5_000_000)}`,
    'a string longer than the file': 'd4:info999999999999:',
    'a 400-digit integer': `d4:infod6:lengthi${'9'.repeat(400)}e4:name1:x12:piece lengthi16384e6:pieces20:${'p'.repeat(20)}ee`,
    'a huge content length': torrent({ ...info, length: 2 ** 53 - 1 }),
    'a huge piece length': torrent({ ...info, 'piece length': 2 ** 45 }),
    'a negative length': torrent({ ...info, length: -5 }),
    'too many pieces': torrent({ ...info, pieces: new Uint8Array(40) }),
    'wrong field types': torrent({ name: ['x'], 'piece length': 'y', length: {}, pieces: 7 }),
  };

  it.each(Object.entries(hostile))('with %s is rejected by show, get and seed', async (_what, bytes) => {
    const file = write('hostile.torrent', bytes);
    const content = write('x', 'hello');
    const pattern = /^skep: .{10,300}[.:\w)]$/;
    await Promise.all([
      expectFailure(['torrent', 'show', file], 6, pattern),
      expectFailure(['get', file, '-o', join(directory, 'target'), ...local], 6, pattern),
      expectFailure(['seed', content, '--torrent', file, ...local], 6, pattern),
    ]);
    expect(existsSync(join(directory, 'target'))).toBe(false);
    expect(readFileSync(content, 'utf8')).toBe('hello');
  });

  it('cannot write outside the target through path traversal', async () => {
    const files = [
      { length: 3, path: ['..', '..', 'outside'] },
      { length: 3, path: ['/etc', 'passwd'] },
      { length: 3, path: ['..'] },
    ];
    const content = 'aaabbbccc';
    const file = write(
      'hostile.torrent',
      torrent({
        name: '../up',
        'piece length': 16_384,
        files,
        pieces: createHash('sha1').update(content).digest(),
      }),
    );
    const shown = JSON.parse((await skep('torrent', 'show', file, '--json').finished).stdout);
    const paths = (shown.files as { path: string }[]).map(({ path }) => path);
    for (const path of paths) expect(path).not.toMatch(/^\/|(^|\/)\.\.(\/|$)/);
    for (const [index, path] of paths.entries())
      write(`original/${path}`, content.slice(index * 3, index * 3 + 3));
    const root = paths[0]!.split('/')[0]!;
    const seed = skep('seed', join(directory, 'original', root), '--torrent', file, ...local, '--json');
    const { listen } = JSON.parse(await seed.line()) as { listen: string };
    const target = join(directory, 'deep/deeper/target');
    const get = skep('get', file, '-o', target, ...local, '--peer', listen, '--timeout', '15');
    expect(await get.finished).toMatchObject({ code: 0 });
    const made = readdirSync(join(directory, 'deep'), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(target, join(entry.parentPath, entry.name)));
    expect(made.sort()).toEqual([...paths].sort());
  });

  it('cannot write through a symbolic link in the target', async () => {
    const { seed, magnet } = await seedFolder({ 'sub/a.bin': 50_000 });
    const outside = join(directory, 'outside');
    const target = join(directory, 'target');
    mkdirSync(outside);
    mkdirSync(join(target, 'content'), { recursive: true });
    symlinkSync(outside, join(target, 'content', 'sub'));
    await expectFailure(['get', magnet, '-o', target, ...local, '--timeout', '20'], 1, /link/);
    expect(readdirSync(outside)).toEqual([]);
    expect(seed.child.exitCode).toBe(null);
  });
});

describe('a magnet link', () => {
  it.each([
    'magnet:?xt=urn:btih:zz',
    'magnet:?dn=nothing',
    'magnet:',
    `magnet:?xt=urn:btih:${'a'.repeat(39)}`,
    `magnet:?xt=urn:sha1:${'a'.repeat(40)}`,
  ])('%s is rejected', async (magnet) => {
    await expectFailure(['get', magnet, '-o', join(directory, 'target'), ...local], 6, /magnet/);
    expect(existsSync(join(directory, 'target'))).toBe(false);
  });
});

describe('skep seed', () => {
  it('reports partly missing content, serves the rest, and exits with 1', async () => {
    const { seed, magnet } = await seedFolder({ 'a.bin': 100_000, 'b.bin': 100_000, 'c.bin': 100_000 });
    truncateSync(join(directory, 'original/content/b.bin'), 0);
    const target = join(directory, 'target');
    const got = await skep('get', magnet, '-o', target, ...local, '--timeout', '6', '--json').finished;
    expect({ code: got.code, stderr: got.stderr }).toMatchObject({ code: 8 });
    const firstPiece = original('a.bin').subarray(0, 65_536);
    expect(readFileSync(join(target, 'content/a.bin')).subarray(0, 65_536).equals(firstPiece)).toBe(true);
    seed.child.kill('SIGINT');
    const { code, stderr } = await seed.finished;
    expect(code).toBe(1);
    expect(
      stderr.match(/changed or removed content\/b\.bin\. \d pieces are no longer offered/g),
    ).toHaveLength(1);
  });

  it('reports that all content is missing, and resumes when it is restored', async () => {
    const { seed } = await seedFolder({ 'a.bin': 100_000 });
    let output = '';
    seed.child.stderr!.on('data', (text) => {
      output += text;
    });
    const expectOutput = (pattern: RegExp) => expect.poll(() => output, { timeout: 15_000 }).toMatch(pattern);
    const path = join(directory, 'original/content/a.bin');
    const before = readFileSync(path);
    truncateSync(path, 0);
    await expectOutput(/Nothing is offered until the original is restored/);
    writeFileSync(path, before);
    await expectOutput(/The content has been restored/);
    seed.child.kill('SIGINT');
    expect((await seed.finished).code).toBe(0);
  });

  it('reports content that was removed just before shutdown', async () => {
    const { seed } = await seedFolder({ 'a.bin': 100_000, 'b.bin': 100_000 });
    rmSync(join(directory, 'original/content/b.bin'));
    seed.child.kill('SIGINT');
    const { code, stderr } = await seed.finished;
    expect({ code, stderr }).toMatchObject({ code: 1, stderr: expect.stringContaining('content/b.bin') });
  });

  it('rejects content that does not match the .torrent file, and leaves the content unchanged', async () => {
    const { seed } = await seedFolder({ 'a.bin': 100_000 });
    seed.child.kill('SIGINT');
    await seed.finished;
    const path = join(directory, 'original/content');
    const file = join(directory, 'content.torrent');
    await skep('torrent', 'create', path, '-o', file).finished;
    const changed = randomBytes(100_000);
    writeFileSync(join(path, 'a.bin'), changed);
    await expectFailure(['seed', path, '--torrent', file, ...local], 1, /missing or differ/);
    expect(readFileSync(join(path, 'a.bin')).equals(changed)).toBe(true);
  });
});

describe('system failures', () => {
  it('get reports a full disk, and resumes when there is space (needs root)', async () => {
    const length = 12_000_000;
    const { magnet } = await seedFolder({ 'a.bin': length });
    const target = join(directory, 'target');
    mkdirSync(target);
    const mounted = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'tmpfs', target]);
    expect(mounted.status).toBe(0);
    cleanups.push(() => spawnSync('umount', ['-l', target]));
    const args = ['get', magnet, '-o', target, ...local, '--timeout', '15'];
    expect(await expectFailure(args, 7, /^skep: The disk is full\. Free some space/)).toBe('disk-full');
    expect(spawnSync('mount', ['-o', 'remount,size=64m', target]).status).toBe(0);
    const { code, stdout, stderr } = await skep(...args, '--json').finished;
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(readFileSync(join(target, 'content/a.bin')).equals(original('a.bin'))).toBe(true);
    // The count covers both runs. Pieces verified in the first run must not be downloaded again.
    expect(JSON.parse(stdout).downloadedBytes).toBeLessThan(length + 7_000_000);
  });

  /** Sets up a network that drops every packet, including DNS queries. */
  const dropAllPackets = 'ip link set lo up && ip route add default dev lo && exec "$0" "$@"';

  it('an unresponsive DNS server does not delay the exit', async () => {
    const shim = fileURLToPath(new URL('../../cli/bin/skep.js', import.meta.url));
    const tracker = ['--tracker', 'http://tracker.example.com/announce'];
    const args = ['get', UNSEEDED_MAGNET, '-o', join(directory, 'x'), ...local, ...tracker, '--timeout', '1'];
    const child = spawn('unshare', ['-n', 'sh', '-c', dropAllPackets, process.execPath, shim, ...args], {
      stdio: 'ignore',
      env: { ...process.env, SKEP_STATE: join(directory, 'state'), RES_OPTIONS: 'timeout:30 attempts:5' },
    });
    cleanups.push(() => child.kill('SIGKILL'));
    // With RES_OPTIONS, a DNS lookup takes 150 s to fail. If the command waited for that, the test would time out.
    const code = await new Promise((resolve) => child.once('exit', resolve));
    expect(code).toBe(8);
  });

  it('seed, get and the control API report a port that is in use', async () => {
    const taken = createServer().listen(0, '127.0.0.1');
    await new Promise((resolve) => taken.once('listening', resolve));
    cleanups.push(() => new Promise((resolve) => taken.close(resolve)));
    const { port } = taken.address() as { port: number };
    const path = write('x', 'hello');
    const args = [...local, '--port', String(port)];
    const target = join(directory, 'target');
    await Promise.all([
      expectFailure(['seed', path, ...args], 7, /the port is in use/),
      expectFailure(['get', UNSEEDED_MAGNET, '-o', target, ...args], 7, /the port is in use/),
    ]);
    const api = startControlApi(join(directory, 'api'), `127.0.0.1:${port}`);
    expect(await api.ended).toEqual({
      code: 7,
      stderr: expect.stringMatching(/^[^\n]+the port is in use[^\n]+\n$/),
    });
  });

  it('cluster commands report an unreachable control API', async () => {
    const closed = createServer().listen(0, '127.0.0.1');
    await new Promise((resolve) => closed.once('listening', resolve));
    const { port } = closed.address() as { port: number };
    await new Promise((resolve) => closed.close(resolve));
    const api = ['--api', `http://127.0.0.1:${port}`];
    for (const command of [['status'], ['nodes'], ['up'], ['down'], ['kill', 'peer-1'], ['logs', 'peer-1']]) {
      await expectFailure(
        [...command, ...api],
        4,
        /^skep: The control API at .+ cannot be reached \(refused\)\. Check/,
      );
    }
  });
});

interface ControlApi {
  readonly child: ChildProcess;
  readonly ready: Promise<{ url: string }>;
  readonly ended: Promise<{ code: number | null; stderr: string }>;
}

function startControlApi(state: string, listen: string): ControlApi {
  const child = spawn(process.execPath, [controlApiProgram], {
    env: { ...process.env, SKEP_STATE_DIRECTORY: state, SKEP_LISTEN: listen },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text) => {
    stderr += text;
  });
  const ready = new Promise<{ url: string }>((resolve) =>
    createInterface({ input: child.stdout }).once('line', (line) => resolve(JSON.parse(line))),
  );
  const ended = new Promise<{ code: number | null; stderr: string }>((resolve) =>
    child.once('close', (code) => resolve({ code, stderr })),
  );
  return { child, ready, ended };
}

describe('a request to the control API', () => {
  let state = '';
  let api: ControlApi;
  let url = '';
  let authorization = '';

  beforeAll(async () => {
    state = mkdtempSync(join(tmpdir(), 'skep-bad-request-'));
    api = startControlApi(state, '127.0.0.1:0');
    ({ url } = await api.ready);
    authorization = `Bearer ${readFileSync(join(state, 'admin-token'), 'utf8')}`;
  });

  afterAll(async () => {
    api.child.kill('SIGTERM');
    expect(await api.ended).toMatchObject({
      code: 0,
      stderr: expect.not.stringMatching(/uncaught|\n\s+at /),
    });
    rmSync(state, { recursive: true, force: true });
  });

  const json = { 'content-type': 'application/json' };
  const post = (body: string | Uint8Array<ArrayBuffer>): RequestInit => ({
    method: 'POST',
    headers: json,
    body,
  });
  const requests: [string, number, string, string, RequestInit?][] = [
    ['invalid JSON', 400, 'bad-request', '/v1/clusters', post('{"name":')],
    ['invalid UTF-8', 400, 'bad-request', '/v1/clusters', post(Uint8Array.of(0x22, 0xff, 0xfe, 0x22))],
    ['invalid fields', 400, 'bad-request', '/v1/clusters', post('{"name":7,"bootstrap":-1}')],
    ['deeply nested JSON', 400, 'bad-request', '/v1/clusters', post('['.repeat(500_000))],
    ['path traversal', 400, 'bad-request', '/v1/clusters/..%2f..%2fetc'],
    ['invalid percent-encoding', 400, 'bad-request', '/v1/clusters/%zz'],
    ['an unknown path', 404, 'not-found', '/v1/nowhere'],
    ['an unknown cluster', 404, 'not-found', '/v1/clusters/none'],
    ['the wrong method', 405, 'method-not-allowed', '/v1/clusters', { method: 'PATCH' }],
    ['an oversized body', 413, 'too-large', '/v1/clusters', post('x'.repeat(3_000_000))],
    ['an unknown token', 401, 'unauthorized', '/v1/clusters', { headers: { authorization: 'Bearer no' } }],
  ];

  it.each(requests)('with %s returns %i %s', async (_what, status, code, path, init = {}) => {
    const headers = { authorization, ...(init.headers as Record<string, string>) };
    const response = await fetch(url + path, { ...init, headers });
    const problem = (await response.json()) as { detail: string };
    expect({ status: response.status, problem }).toMatchObject({ status, problem: { status, code } });
    expect(response.headers.get('content-type')).toMatch(/^application\/problem\+json/);
    expect(problem.detail).toMatch(/^.{8,400}$/);
    expect(JSON.stringify(problem)).not.toMatch(/\.ts:|node:/);
    expect((await fetch(`${url}/v1/clusters`, { headers: { authorization } })).status).toBe(200);
  });

  it.each([
    ['garbage', '\x16\x03\x01 what is this\r\n\r\n', 400],
    [
      'a non-numeric content length',
      'POST /v1/clusters HTTP/1.1\r\nhost: x\r\ncontent-length: many\r\n\r\n',
      400,
    ],
    ['oversized headers', `GET / HTTP/1.1\r\nhost: x\r\nx: ${'y'.repeat(100_000)}\r\n\r\n`, 431],
  ])('with malformed HTTP (%s) returns an error status and keeps serving', async (_what, bytes, status) => {
    const socket = connect(Number(new URL(url).port), '127.0.0.1');
    let answer = '';
    socket.setEncoding('utf8').on('data', (text) => {
      answer += text;
    });
    const closed = new Promise((resolve) => socket.once('close', resolve));
    socket.on('error', () => {});
    socket.write(bytes);
    await closed;
    expect(answer).toMatch(new RegExp(`^HTTP/1\\.1 ${status} `));
    expect((await fetch(`${url}/v1/clusters`, { headers: { authorization } })).status).toBe(200);
  });
});
