/**
 * One input for each rule that libtorrent 2.0 checks in test_bdecode.cpp, test_torrent_info.cpp and test_magnet.cpp.
 * The inputs are our own. They are latin1 strings with one character per byte.
 */
import { hash } from 'node:crypto';
import { type EncodableValue, encodeBencode } from '@skep/p2p-core/wire';

type Fields = Record<string, EncodableValue | undefined>;

const bencoded = (value: EncodableValue) => Buffer.from(encodeBencode(value)).toString('latin1');
const filled = (length: number, value = 0x68) => Buffer.alloc(length, value);
const nested = (depth: number) => 'l'.repeat(depth) + 'e'.repeat(depth);

const bencode = {
  'all four types': 'd1:ai-7e1:bl2:xydeee',
  'empty string': '0:',
  'key with a zero byte': 'd2:k\0i1ee',
  'unsorted keys': 'd1:zi1e1:yi2ee',
  'duplicate key': 'd1:ki1e1:ki2ee',
  'length with a leading zero': '02:ab',
  'integer with a leading zero': 'i007e',
  'largest 64-bit integer': `i${2n ** 63n - 1n}e`,
  'smallest 64-bit integer': `i${1n - 2n ** 63n}e`,
  'integer of 20 digits': `i${'9'.repeat(20)}e`,
  'trailing bytes': 'lejunk',
  '100 levels': nested(100),
  '101 levels': nested(101),
  'empty input': '',
  'end without a start': 'ee',
  'key without a value': 'd1:ke',
  'integer as a key': 'di1ei2ee',
  'letter as a key': 'dx:e',
  'negative length': '-2:ab',
  'length beyond 64 bits': `${2n ** 64n}:ab`,
  'length beyond the input': '7:ab',
  'key beyond the input': 'd70:abe',
  'length without a colon': 'd70',
  'list without an end': 'li1e',
  'integer without an end': 'i42',
  'integer without digits': 'liee',
  'integer with only a minus': 'li-ee',
  'integer with an inner minus': 'i4-2e',
  'integer with a letter': 'i4x2e',
  'integer of 21 digits': `i${'9'.repeat(21)}e`,
};

const BLOCK = 16_384;
const single = { name: 'top', length: 900, 'piece length': BLOCK, pieces: filled(20) };
const v1 = (info: Fields, outer: Fields = {}) => bencoded({ info: { ...single, ...info }, ...outer });
const file = (path: EncodableValue | undefined, more: Fields = {}) => ({ length: 10, path, ...more });
const folder = (...files: EncodableValue[]) => v1({ length: undefined, files });
const link = (name: string, target: EncodableValue | undefined, more: Fields = {}) =>
  file([name], { length: 0, attr: 'l', 'symlink path': target, ...more });

