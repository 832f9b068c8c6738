/** Fuzz targets for bencode, .torrent files and magnet links. */
import assert from 'node:assert/strict';
import type { Files, NameRules } from '@skep/host';
import { encodeFileName } from '@skep/host/bytes';
import {
  encodeMetainfo,
  fitToDisk,
  formatMagnet,
  MetainfoError,
  parseMagnet,
  parseMetainfo,
  type TorrentInfo,
} from '@skep/p2p-core/metainfo';
import { BencodeError, decodeBencode, encodeBencode } from '@skep/p2p-core/wire';
import { rules } from '../../interop/libtorrent-rules.ts';
import type { Decoder } from './judge.ts';
import { assertAddresses, bencoded, filled, host, roundTrip } from './tools.ts';

const v1 = { name: 'top', 'piece length': 16_384, pieces: filled(20) };
const files = [
  { length: 1, path: ['a', 'b.txt'], attr: 'x' },
  { length: 2, path: ['a', 'c'], 'path.utf-8': ['A', 'B.txt'] },
  { length: 3, path: ['.pad', '3'], attr: 'p' },
  { length: 0, path: ['link'], attr: 'l', 'symlink path': ['a', 'b.txt'] },
  { length: 0, path: ['d', 'link'], attr: 'l', 'symlink path': ['..', 'a'] },
];

/** No path leaves the torrent's folder, and no two entries can meet on this kind of file system. */
function assertSafePaths({ name, files, links }: TorrentInfo, system: NameRules): void {
  const paths = [...files.filter(({ isPadding }) => !isPadding), ...links].map(({ path }) => path);
  const forbidden = system === 'windows' ? /^$|[\0\\:]|[. ]$|^(nul|con)(\.|$)/i : /^\.{0,2}$|\0/;
  for (const path of [...paths, ...links.map(({ target }) => target)]) {
    const names = path.split('/');
    const isSafe = (each: string) => !forbidden.test(each) && encodeFileName(each).length <= 255;
    assert.ok(names[0] === name && names.every(isSafe), `The path ${path} is unsafe on ${system}.`);
  }
  const keys = paths.map((path) => `${system === 'linux' ? path : path.normalize().toLowerCase()}/`).sort();
  const clash = keys.find((key, at) => keys[at + 1]?.startsWith(key));
  assert.equal(clash, undefined, `Two entries use ${clash} on ${system}.`);
}

async function checkMetainfo(input: Uint8Array) {
  const parse = (each: Uint8Array) => ({ ...parseMetainfo(host.compute, each), warnings: [] });
  const { info } = roundTrip(input, parse, encodeMetainfo)!;
  assert.ok(info.files.every(({ length }) => Number.isSafeInteger(length) && length >= 0));
  for (const system of ['linux', 'macos', 'windows'] as const) {
    const disk = { nameRules: async () => system, list: async () => [] } as Partial<Files> as Files;
    assertSafePaths(await fitToDisk({ files: disk }, '/', info), system);
  }
  return info;
}

export const torrentDecoders: Record<string, Decoder> = {
  bencode: {
    samples: [bencoded({ a: [1, -20, 'text', []], b: { c: '' } }), 'i0e', '3:abc'],
    error: BencodeError,
    check(input) {
      decodeBencode(input, { tolerant: true, allowTrailing: true });
      return [roundTrip(input, (each) => decodeBencode(each).value, encodeBencode)];
    },
  },
  metainfo: {
    samples: [
      bencoded({
        announce: 'http://t.example/a',
        comment: 'c',
        'creation date': 9,
        info: { ...v1, length: 5 },
      }),
      bencoded({
        'announce-list': [['udp://t.example:1', 'http://[::1]/a'], ['https://u.example']],
        info: { ...v1, files, private: 1 },
        nodes: [['n.example', 6881]],
        'url-list': ['http://w.example/'],
      }),
    ],
    error: MetainfoError,
    check: checkMetainfo,
  },
  'metainfo-v2': {
    samples: (['v2 single file', 'v2 folder', 'v2 link', 'hybrid single file', 'hybrid folder'] as const).map(
      (name) => rules.torrent[name],
    ),
    error: MetainfoError,
    check: checkMetainfo,
  },
  magnet: {
    samples: [
      `magnet:?xt=urn:btih:${'ab'.repeat(20)}&dn=a+b%C3%A9&tr=udp%3A%2F%2Ft.example%3A1&x.pe=10.0.0.1:1`,
      `magnet:?xt=urn:btmh:1220${'cd'.repeat(32)}&so=0,2-4&ws=http://w.example/`,
      `magnet:?xt.1=urn:btih:${'B2'.repeat(16)}&amp;x.pe=[::1]:2&x.pe=p.example:3&tr.1=http://t.example/a`,
    ],
    error: MetainfoError,
    check(input) {
      const parse = (link: string) => ({ ...parseMagnet(link), warnings: [] });
      const link = new TextDecoder().decode(input);
      assertAddresses(parse(link).peers);
      // Percent-encoding can make a long link too long.
      return link.length > 4_096 || roundTrip(link, parse, formatMagnet);
    },
  },
};
