/** NodeHost storage tests beyond the compliance suite: links, full disks and descriptor limits. */
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { codeOf, pattern } from '../../compliance/probe.ts';
import { Semaphore } from '../../timing/semaphore.ts';
import { PiecePool, type PooledPiece, ReadBuffers } from '../buffers.ts';
import { type ContentContext, FILE_TASKS, NodeContent } from './content.ts';
import { OpenFiles } from './open-files.ts';

let directory: string;
let context: ContentContext;
const pieces = new PiecePool(256 * 2 ** 20);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-content-'));
  context = {
    openFiles: new OpenFiles(4),
    buffers: new ReadBuffers(2 ** 23),
    contents: new Set(),
    semaphore: new Semaphore(FILE_TASKS),
  };
});

afterEach(async () => {
  await Promise.all([...context.contents].map((content) => content.close()));
  rmSync(directory, { recursive: true });
});

const sha1 = (bytes: Uint8Array): Uint8Array => createHash('sha1').update(bytes).digest();

function pieceOf(bytes: Uint8Array): PooledPiece {
  const piece = pieces.allocate(bytes.length);
  piece.bytes.set(bytes);
  return piece;
}

async function store(content: NodeContent, bytes: Uint8Array, offset: number): Promise<string> {
  const piece = pieceOf(bytes);
  try {
    return await content.storePiece(piece, offset, 'sha1', sha1(bytes));
  } finally {
    piece.release();
  }
}

describe('links', () => {
  test('creates nothing in a linked directory outside the root', async () => {
    const root = join(directory, 'root');
    const outside = join(directory, 'outside');
    mkdirSync(root);
    mkdirSync(outside);
    symlinkSync(outside, join(root, 'link'));
    for (const path of ['link/file', 'link/deep/file']) {
      const content = new NodeContent(context, { root, files: [{ path, length: 5 }] });
      expect(await codeOf(store(content, pattern(5), 0))).toBe('unsafe-path');
      expect(await codeOf(content.createFiles())).toBe('unsafe-path');
    }
    expect(readdirSync(outside)).toEqual([]);
  });

  test('follows a link out of the root only for read-only content', async () => {
    writeFileSync(join(directory, 'secret'), 'hidden');
    mkdirSync(join(directory, 'root'));
    symlinkSync(join(directory, 'secret'), join(directory, 'root/file'));
    const layout = { root: join(directory, 'root'), files: [{ path: 'file', length: 6 }] };
    expect(await codeOf(store(new NodeContent(context, layout), pattern(6), 0))).toBe('unsafe-path');
    expect(await codeOf(new NodeContent(context, layout).hashRange(0, 6, 'sha1'))).toBe('unsafe-path');
    // A seed opens its content read-only, and its user may link to files in any location.
    const shared = new NodeContent(context, { ...layout, readOnly: true });
    expect(await codeOf(shared.hashRange(0, 6, 'sha1'))).toBe('no error');
    expect(readFileSync(join(directory, 'secret'), 'utf8')).toBe('hidden');
  });

  test('never writes through a link at the path of a file', async () => {
    const root = join(directory, 'root');
    mkdirSync(root);
    writeFileSync(join(root, 'real'), '');
    symlinkSync('real', join(root, 'file'));
    const content = new NodeContent(context, { root, files: [{ path: 'file', length: 6 }] });
    await expect(content.createFiles()).rejects.toMatchObject({ code: 'unsafe-path' });
    expect(readFileSync(join(root, 'real'))).toHaveLength(0);
    expect(readlinkSync(join(root, 'file'))).toBe('real');
  });

  test('rejects a named pipe without blocking', async () => {
    execFileSync('mkfifo', [join(directory, 'pipe')]);
    const content = new NodeContent(context, { root: directory, files: [{ path: 'pipe', length: 6 }] });
    expect(await codeOf(content.hashRange(0, 6, 'sha1'))).toBe('unsafe-path');
  });

  test('accepts a root that is a link', async () => {
    mkdirSync(join(directory, 'real'));
    symlinkSync(join(directory, 'real'), join(directory, 'alias'));
    const content = new NodeContent(context, {
      root: join(directory, 'alias'),
      files: [{ path: 'sub/file', length: 5 }],
    });
    expect(await store(content, pattern(5), 0)).toBe('stored');
    expect(new Uint8Array(readFileSync(join(directory, 'real/sub/file')))).toEqual(pattern(5));
  });
});

