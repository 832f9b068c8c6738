import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { type FileEntry, type FileStat, type Host, HostError } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { describe, expect, test } from 'vitest';
import { type BencodeValue, decodeBencode, dictOf } from '../wire/bencode.ts';
import {
  choosePieceLength,
  createMetainfo,
  encodeMetainfo,
  type MetainfoError,
  parseMetainfo,
} from './index.ts';

const sha1 = (bytes: Uint8Array) => new Uint8Array(createHash('sha1').update(bytes).digest());

/** An in-memory file system with the parts of the Host interface that createMetainfo uses. */
class MemoryDisk {
  readonly files = new Map<string, Uint8Array>();
  readonly links = new Map<string, string>();
  readonly sockets = new Set<string>();
  readonly executables = new Set<string>();
  readonly unreadable = new Set<string>();
  openContents = 0;
  inFlight = 0;
  maxInFlight = 0;
  beforeHash: (offset: number) => void = () => {};

  stat(path: string): FileStat | undefined {
    const common = { modifiedMs: 0, identity: '' };
    if (this.links.has(path)) path = posix.join(path, '..', this.links.get(path)!);
    const bytes = this.files.get(path);
    if (bytes !== undefined) {
      return { ...common, kind: 'file', sizeBytes: bytes.length, isExecutable: this.executables.has(path) };
    }
    const isFolder = this.#paths().some((file) => file.startsWith(`${path}/`));
    return isFolder ? { ...common, kind: 'directory', sizeBytes: 0, isExecutable: false } : undefined;
  }

  list(path: string): FileEntry[] {
    this.#requireReadable(path);
    const names = new Set<string>();
    for (const file of this.#paths()) {
      if (file.startsWith(`${path}/`)) names.add(file.slice(path.length + 1).split('/')[0]!);
    }
    return [...names].sort().map((name) => ({ name, kind: this.#kindOf(`${path}/${name}`) }));
  }

  #paths(): string[] {
    return [...this.files.keys(), ...this.links.keys(), ...this.sockets];
  }

  #kindOf(path: string): FileEntry['kind'] {
    return this.links.has(path) ? 'link' : (this.stat(path)?.kind ?? 'other');
  }

  #requireReadable(path: string): void {
    if (this.unreadable.has(path)) throw new HostError('permission', 'no');
  }

  host(): Host {
    return {
      compute: { hash: (_: string, bytes: Uint8Array) => sha1(bytes), parallelism: 3 },
      files: {
        stat: async (path: string) => this.stat(path),
        list: async (path: string) => this.list(path),
        readLink: async (path: string) => this.links.get(path),
        read: async (path: string) => {
          this.#requireReadable(path);
          throw new HostError('too-large', 'longer');
        },
      },
      payload: {
        openContent: async (layout: { root: string; files: { path: string; length: number }[] }) => {
          this.openContents++;
          return {
            close: async () => {
              this.openContents--;
            },
            hashRange: async (offset: number, length: number) => {
              this.maxInFlight = Math.max(this.maxInFlight, ++this.inFlight);
              this.beforeHash(offset);
              await Promise.resolve();
              this.inFlight--;
              const parts = layout.files.map(({ path, length: wanted }) => {
                const bytes = this.files.get(`${layout.root}/${path}`);
                if (bytes === undefined) throw new HostError('not-found', 'gone');
                if (bytes.length < wanted) throw new HostError('io', 'short');
                return bytes;
              });
              return sha1(Buffer.concat(parts).subarray(offset, offset + length));
            },
          };
        },
      },
    } as unknown as Host;
  }
}

function diskWith(files: Record<string, number>): MemoryDisk {
  const disk = new MemoryDisk();
  for (const [path, length] of Object.entries(files)) {
    disk.files.set(
      path,
      new Uint8Array(length).map((_, index) => (index * 7 + path.length) & 0xff),
    );
  }
  return disk;
}

const codeOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'created',
    (error: MetainfoError) => error.code,
  );