const torrentsV1 = {
  'single file': v1({}),
  'folder with one file': folder(file(['a', 'b'])),
  'folder with 2,000 files': folder(
    ...Array.from({ length: 2_000 }, (_, at) => file([`${at}`], { length: 1 })),
  ),
  'empty path element': folder(file(['', 'a'])),
  'only empty path elements': folder(file(['']), file(['', ''])),
  'parent in a path': folder(file(['..', '..', 'a'])),
  'parent inside a path element': folder(file(['a/../../b'])),
  'slash as a path element': folder(file(['/', 'a'])),
  'backslash in a path': folder(file(['..\\a', '\\'])),
  'absolute path': folder(file(['/etc', 'a'])),
  'zero byte and colon in a path': folder(file(['a\0b', 'c:'])),
  'trailing dots and spaces': folder(file(['a. ', 'b..'])),
  'invalid UTF-8 in a path': folder(file([filled(3, 0xfe)])),
  'duplicate files': folder(file(['a']), file(['a']), file(['A'])),
  'file named like a folder': folder(file(['a']), file(['a', 'b'])),
  'long name': v1({ name: 'n'.repeat(700) }),
  'name of two dots': v1({ name: '..' }),
  'name with slashes': v1({ name: '/a/../b' }),
  'empty name': v1({ name: '' }),
  'padding file': folder(file(['a']), file(['.pad', '10'], { attr: 'p' }), file(['b'])),
  'padding file without a path': folder(file(['a']), file(undefined, { attr: 'p' })),
  'link to a file': folder(file(['a']), link('b', ['a'])),
  'link without a length': folder(file(['a']), link('b', ['a'], { length: undefined })),
  'link with a length': folder(file(['a']), link('b', ['a'], { length: 5 })),
  'link without a target': folder(file(['a']), link('b', undefined)),
  'link through a link': folder(file(['d', 'a']), link('b', ['c', 'a']), link('c', ['d'])),
  'link out of the folder': folder(file(['a']), link('b', ['..', '..', 'x'])),
  'unsorted info keys': `d4:infod4:name1:n6:lengthi9e6:pieces20:${filled(20)}12:piece lengthi${BLOCK}eee`,
  'web seed as a string': v1({}, { 'url-list': 'http://w.example/a b' }),
  'empty, duplicate and invalid web seeds': v1(
    {},
    { 'url-list': ['', 'http://w/', 'http://w/', 3], httpseeds: [''] },
  ),
  'tracker with spaces': v1({}, { announce: '  udp://t.example:1' }),
  'date and DHT nodes': v1({}, { 'creation date': 86_400, nodes: [['10.0.0.1', 1], ['n'], 4] }),
  'similar torrents and collections': v1({ similar: [filled(20)], collections: ['c'] }, { similar: [3] }),
  'pieces of 256 MiB': v1({ 'piece length': 2 ** 28 }),
  'pieces of 511 MiB': v1({ 'piece length': 511 * 2 ** 20 }),
  'pieces of 2 GiB': v1({ 'piece length': 2 ** 31 }),
  'string instead of a torrent': '3:abc',
  'no info': bencoded({ comment: 'c' }),
  'info as a list': bencoded({ info: [] }),
  'no piece length': v1({ 'piece length': undefined }),
  'piece length as a string': v1({ 'piece length': `${BLOCK}` }),
  'piece length of zero': v1({ 'piece length': 0 }),
  'negative piece length': v1({ 'piece length': -BLOCK }),
  'no name': v1({ name: undefined }),
  'name as a number': v1({ name: 1 }),
  'negative length': v1({ length: -1 }),
  'length of zero': v1({ length: 0, pieces: '' }),
  'negative file length': folder(file(['a']), file(['b'], { length: -1 })),
  'file length as a string': folder(file(['a']), file(['b'], { length: '1' })),
  'only empty files': v1({ length: undefined, files: [file(['a'], { length: 0 })], pieces: '' }),
  'no files': v1({ length: undefined, files: [], pieces: '' }),
  'file without a path': folder(file(undefined)),
  'empty path': folder(file([])),
  'path as a string': folder(file('a')),
  'number in a path': folder(file(['a', 1])),
  'number in a link target': folder(file(['a']), link('b', ['a', 1])),
  'no pieces': v1({ pieces: undefined }),
  'pieces as a number': v1({ pieces: 20 }),
  'incomplete piece hash': v1({ pieces: filled(27) }),
  'too many piece hashes': v1({ pieces: filled(40) }),
  'too few piece hashes': v1({ length: 2 ** 42 }),
};

/** A file of two pieces. */
const layer = Buffer.concat([filled(32, 1), filled(32, 2)]);
const root = hash('sha256', layer, 'buffer');
const layers = (value: EncodableValue, key = root) => ({
  'piece layers': { [key.toString('latin1')]: value },
});
const leaf = (more: Fields = {}) => ({ '': { length: 10, 'pieces root': filled(32), ...more } });
const large = leaf({ length: 2 * BLOCK, 'pieces root': root });
const v2 = (tree: EncodableValue | undefined, info: Fields = {}, outer: Fields = { 'piece layers': {} }) =>
  bencoded({
    info: { name: 'top', 'meta version': 2, 'piece length': BLOCK, 'file tree': tree, ...info },
    ...outer,
  });