test('stores and reads a file 1,500 folders deep without excessive CPU time', {
  tags: ['slow', 'needs-linux'],
}, async () => {
  const root = join(directory, 'root');
  mkdirSync(root);
  const path = `${'d/'.repeat(1_500)}file`;
  const content = new NodeContent(context, { root, files: [{ path, length: 5 }] });
  const before = process.cpuUsage();
  expect(await store(content, pattern(5), 0)).toBe('stored');
  expect(await content.hashRange(0, 5, 'sha1')).toEqual(new Uint8Array(sha1(pattern(5))));
  // This normally takes 0.2 s of CPU time. The limit detects code that resolves the whole path again at each
  // folder, which takes more than a minute.
  const { user, system } = process.cpuUsage(before);
  expect((user + system) / 1_000).toBeLessThan(15_000);
  await content.close();
  execFileSync('rm', ['-r', root]);
});

describe('file attributes (BEP 47)', () => {
  const root = () => join(directory, 'root');
  const layout = (more: object) => ({
    root: root(),
    files: [
      { path: 'set/run.sh', length: 5, isExecutable: true },
      { path: 'set/plain', length: 5 },
    ],
    ...more,
  });

  test('creates links and sets executable bits', async () => {
    mkdirSync(root());
    const links = [
      { path: 'set/deep/link', target: 'set/plain' },
      { path: 'set/folder', target: 'set/deep' },
    ];
    const content = new NodeContent(context, layout({ links }));
    expect(await store(content, pattern(10), 0)).toBe('stored');
    await content.createFiles();
    await content.createFiles();
    expect(readlinkSync(join(root(), 'set/deep/link'))).toBe('../plain');
    expect(new Uint8Array(readFileSync(join(root(), 'set/folder/link')))).toEqual(pattern(10).slice(5));
    expect(statSync(join(root(), 'set/run.sh')).mode & 0o100).toBe(0o100);
    expect(statSync(join(root(), 'set/plain')).mode & 0o111).toBe(0);
  });

  test('a link never replaces a file or points outside the root', async () => {
    mkdirSync(join(root(), 'set'), { recursive: true });
    writeFileSync(join(root(), 'set/mine'), 'mine');
    const mine = new NodeContent(context, layout({ links: [{ path: 'set/mine', target: 'set/plain' }] }));
    expect(await codeOf(mine.createFiles())).toBe('exists');
    expect(readFileSync(join(root(), 'set/mine'), 'utf8')).toBe('mine');
    for (const target of ['../out', '/etc/passwd', 'set/../../out'])
      expect(() => new NodeContent(context, layout({ links: [{ path: 'set/link', target }] }))).toThrow(
        'could leave its directory',
      );
  });
});

test('non-zero padding is corrupt, whether or not the files are already open', async () => {
  const files = [
    { path: 'a', length: 100 },
    { path: 'pad', length: 28, isPadding: true as const },
  ];
  const content = new NodeContent(context, { root: directory, files });
  const bytes = pattern(128);
  expect(await store(content, bytes, 0)).toBe('corrupt');
  expect(await store(content, new Uint8Array(bytes).fill(0, 100), 0)).toBe('stored');
  expect(await store(content, bytes, 0)).toBe('corrupt');
  await content.close();
});

test('a piece that spans thousands of files uses few descriptors', {
  tags: ['needs-linux', 'slow'],
}, async () => {
  const files = Array.from({ length: 3_000 }, (_, index) => ({ path: `f${index}`, length: 10 }));
  const content = new NodeContent(context, { root: directory, files });
  const bytes = pattern(30_000);
  let maxOpen = 0;
  const watch = setInterval(() => {
    maxOpen = Math.max(maxOpen, readdirSync('/proc/self/fd').length);
  });
  expect(await store(content, bytes, 0)).toBe('stored');
  expect(await content.hashRange(0, 30_000, 'sha1')).toEqual(new Uint8Array(sha1(bytes)));
  clearInterval(watch);
  expect(maxOpen).toBeLessThan(300);
  await content.close();
});