test('creates a torrent from a single file', async () => {
  const disk = diskWith({ '/data/a.bin': 40_000 });
  const progress: [number, number][] = [];
  const metainfo = await createMetainfo(disk.host(), '/data/a.bin', {
    onProgress: (done, total) => progress.push([done, total]),
    trackers: [['http://t/announce'], []],
    comment: 'c',
  });
  const bytes = disk.files.get('/data/a.bin')!;
  expect(metainfo.info).toMatchObject({ name: 'a.bin', length: 40_000, pieceLength: 16_384, pieceCount: 3 });
  expect(metainfo.info.files).toEqual([{ path: 'a.bin', length: 40_000 }]);
  expect(metainfo.info.pieceHashes.slice(40)).toEqual(sha1(bytes.slice(32_768)));
  expect(metainfo.trackers).toEqual([['http://t/announce']]);
  expect(progress.at(-1)).toEqual([40_000, 40_000]);
  expect(progress).toHaveLength(3);
  expect(disk.maxInFlight).toBe(3);
  expect(disk.openContents).toBe(0);
  expect(parseMetainfo(disk.host().compute, encodeMetainfo(metainfo))).toEqual(metainfo);
});

test('creates a reproducible torrent from a folder, with sorted files', async () => {
  const sizes = {
    '/d/set/b': 20_000,
    '/d/set/a/z': 5,
    '/d/set/a/y': 30_000,
    '/d/set/empty': 0,
    '/d/set/B': 1,
  };
  const disk = diskWith({ ...sizes, '/d/set/b': 20_000 });
  disk.files.delete('/d/set/B');
  const metainfo = await createMetainfo(disk.host(), '/d/set/.//', { private: true });
  expect(metainfo.info.files).toEqual([
    { path: 'set/a/y', length: 30_000 },
    { path: 'set/a/z', length: 5 },
    { path: 'set/b', length: 20_000 },
    { path: 'set/empty', length: 0 },
  ]);
  expect(metainfo.info.private).toBe(true);
  expect(metainfo.createdAtMs).toBeUndefined();
  expect(metainfo.warnings).toEqual([]);
  // Without links and executable files, other programs compute the same infohash.
  expect(toHex(metainfo.info.infoHash)).toBe('ad3d008dc018d84d2204f6849c669e3f5e5ac4eb');
  expect(encodeMetainfo(await createMetainfo(disk.host(), '/d/set', { private: true }))).toEqual(
    encodeMetainfo(metainfo),
  );
});

test('records links and executable bits', async () => {
  const disk = diskWith({ '/d/set/run': 5, '/d/set/sub/f': 5 });
  disk.executables.add('/d/set/run');
  const links = {
    'set/here': ['.', 'set'],
    'set/sub/up': ['../run', 'set/run'],
    'set/to': ['sub', 'set/sub'],
  };
  for (const [path, [text]] of Object.entries(links)) disk.links.set(`/d/${path}`, text!);
  const { info, warnings } = await createMetainfo(disk.host(), '/d/set');
  expect(info.files).toEqual([
    { path: 'set/run', length: 5, isExecutable: true },
    { path: 'set/sub/f', length: 5 },
  ]);
  expect(info.links).toEqual(Object.entries(links).map(([path, [, target]]) => ({ path, target })));
  expect(warnings).toEqual([]);
  const single = await createMetainfo(disk.host(), '/d/set/run');
  expect(single.info.files).toEqual([{ path: 'run', length: 5, isExecutable: true }]);
});

test('lists every skipped file in a warning', async () => {
  const disk = diskWith({ '/d/set/a': 5, '/d/set/secret': 5, '/d/set/locked/x': 5, '/d/other': 5 });
  for (const path of ['secret', 'locked']) disk.unreadable.add(`/d/set/${path}`);
  for (const path of ['s1', 's2']) disk.sockets.add(`/d/set/${path}`);
  const links = { out: '../other', absolute: '/d/set/a', dangling: 'none', loop: 'loop' };
  for (const [path, text] of Object.entries(links)) disk.links.set(`/d/set/${path}`, text);
  const { info, warnings } = await createMetainfo(disk.host(), '/d/set');
  expect(info).toMatchObject({ files: [{ path: 'set/a', length: 5 }], links: [] });
  expect(warnings).toEqual([
    expect.stringMatching(
      /^Symbolic links .* were left out: set\/absolute, set\/dangling, set\/loop, set\/out\.$/,
    ),
    expect.stringMatching(/^Files .* without read permission were left out: set\/locked, set\/secret\.$/),
    expect.stringMatching(/^Sockets.* were left out: set\/s1, set\/s2\.$/),
  ]);
});

test('skips BitComet padding files and the file in `leaveOut`', async () => {
  const padding = '_____padding_file_0_if you see this file_____';
  const disk = diskWith({ '/d/set/a': 5, [`/d/set/${padding}`]: 5, '/d/set/set.torrent': 5 });
  const { info, warnings } = await createMetainfo(disk.host(), '/d/set', { leaveOut: '/d/set/set.torrent' });
  expect(info.files).toEqual([{ path: 'set/a', length: 5 }]);
  expect(warnings).toEqual([expect.stringContaining(`were left out: set/${padding}.`)]);
});