const pad = file(['.pad', `${BLOCK - 10}`], { attr: 'p', length: BLOCK - 10 });
const hybrid = (files: EncodableValue[], tree: Fields = {}, pieces = 2) =>
  v2({ a: leaf(), b: leaf(), ...tree }, { files, pieces: filled(20 * pieces) });
const [a, b] = [file(['a']), file(['b'])];
const empty = leaf({ length: 0, 'pieces root': undefined });
const deep = (depth: number): Fields => (depth === 0 ? leaf() : { d: deep(depth - 1) });
const huge = leaf({ length: 2 ** 43 });

const torrentsV2 = {
  'v2 single file': v2({ top: leaf() }),
  'v2 file with a piece layer': v2({ top: large }, {}, layers(layer)),
  'v2 folder': v2({ a: large, d: { b: leaf(), c: empty } }, {}, layers(layer)),
  'v2 unsafe names': v2({ '..': leaf(), '/': leaf(), '\x01': leaf() }),
  'v2 link': v2({ a: leaf(), b: { '': { attr: 'l', 'symlink path': ['a'] } } }),
  'v2 without piece layers': v2({ top: large }, {}, {}),
  'v2 with only some piece layers': v2({ a: large, b: leaf({ length: 3 * BLOCK }) }, {}, layers(layer)),
  'v2 with an unknown piece layer': v2({ top: leaf() }, {}, layers(layer)),
  'v2 piece layer under a short key': v2({ top: large }, {}, layers(layer, root.subarray(1))),
  'v2 piece layer as a number': v2({ top: large }, {}, layers(1)),
  'v2 piece layer with an incomplete hash': v2({ top: large }, {}, layers(layer.subarray(1))),
  'v2 piece layer of the wrong size': v2({ top: large }, {}, layers(filled(96))),
  'v2 piece layer with the wrong hashes': v2({ top: large }, {}, layers(filled(64))),
  'v2 piece length that is no power of two': v2({ top: leaf() }, { 'piece length': 3 * BLOCK }),
  'v2 piece length below 16 KiB': v2({ top: leaf() }, { 'piece length': BLOCK / 2 }),
  'v2 without a file tree': v2(undefined),
  'v2 with an empty file tree': v2({}),
  'v2 file as a string': v2({ top: 'x' }),
  'v2 file with an empty name': v2({ '': leaf(), a: leaf() }),
  'v2 tree of 200 levels': v2(deep(200)),
  'v2 unsorted files': v2({ a: leaf(), b: leaf() }).replace('1:ad', '1:cd'),
  'v2 unsorted info keys': v2({ top: leaf() }, { aa: 1 }).replace('2:aa', '2:zz'),
  'v2 integer with a leading zero': v2({ top: leaf() }).replace('i10e', 'i010e'),
  'v2 file without a root': v2({ top: leaf({ 'pieces root': undefined }) }),
  'v2 link without a target or root': v2({ a: leaf(), b: leaf({ attr: 'l', 'pieces root': undefined }) }),
  'v2 short root': v2({ top: leaf({ 'pieces root': filled(20) }) }),
  'v2 root of zeros': v2({ top: leaf({ 'pieces root': filled(32, 0) }) }),
  'v2 negative length': v2({ a: leaf(), b: leaf({ length: -1 }) }),
  'v2 file of 1 PiB': v2({ top: leaf({ length: 2 ** 50 }) }),
  'v2 files with too many pieces': v2({ a: huge, b: huge, c: huge, d: huge, e: huge }),
  'v2 file of a million pieces': v2({ top: leaf({ length: 1e6 * BLOCK }) }, {}, {}),
  'v2 padding in the tree': v2({ a: leaf(), b: leaf({ attr: 'p' }) }),
  'version 3': v2({ top: leaf() }, { 'meta version': 3 }),
  'hybrid single file': v2({ top: leaf() }, { length: 10, pieces: filled(20) }),
  'hybrid folder': hybrid([a, pad, b, pad]),
  'hybrid without the last padding': hybrid([a, pad, b]),
  'hybrid with an empty file first': hybrid([file(['0'], { length: 0 }), a, pad, b, pad], { 0: empty }),
  'hybrid with an empty file after padding': hybrid([a, pad, file(['aa'], { length: 0 }), b, pad], {
    aa: empty,
  }),
  'hybrid with an empty file before padding': hybrid([a, file(['aa'], { length: 0 }), pad, b, pad], {
    aa: empty,
  }),
  'hybrid with an empty file last': hybrid([a, pad, b, pad, file(['c'], { length: 0 })], { c: empty }),
  'hybrid without padding': hybrid([a, b], {}, 1),
  'hybrid with different names': hybrid([a, pad, file(['c']), pad]),
  'hybrid with different lengths': hybrid([a, pad, file(['b'], { length: 11 })]),
};

