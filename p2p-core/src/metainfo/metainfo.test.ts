import { createHash } from 'node:crypto';
import { toHex } from '@skep/host/bytes';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeBencode, type EncodableValue, encodeBencode } from '../wire/bencode.ts';
import { encodeMetainfo, MetainfoError, parseInfo, parseMetainfo, pieceLengthAt } from './index.ts';

const compute = {
  hash: (algorithm: string, bytes: Uint8Array) =>
    new Uint8Array(createHash(algorithm).update(bytes).digest()),
};
const latin1 = (text: string) => Uint8Array.from(text, (character) => character.charCodeAt(0));

type Fields = Record<string, EncodableValue | undefined>;
const hashes = (count: number) => new Uint8Array(count * 20).fill(1);
const single: Fields = { name: 'a.bin', length: 40_000, 'piece length': 16_384, pieces: hashes(3) };
const several: Fields = {
  name: 'dir',
  'piece length': 16_384,
  pieces: hashes(1),
  files: [
    { length: 10, path: ['sub', 'x'] },
    { length: 0, path: ['empty'] },
    { length: 20, path: ['y'] },
  ],
};
const torrent = (info: Fields, outer: Fields = {}) => encodeBencode({ ...outer, info });

function codeOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    expect(error).toBeInstanceOf(MetainfoError);
    const { code, message } = error as MetainfoError;
    expect(message).toMatch(/^[A-Z].*\.$/);
    return code;
  }
  return 'accepted';
}