test('stays within the descriptor limit when there are more files', async () => {
  const files = Array.from({ length: 40 }, (_, index) => ({
    path: `d${index % 3}/f${index}`,
    length: 1_000,
  }));
  const content = new NodeContent(context, { root: directory, files });
  const bytes = pattern(40_000);
  await Promise.all(
    Array.from({ length: 8 }, (_, index) =>
      store(content, bytes.slice(index * 5_000, (index + 1) * 5_000), index * 5_000),
    ),
  );
  expect(context.openFiles.size).toBeLessThanOrEqual(4);
  expect(await content.hashRange(0, 40_000, 'sha256')).toEqual(
    new Uint8Array(createHash('sha256').update(bytes).digest()),
  );
  await content.sync();
  expect(context.openFiles.size).toBeLessThanOrEqual(4);
  await content.close();
  expect(context.openFiles.size).toBe(0);
  expect(await codeOf(content.hashRange(0, 1, 'sha1'))).toBe('closed');
});

test('a write to a deleted file fails with "not-found", and a retry recreates the file', async () => {
  const content = new NodeContent(context, { root: directory, files: [{ path: 'file', length: 10 }] });
  expect(await store(content, pattern(5), 0)).toBe('stored');
  rmSync(join(directory, 'file'));
  expect(await codeOf(store(content, pattern(5), 5))).toBe('not-found');
  expect(await store(content, pattern(5), 5)).toBe('stored');
  expect(readFileSync(join(directory, 'file'))).toHaveLength(10);
});

test.each(['memory', 'disk'] as const)('hashes small and huge unaligned ranges from %s', async (source) => {
  const bytes = randomBytes(20 * 2 ** 20);
  writeFileSync(join(directory, 'a'), bytes.subarray(0, 5_000));
  writeFileSync(join(directory, 'b'), bytes.subarray(5_000));
  const files = [
    { path: 'a', length: 5_000 },
    { path: 'b', length: bytes.length - 5_000 },
    { path: 'missing', length: 10 },
  ];
  const content = new NodeContent(context, { root: directory, files, readOnly: true });
  for (const length of [0, 7_001, 3 * 2 ** 20, bytes.length - 77]) {
    const expected = new Uint8Array(sha1(bytes.subarray(77, 77 + length)));
    expect(await content.hashRange(77, length, 'sha1', source)).toEqual(expected);
  }
  await expect(content.hashRange(bytes.length - 5, 15, 'sha1', source)).rejects.toThrow('missing');
});

test('hashes large content in threads, and names a file that is too short', async () => {
  const bytes = randomBytes(3 * 2 ** 20);
  writeFileSync(join(directory, 'large'), bytes);
  const files = [{ path: 'large', length: 2 ** 30 }];
  const content = new NodeContent(context, { root: directory, files, readOnly: true });
  const offsets = Array.from({ length: 20 }, (_, index) => index * 100_001);
  expect(await Promise.all(offsets.map((offset) => content.hashRange(offset, 2 ** 20, 'sha1')))).toEqual(
    offsets.map((offset) => new Uint8Array(sha1(bytes.subarray(offset, offset + 2 ** 20)))),
  );
  await expect(content.hashRange(bytes.length - 1, 2, 'sha1')).rejects.toThrow(/large.*shorter/);
});

test('timers run while a large piece is hashed', async () => {
  const content = new NodeContent(context, { root: directory, files: [{ path: 'file', length: 2 ** 26 }] });
  const piece = pieceOf(new Uint8Array(2 ** 26));
  let hasTimerRun = false;
  setTimeout(() => (hasTimerRun = true));
  expect(await content.storePiece(piece, 0, 'sha1', new Uint8Array(20))).toBe('corrupt');
  expect(hasTimerRun).toBe(true);
  piece.release();
});