const hex = '5e'.repeat(20);
const base32 = 'K7'.repeat(16);
const topic = (urn: string) => `magnet:?xt=urn:${urn}`;
const plus = (rest: string) => topic(`btih:${hex}&${rest}`);

const magnet = {
  'hex hash': topic(`btih:${hex}`),
  'base32 hash': topic(`btih:${base32}`),
  'lower-case base32 hash': topic(`btih:${base32.toLowerCase()}`),
  'escaped topic': `magnet:?xt=urn%3abtih%3A%35${hex.slice(1)}`,
  'upper-case keys': `magnet:?XT=urn:btih:${hex}&DN=n&Ws=http://w.example/`,
  'quote before a key': `magnet:?"k=v&xt=urn:btih:${hex}`,
  'foreign topic first': topic(`ed2k:00&xt=urn:btih:${hex}`),
  'v2 hash': topic(`btmh:1220${'7a'.repeat(32)}`),
  'v1 and v2 hash': plus(`xt=urn:btmh:1220${'7a'.repeat(32)}`),
  'name with plus and escapes': plus('dn=a+%28b%29'),
  'escaped and numbered trackers': plus('tr=udp%3A%2F%2Ft.example%3A1&tr.1=http://a/&tr.2=http://b/'),
  'duplicate tracker': plus('tr=http://a/&tr=http://a/'),
  'empty tracker': plus('tr='),
  'tracker with an unknown scheme': plus('tr=gopher://a/'),
  'web seeds': plus('ws=http://w.example/a&ws=https://x.example/'),
  'valid and invalid peers': plus('x.pe=10.0.0.1:1&x.pe=(no)&x.pe=(no):2&x.pe=[::2]:3'),
  'DHT node': plus('dht=10.0.0.1:1'),
  'selected files and ranges': plus('so=1,3,5-7'),
  'overlapping and repeated selections': plus('so=1-4,3-6&so=9'),
  'inverted range': plus('so=6-2&so=9'),
  'huge file number': plus('so=4000000000&so=9'),
  'open ranges': plus('so=-2&so=5-&so=9'),
  'letter as a selection': plus('so=x&so=9'),
  'empty selections': plus('so=&so=,,9'),
  'quoted selection': plus('so="3,4"'),
  'no topic': 'magnet:?dn=n',
  'only a foreign topic': 'magnet:?xt=other',
  'broken escape in the topic': 'magnet:?xt=urn%zz',
  'broken escape in a tracker': plus('tr=http://a/%zz'),
  'broken escape in a web seed': plus('ws=http://a/%zz'),
  'short hash': topic(`btih:${hex.slice(2)}`),
  'long hash': topic(`btih:${hex}00`),
  'space in the hash': topic(`btih: ${hex.slice(1)}`),
  'invalid hex digits': topic(`btih:${'g'.repeat(40)}`),
  'line break after the hash': topic(`btih:${base32}\n`),
  'short v2 hash': topic(`btmh:1220${'7a'.repeat(31)}`),
  'v2 hash of another algorithm': topic(`btmh:1320${'7a'.repeat(32)}`),
  'v2 hash with invalid digits': topic(`btmh:1220${'g'.repeat(64)}`),
  'other scheme': `http:?xt=urn:btih:${hex}`,
};

export const rules = { bencode, torrent: { ...torrentsV1, ...torrentsV2 }, magnet };