describe('info dictionary', () => {
  test('parses a single-file torrent', () => {
    const info = parseInfo(compute, encodeBencode(single));
    expect(info).toMatchObject({
      name: 'a.bin',
      length: 40_000,
      pieceLength: 16_384,
      pieceCount: 3,
      files: [{ path: 'a.bin', length: 40_000 }],
      private: false,
    });
    expect([0, 1, 2].map((index) => pieceLengthAt(info, index))).toEqual([16_384, 16_384, 7232]);
    for (const index of [-1, 3, 0.5]) expect(() => pieceLengthAt(info, index)).toThrow(RangeError);
  });

  test('parses a private multi-file torrent', () => {
    const info = parseInfo(compute, encodeBencode({ ...several, private: 1 }));
    expect(info.files).toEqual([
      { path: 'dir/sub/x', length: 10 },
      { path: 'dir/empty', length: 0 },
      { path: 'dir/y', length: 20 },
    ]);
    expect(info).toMatchObject({ name: 'dir', length: 30, pieceCount: 1, private: true });
  });

  test('prefers the .utf-8 fields and otherwise keeps the bytes of names', () => {
    const info = parseInfo(
      compute,
      encodeBencode({
        ...several,
        name: latin1('d\xfcr'),
        files: [
          { length: 1, path: [latin1('\xfc')], 'path.utf-8': ['ü'] },
          { length: 1, path: [latin1('a\xff')] },
        ],
        'name.utf-8': 'dür',
      }),
    );
    expect(info.files.map((file) => file.path)).toEqual(['dür/ü', 'dür/a\udcff']);
    const nameless = encodeBencode({ ...single, name: undefined, 'name.utf-8': 'ü.bin' });
    expect(parseInfo(compute, nameless).name).toBe('ü.bin');
  });

  test('accepts a missing name, like Transmission and aria2, and uses _', () => {
    for (const fields of [single, several]) {
      const info = parseInfo(compute, encodeBencode({ ...fields, name: undefined }));
      expect(info.name).toBe('_');
    }
  });

  test.each<[string, Fields, string]>([
    ['no pieces', { pieces: undefined }, 'invalid'],
    ['pieces not bytes', { pieces: [] }, 'invalid'],
    ['pieces of invalid length', { pieces: new Uint8Array(59) }, 'invalid'],
    ['too few hashes', { pieces: hashes(2) }, 'invalid'],
    ['too many hashes', { pieces: hashes(4) }, 'invalid'],
    ['piece length 0', { 'piece length': 0 }, 'invalid'],
    ['piece length negative', { 'piece length': -1 }, 'invalid'],
    ['piece length text', { 'piece length': '16384' }, 'invalid'],
    ['piece length huge', { 'piece length': 2 ** 40, pieces: hashes(1) }, 'invalid'],
    ['name is a number', { name: 5 }, 'accepted'],
    ['no length', { length: undefined }, 'invalid'],
    ['negative length', { length: -5 }, 'invalid'],
    ['zero length', { length: 0, pieces: '' }, 'invalid'],
    ['both length and files', { length: 5, pieces: hashes(1), files: several.files }, 'accepted'],
    ['no files', { length: undefined, files: [] }, 'invalid'],
    ['files is a dictionary', { length: undefined, files: {} }, 'invalid'],
    ['a file is a number', { length: undefined, files: [1] }, 'invalid'],
    ['file without path', { length: undefined, files: [{ length: 40_000 }] }, 'invalid'],
    ['file with empty path', { length: undefined, files: [{ length: 40_000, path: [] }] }, 'invalid'],
    ['path of numbers', { length: undefined, files: [{ length: 40_000, path: [1] }] }, 'invalid'],
    ['file without length', { length: undefined, files: [{ path: ['a'] }] }, 'invalid'],
    ['deep path', { length: undefined, files: [{ length: 40_000, path: Array(2100).fill('a') }] }, 'invalid'],
    [
      'long path',
      { length: undefined, files: [{ length: 40_000, path: ['a'.repeat(5000), 'a'] }] },
      'invalid',
    ],
    [
      'lengths that overflow',
      {
        length: undefined,
        files: [
          { length: Number.MAX_SAFE_INTEGER, path: ['a'] },
          { length: Number.MAX_SAFE_INTEGER, path: ['b'] },
        ],
      },
      'invalid',
    ],
  ])('$0: $2', (_, fields, code) => {
    expect(codeOf(() => parseInfo(compute, encodeBencode({ ...single, ...fields })))).toBe(code);
  });

  test('rejects too many path components', () => {
    const files = `d6:lengthi1e4:pathl${'1:a'.repeat(100)}ee`.repeat(6001);
    const info = `d5:filesl${files}e4:name1:n12:piece lengthi16384e6:pieces20:${'h'.repeat(20)}e`;
    expect(() => parseInfo(compute, latin1(info))).toThrow(/more than 600000 names/);
  });

  test('rejects input that is not a dictionary or is too large', () => {
    for (const text of ['', 'le', 'i1e', 'd1:a', 'd1:ai1eex', 'x']) {
      expect(codeOf(() => parseInfo(compute, latin1(text)))).toBe('invalid');
    }
    expect(codeOf(() => parseInfo(compute, new Uint8Array(10_000_001)))).toBe('too-large');
  });
});

