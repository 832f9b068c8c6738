import type { Files, NameRules } from '@skep/host';
import { expect, test } from 'vitest';
import { fitToDisk } from './fit-to-disk.ts';
import type { TorrentInfo } from './info.ts';

const info = {
  name: 'a:b',
  files: [
    { path: 'a:b/README', length: 1, isExecutable: true },
    { path: 'a:b/.pad/9', length: 9, isPadding: true },
    { path: 'a:b/readme', length: 1 },
    { path: 'a:b/Dir/x', length: 1 },
  ],
  links: [
    { path: 'a:b/to file', target: 'a:b/readme' },
    { path: 'a:b/to dir', target: 'a:b/Dir' },
  ],
  warnings: [],
} as unknown as TorrentInfo;

const fit = (rules: NameRules, given = info) =>
  fitToDisk(
    { files: { nameRules: async () => rules, list: async () => [] } as unknown as Files },
    '/data',
    given,
  );

test('changes nothing on Linux', async () => {
  expect(await fit('linux')).toBe(info);
});

test('on macOS, numbers names that differ only by case and updates link targets', async () => {
  const fitted = await fit('macos');
  expect(fitted.files.map(({ path }) => path)).toEqual([
    'a:b/README',
    'a:b/.pad/9',
    'a:b/readme (1)',
    'a:b/Dir/x',
  ]);
  expect(fitted.links).toEqual([
    { path: 'a:b/to file', target: 'a:b/readme (1)' },
    { path: 'a:b/to dir', target: 'a:b/Dir' },
  ]);
  expect(fitted.warnings).toEqual([expect.stringMatching(/changed: a:b\/readme\.$/)]);
});

test('on Windows, replaces reserved characters and drops links and executable bits', async () => {
  const fitted = await fit('windows');
  expect(fitted.name).toBe('a_b');
  expect(fitted.files).toEqual([
    { path: 'a_b/README', length: 1 },
    { path: 'a_b/.pad/9', length: 9, isPadding: true },
    { path: 'a_b/readme (1)', length: 1 },
    { path: 'a_b/Dir/x', length: 1 },
  ]);
  expect(fitted.links).toEqual([]);
  expect(fitted.warnings).toHaveLength(2);
});

// These are three ways to write Å.
const [composed, decomposed, sign] = ['\u00c5', 'A\u030a', '\u212b'];

test.each([
  ['the only other form', [decomposed], [composed], [composed]],
  ['the exact name first', [decomposed], [composed, decomposed], [decomposed]],
  ['neither of two other forms', [decomposed], [composed, sign], [decomposed]],
  ['no file for two names of the torrent', [decomposed, composed], [composed], [decomposed, composed]],
])('on Linux, takes %s', async (_, inTorrent, onDisk, expected) => {
  const files = { nameRules: async () => 'linux', list: async () => onDisk.map((name) => ({ name })) };
  const given = {
    ...info,
    name: 'r',
    links: [],
    files: inTorrent.map((name) => ({ path: `r/${name}`, length: 1 })),
  };
  const fitted = await fitToDisk({ files: files as unknown as Files }, '/data', given);
  expect(fitted.files.map(({ path }) => path.slice(2))).toEqual(expected);
});