test('keeps names that are not portable and lists them in one warning', async () => {
  const names = ['README', 'aux/x', 'aux/y', 'caf\udce9', 'dot.', 'readme', 'two\nlines'];
  const disk = diskWith(Object.fromEntries(names.map((name) => [`/d/set/${name}`, 5])));
  const metainfo = await createMetainfo(disk.host(), '/d/set');
  expect(metainfo.info.files.map(({ path }) => path)).toEqual(names.map((name) => `set/${name}`));
  expect(metainfo.warnings).toEqual([
    expect.stringMatching(/: set\/aux, set\/caf\udce9, set\/dot\., set\/readme, set\/two\nlines\.$/),
  ]);
  const files = dictOf(decodeBencode(metainfo.info.infoBytes).value)?.get('files') as BencodeValue[];
  expect(dictOf(files[3])?.get('path')).toEqual([Uint8Array.of(0x63, 0x61, 0x66, 0xe9)]);
});

test('accepts a relative path', async () => {
  const disk = diskWith({ './a': 5 });
  disk.files.set('a', disk.files.get('./a')!);
  expect((await createMetainfo(disk.host(), 'a')).info.name).toBe('a');
});

describe('invalid input', () => {
  const disk = diskWith({
    '/d/empty': 0,
    '/d/zero/x': 0,
    '/d/f': 5,
  });
  disk.links.set('/d/links/l', 'l');
  test.each([
    ['/d/missing', {}, 'not-found'],
    ['/d/empty', {}, 'empty'],
    ['/d/zero', {}, 'empty'],
    ['/d/links', {}, 'empty'],
    ['/', {}, 'unsafe-name'],
    ['/d/..', {}, 'unsafe-name'],
    ['/d/f', { name: '../f' }, 'unsafe-name'],
    ['/d/f', { pieceLength: 20_000 }, 'invalid'],
    ['/d/f', { pieceLength: 0 }, 'invalid'],
    ['/d/f', { pieceLength: 2 ** 30 }, 'invalid'],
  ])('%s %j: %s', async (path, options, code) => {
    expect(await codeOf(createMetainfo(disk.host(), path, options))).toBe(code);
  });

  test('names the links that were left out, if nothing else is there', async () => {
    await expect(createMetainfo(disk.host(), '/d/links', {})).rejects.toThrow(/Symbolic links .* links\/l/);
  });
});

describe('during hashing', () => {
  test.each<[string, (disk: MemoryDisk) => void]>([
    ['disappears', (disk) => disk.files.delete('/d/a')],
    ['shrinks', (disk) => disk.files.set('/d/a', new Uint8Array(10))],
    ['grows', (disk) => disk.files.set('/d/a', new Uint8Array(200_000))],
  ])('rejects if the file %s', async (_, change) => {
    const disk = diskWith({ '/d/a': 100_000 });
    disk.beforeHash = (offset) => offset === 65_536 && change(disk);
    expect(await codeOf(createMetainfo(disk.host(), '/d/a'))).toBe('changed');
    expect(disk.openContents).toBe(0);
  });

  test('passes on a disk error', async () => {
    const disk = diskWith({ '/d/a': 100_000 });
    disk.beforeHash = () => {
      throw new HostError('io', 'bad sector');
    };
    await expect(createMetainfo(disk.host(), '/d/a')).rejects.toMatchObject({
      name: 'HostError',
      code: 'io',
    });
  });

  test("rejects with the signal's reason when aborted", async () => {
    const disk = diskWith({ '/d/a': 1_000_000 });
    const controller = new AbortController();
    const reason = new Error('enough');
    disk.beforeHash = (offset) => offset === 163_840 && controller.abort(reason);
    await expect(createMetainfo(disk.host(), '/d/a', { signal: controller.signal })).rejects.toBe(reason);
    expect(disk.openContents).toBe(0);
    expect(disk.inFlight).toBe(0);
  });
});

test.each([
  [1, 16_384],
  [16_384 * 2000, 16_384],
  [16_384 * 2000 + 1, 32_768],
  [1024 ** 3, 1024 ** 2],
  [100 * 1024 ** 2, 65_536],
  [1024 ** 4, 16 * 1024 ** 2],
])('splits %i bytes into pieces of %i bytes', (length, pieceLength) => {
  expect(choosePieceLength(length)).toBe(pieceLength);
});