describe('.torrent file', () => {
  test('hashes the original bytes, including unsorted and unknown keys', () => {
    const hash20 = `20:${'h'.repeat(20)}`;
    const infoText = `d4:name1:a6:pieces${hash20}1:zi7e6:lengthi5e12:piece lengthi16384ee`;
    const bytes = latin1(`d8:announce8:http://t4:info${infoText}7:unknowni1ee`);
    const metainfo = parseMetainfo(compute, bytes);
    expect(toHex(metainfo.info.infoHash)).toBe(createHash('sha1').update(latin1(infoText)).digest('hex'));
    bytes.fill(0);
    const again = parseMetainfo(compute, encodeMetainfo(metainfo));
    expect(again).toEqual(metainfo);
    expect(again.info.infoBytes).toEqual(latin1(infoText));
  });

  test('parses and encodes the fields outside the info dictionary', () => {
    const metainfo = parseMetainfo(
      compute,
      torrent(single, {
        announce: 'http://unused/announce',
        'announce-list': [
          ['http://a/announce', ' http://b/ann ', ''],
          [],
          ['udp://c:1', 'http://a/announce'],
        ],
        nodes: [
          ['127.0.0.1', 6881],
          ['router.example', 1],
          ['bad', 0],
        ],
        comment: 'ä',
        'created by': 'skep',
        'creation date': 1_700_000_000,
      }),
    );
    expect(metainfo).toMatchObject({
      trackers: [['http://a/announce', 'http://b/ann'], ['udp://c:1']],
      nodes: [
        { host: '127.0.0.1', port: 6881 },
        { host: 'router.example', port: 1 },
      ],
      comment: 'ä',
      createdBy: 'skep',
      createdAtMs: 1_700_000_000_000,
    });
    expect(parseMetainfo(compute, encodeMetainfo(metainfo))).toEqual(metainfo);
    const keys = [...(decodeBencode(encodeMetainfo(metainfo)).value as Map<string, unknown>).keys()];
    expect(keys).toEqual(keys.toSorted());
    const onlyAnnounce = parseMetainfo(
      compute,
      torrent(single, { announce: 'http://a', 'announce-list': [[]] }),
    );
    expect(onlyAnnounce.trackers).toEqual([['http://a']]);
  });

  test.each<[string, Uint8Array, string]>([
    ['an empty file', new Uint8Array(), 'empty'],
    ['a web page', latin1('<html>'), 'not-a-torrent'],
    ['a number', latin1('i1e'), 'not-a-torrent'],
    ['no info', latin1('de'), 'not-a-torrent'],
    ['an info field that is a string', latin1('d4:info1:ae'), 'not-a-torrent'],
    ['a truncated file', torrent(single).slice(0, -30), 'truncated'],
    ['an oversized file', new Uint8Array(10_000_001).fill(0x64), 'too-large'],
  ])('rejects %s', (_, bytes, code) => {
    expect(codeOf(() => parseMetainfo(compute, bytes))).toBe(code);
  });

  const url = 'http://a/announce';
  test.each<[string, Fields]>([
    ['announce', { announce: 1 }],
    ['announce', { announce: latin1('http://\xff') }],
    ['announce-list', { 'announce-list': 5 }],
    ['announce-list', { 'announce-list': [[1, url], {}] }],
    ['nodes', { nodes: ['127.0.0.1:6881'] }],
    ['nodes', { nodes: [['a']] }],
    ['nodes', { nodes: 1 }],
    ['comment', { comment: [] }],
    ['created by', { 'created by': 5 }],
    ['creation date', { 'creation date': 'today' }],
    ['creation date', { 'creation date': 2 ** 52 }],
  ])("ignores an invalid '%s' with a warning: %j", (field, outer) => {
    const { info, warnings } = parseMetainfo(compute, torrent(single, { announce: url, ...outer }));
    expect(info.name).toBe('a.bin');
    expect(warnings).toEqual([expect.stringContaining(`'${field}'`)]);
  });

  test.each<[string, EncodableValue]>([
    ['text', url],
    ['a flat list', [url]],
  ])('reads trackers from an announce-list that is %s', (_, list) => {
    expect(parseMetainfo(compute, torrent(single, { 'announce-list': list }))).toMatchObject({
      trackers: [[url]],
      warnings: [],
    });
  });

  test('ignores trailing bytes with a warning', () => {
    const { warnings } = parseMetainfo(compute, Buffer.concat([torrent(single), latin1('\r\n')]));
    expect(warnings).toEqual([expect.stringContaining('(bytes: 2)')]);
  });

  test.each<[EncodableValue | undefined, boolean, number]>([
    [undefined, false, 0],
    [0, false, 0],
    [1, true, 0],
    [2, true, 1],
    ['0', true, 1],
    [[], true, 1],
  ])('a private field of %j is read as %s', (flag, isPrivate, warnings) => {
    const metainfo = parseMetainfo(compute, torrent({ ...single, private: flag }));
    expect(metainfo.info.private).toBe(isPrivate);
    expect(metainfo.warnings).toHaveLength(warnings);
  });

  test('accepts non-canonical bencode and keeps its infohash', () => {
    const fields = `6:lengthi005e4:name01:a12:piece lengthi16384e6:pieces20:${'h'.repeat(20)}`;
    const infoText = `d3:agei${'9'.repeat(30)}e${fields}4:name1:b3:agei-0ee`;
    const bytes = latin1(`d13:creation datei1.5e4:info${infoText}4:infodee`);
    const { info } = parseMetainfo(compute, bytes);
    expect(info.files).toEqual([{ path: 'a', length: 5 }]);
    expect(toHex(info.infoHash)).toBe(createHash('sha1').update(latin1(infoText)).digest('hex'));
  });

  test('throws only MetainfoError for corrupt files', () => {
    const valid = torrent(several, {
      announce: 'http://a',
      nodes: [['h', 1]],
      'announce-list': [['http://b']],
    });
    fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.nat(valid.length - 1), fc.integer({ min: 0, max: 255 })), { maxLength: 4 }),
        (changes) => {
          const bytes = valid.slice();
          for (const [at, byte] of changes) bytes[at] = byte;
          codeOf(() => parseMetainfo(compute, bytes));
        },
      ),
      { numRuns: 2000 },
    );
  });
});