test('the memory of a released piece is not reused until its job finishes', async () => {
  const content = new NodeContent(context, { root: directory, files: [{ path: 'file', length: 100_000 }] });
  const bytes = pattern(100_000);
  const piece = pieceOf(bytes);
  const { byteOffset } = piece.bytes;
  const stored = content.storePiece(piece, 0, 'sha1', sha1(bytes));
  piece.release();
  const other = pieces.allocate(100_000);
  expect(other.bytes.byteOffset).not.toBe(byteOffset);
  other.bytes.fill(0);
  expect(await stored).toBe('stored');
  const again = pieces.allocate(100_000);
  expect(again.bytes.byteOffset).toBe(byteOffset);
  for (const used of [other, again]) used.release();
});

/** Simulates a full disk with a file size limit (EFBIG), because mounting a small disk needs privileges. */
test('a full disk fails with "disk-full", and pieces that fit are still stored', async () => {
  const script = `
    import { createNodeHost } from ${JSON.stringify(new URL('../index.ts', import.meta.url).href)};
    const host = createNodeHost();
    process.on('SIGXFSZ', () => {});
    const content = await host.payload.openContent({ root: process.argv[1], files: [{ path: 'file', length: 400000 }] });
    const outcome = async (offset) => {
      const piece = host.payload.allocatePiece(100000);
      piece.bytes.fill(7);
      const sha1 = host.compute.hash('sha1', piece.bytes);
      try { return await content.storePiece(piece, offset, 'sha1', sha1); } catch (error) { return error.code; } finally { piece.release(); }
    };
    console.log(JSON.stringify([await outcome(0), await outcome(250000), await outcome(0)]));
    await host.close();
  `;
  const run = execFileSync(
    'sh',
    [
      '-c',
      'ulimit -f 300 && exec "$@"',
      'sh',
      process.execPath,
      '--input-type=module',
      '-e',
      script,
      directory,
    ],
    { encoding: 'utf8' },
  );
  expect(JSON.parse(run)).toEqual(['stored', 'disk-full', 'stored']);
});

test('a read of many tiny files takes little memory while it waits', async () => {
  const files = Array.from({ length: 20_000 }, (_, index) => ({ path: `f${index}`, length: 1 }));
  const content = new NodeContent(context, { root: directory, files });
  const view = new Uint8Array(files.length);
  const before = process.memoryUsage().heapUsed;
  const reads = Array.from(
    { length: 100 },
    () => new Promise((done) => content.readInto([view], 0, view.length, done)),
  );
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(50e6);
  await Promise.all(reads);
});

test('hashes more files than the process may open', () => {
  const files = Array.from({ length: 300 }, (_, index) => ({ path: `f${index}`, length: 1 }));
  for (const { path } of files) writeFileSync(join(directory, path), 'x');
  const script = `
    import { createNodeHost } from ${JSON.stringify(new URL('../index.ts', import.meta.url).href)};
    const content = await createNodeHost().payload.openContent(${JSON.stringify({ root: directory, files })});
    process.stdout.write(await content.hashRange(0, 300, 'sha1'));
  `;
  const node = [process.execPath, '--input-type=module', '-e', script];
  expect(execFileSync('sh', ['-c', 'ulimit -n 128 && exec "$@"', 'sh', ...node])).toEqual(
    sha1(Buffer.alloc(300, 'x')),
  );
});

describe('createFiles', () => {
  const files = [
    { path: 'run', length: 0, isExecutable: true },
    { path: 'data', length: 100 },
  ];

  test('sets the executable bit even if it is interrupted before resizing', async () => {
    const content = new NodeContent(context, { root: directory, files });
    const killed = new Error('killed');
    await expect(content.createFiles({ onCreated: () => Promise.reject(killed) })).rejects.toBe(killed);
    expect(statSync(join(directory, 'run')).mode & 0o700).toBe(0o700);
  });

  test('recreates a file that is removed during the call', async () => {
    const content = new NodeContent(context, { root: directory, files });
    await content.createFiles({ onCreated: async () => rmSync(join(directory, 'data')) });
    expect(statSync(join(directory, 'data')).size).toBe(100);
  });
});