test.each([
  ['<!DOCTYPE html>', 'It is a web page. Download the torrent again.'],
  ['\nmagnet:?xt=urn:btih:', 'It contains a magnet link. Use the link instead of the file.'],
  ['\x1f\x8b\x08', 'It is compressed. Unpack it with gunzip.'],
])('reports the real type of a file that starts with %j', (text, advice) => {
  expect(() => parseMetainfo(compute, latin1(text))).toThrow(`This is not a torrent. ${advice}`);
});

test.each([
  ['url-list', 'http://a/', undefined, 0],
  ['httpseeds', ['http://a/'], undefined, 1],
  ['httpseeds', ['http://a/'], 'http://tracker/announce', 0],
])('warns about BEP 17 only if there is no tracker: %s %j, tracker %s', (key, value, announce, count) => {
  const { warnings } = parseMetainfo(compute, torrent(single, { [key]: value, announce }));
  expect(warnings.filter((warning) => warning.includes('BEP 17'))).toHaveLength(count);
});

test('uses announce if announce-list contains no URL', () => {
  const bytes = torrent(single, { announce: 'http://a', 'announce-list': [['garbage']] });
  expect(parseMetainfo(compute, bytes).trackers).toEqual([['http://a']]);
});

test.each<[string, EncodableValue]>([
  ['text', 'udp://b'],
  ['a flat list', ['udp://b', ['garbage']]],
])('also uses announce if announce-list is %s', (_, list) => {
  const bytes = torrent(single, { announce: 'http://a', 'announce-list': list });
  expect(parseMetainfo(compute, bytes).trackers).toEqual([['udp://b'], ['http://a']]);
});

test('warns about trackers beyond the limit', () => {
  const list = Array.from({ length: 201 }, (_, index) => [`udp://t${index}`]);
  expect(parseMetainfo(compute, torrent(single, { 'announce-list': list })).warnings).toEqual([
    expect.stringContaining('200'),
  ]);
});

test('keeps a tracker URL with a long token', () => {
  const announce = `http://a/announce?token=${'a'.repeat(7000)}`;
  expect(parseMetainfo(compute, torrent(single, { announce })).trackers).toEqual([[announce]]);
});

test('keeps a tracker whose path is not UTF-8', () => {
  const bytes = torrent(single, { announce: latin1('http://a/caf\xe9') });
  expect(parseMetainfo(compute, bytes).trackers).toEqual([['http://a/caf%E9']]);
});
