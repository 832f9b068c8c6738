import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { type EncodableValue, encodeBencode } from '../wire/bencode.ts';
import { parseInfo } from './index.ts';

const compute = {
  hash: (algorithm: string, bytes: Uint8Array) =>
    new Uint8Array(createHash(algorithm).update(bytes).digest()),
};

function infoOf(files: EncodableValue[]) {
  const fields = { name: 'set', 'piece length': 16_384, pieces: new Uint8Array(20), files };
  return parseInfo(compute, encodeBencode(fields));
}

const file = (path: string, attr?: string) => ({ length: 5, path: path.split('/'), attr });
const link = (path: string, target: string) => ({
  length: 0,
  path: path.split('/'),
  attr: 'l',
  'symlink path': target.split('/'),
});

test('padding paths do not conflict with the paths of real files', () => {
  const padding = { length: 7, path: ['.pad', '7'], attr: 'p' };
  const { files } = infoOf([file('a'), padding, file('.pad/7'), padding, file('b')]);
  expect(files).toEqual([
    { path: 'set/a', length: 5 },
    { path: 'set/.pad/7', length: 7, isPadding: true },
    { path: 'set/.pad/7', length: 5 },
    { path: 'set/.pad/7', length: 7, isPadding: true },
    { path: 'set/b', length: 5 },
  ]);
});

test('padding needs no path', () => {
  const { files } = infoOf([file('a'), { length: 7, attr: 'p' }]);
  expect(files[1]).toMatchObject({ length: 7, isPadding: true });
});

test('BitComet padding is recognised by its name, as in libtorrent', () => {
  const name = '_____padding_file_0_if you see this file, please update to BitComet 0.85 or above____';
  expect(infoOf([file('a'), file(name)]).files[1]).toMatchObject({ isPadding: true });
});

test('a very long name with invalid UTF-8 is truncated', () => {
  const name = new Uint8Array(1_000_000).fill(0xff);
  const fields = { name, length: 5, 'piece length': 16_384, pieces: new Uint8Array(20) };
  expect(parseInfo(compute, encodeBencode(fields)).name).toBe('\udcff'.repeat(240));
});

test('executable files are marked, and unknown or invalid attributes are ignored', () => {
  const odd = { ...file('odd'), attr: 5 };
  const { files } = infoOf([file('run', 'xh'), file('hidden', 'h'), odd]);
  expect(files.map((each) => each.isExecutable)).toEqual([true, undefined, undefined]);
  const single = { name: 'run', length: 5, attr: 'x', 'piece length': 16_384, pieces: new Uint8Array(20) };
  expect(parseInfo(compute, encodeBencode(single)).files[0]!.isExecutable).toBe(true);
});

describe('links', () => {
  const files = [file('a'), file('d/e/f')];

  test.each<[string, string, string]>([
    ['l', 'a', 'set/a'],
    ['l', 'd/e', 'set/d/e'],
    ['l', '.', 'set'],
    ['d/l', 'a', 'set/a'],
    ['d/l', 'd/../a', 'set/a'],
    // libtorrent writes targets that are relative to the link.
    ['d/l', '../a', 'set/a'],
    ['d/l', 'e/f', 'set/d/e/f'],
  ])('a link at %s with target %s resolves to %s', (path, target, found) => {
    const info = infoOf([...files, link(path, target)]);
    expect(info.links).toEqual([{ path: `set/${path}`, target: found }]);
    expect(info.files).toHaveLength(2);
    expect(info.warnings).toEqual([]);
  });

  test('a link may resolve through other links', () => {
    const info = infoOf([...files, link('two', 'one/f'), link('one', 'd/e'), link('three', 'two')]);
    expect(info.links.map((each) => each.target)).toEqual(['set/one/f', 'set/d/e', 'set/two']);
  });

  test.each<[string, EncodableValue[]]>([
    ['that leaves the folder', [link('l', '../x')]],
    ['that leaves and re-enters the folder', [link('l', '../set/a')]],
    ['to an absolute path', [link('l', '/etc/passwd')]],
    ['to a missing file', [link('l', 'nowhere')]],
    ['to itself', [link('l', 'l')]],
    ['to a path inside itself', [link('l', 'l/a')]],
    ['in a cycle', [link('l', 'm'), link('m', 'l')]],
    ['to a link that leaves the folder', [link('l', 'm'), link('m', '../x')]],
    ['to padding', [link('l', '.pad/5'), link('m', '.pad'), file('.pad/5', 'p')]],
    ['without a target', [{ length: 0, path: ['l'], attr: 'l' }]],
  ])('a link %s is left out with a warning', (_, links) => {
    const info = infoOf([...files, ...links]);
    expect(info.links).toEqual([]);
    expect(info.warnings).toEqual([expect.stringMatching(/^Links .* were left out: set\/l(, set\/m)?\.$/)]);
  });

  test.each([
    ['the torrent', [link('e', 'x'), file('x/f'), link('d/l', 'e/f')], 'set/e/f'],
    ['the link', [link('d/now', 'e'), link('d/l', 'now/f')], 'set/d/now/f'],
  ])('a target that is relative to %s may pass through a link', (_, entries, target) => {
    expect(infoOf([...files, ...entries]).links.at(-1)).toEqual({ path: 'set/d/l', target });
  });

  test('a link to a folder is left out if all entries of the folder are left out', () => {
    const lost = [link('l', 'x'), link('x/y/l', 'z'), link('z/l', 'nowhere'), link('kept/lost', 'z')];
    const { links } = infoOf([...files, ...lost, link('m', 'kept'), link('kept/l', 'a')]);
    expect(links.map(({ path }) => path)).toEqual(['set/m', 'set/kept/l']);
  });

  test('a chain of 40 links resolves, and a chain of 50,000 loses links with a short warning', {
    tags: ['slow'],
  }, () => {
    const chain = (length: number) =>
      Array.from({ length }, (_, index) =>
        link(`l${index}`, index === 0 ? 'a' : `l${index - 1}`),
      ).toReversed();
    expect(infoOf([...files, ...chain(40)]).links).toHaveLength(40);
    const long = infoOf([...files, ...chain(50_000)]);
    expect(long.links.length).toBeLessThan(50_000);
    expect(long.warnings[0]!.length).toBeLessThan(500);
  });

  test('a link is renamed if its path conflicts with a file or folder', () => {
    const info = infoOf([link('d', 'a'), file('d/x'), file('a'), link('a', 'd')]);
    expect(info.files.map((each) => each.path)).toEqual(['set/d/x', 'set/a']);
    expect(info.links.map((each) => each.path)).toEqual(['set/d (1)', 'set/a (1)']);
  });
});

test('a link follows its target when the target is renamed', () => {
  const { links } = infoOf([file('a\0b'), file('a_b'), link('first', 'a\0b'), link('second', 'a_b')]);
  expect(links.map(({ target }) => target)).toEqual(['set/a_b', 'set/a_b (1)']);
});

test('a single-file torrent may have a `files` field that is not a list', () => {
  const fields = { name: 'a', length: 5, files: '', 'piece length': 16_384, pieces: new Uint8Array(20) };
  expect(parseInfo(compute, encodeBencode(fields)).files).toEqual([{ path: 'a', length: 5 }]);
});

test.each([[[]], [['']]])('ignores the empty path.utf-8 %j', (path) => {
  expect(infoOf([{ ...file('a'), 'path.utf-8': path }]).files[0]!.path).toBe('set/a');
});

test('ignores attribute letters that are not UTF-8', () => {
  expect(infoOf([file('a'), { ...file('b'), attr: Buffer.from('p\xff', 'latin1') }]).files[1]).toMatchObject({
    isPadding: true,
  });
});

test.each([
  ['files', (deep: string) => file(deep)],
  ['link targets', (deep: string) => link('link', deep)],
])('accepts one very deep path, but not the cost of many such %s', (_, entryOf) => {
  const entries = Array.from({ length: 3 }, (_, index) => entryOf(`${index}${'/a'.repeat(2_000)}`));
  expect(infoOf([file('b'), entries[0]!]).name).toBe('set');
  expect(() => infoOf([file('b'), ...entries])).toThrow('nested too deeply');
});

test('refuses to check links among too many folders', () => {
  const links = Array.from({ length: 2_600 }, (_, index) => link(`${index}${'/a'.repeat(20)}`, 'b'));
  expect(() => infoOf([file('b'), ...links])).toThrow('more than 50000 folders');
});

test('following links through a folder with a long path takes no longer than through a short one', () => {
  const cpuTimeFor = (folder: string) => {
    const links = Array.from({ length: 1_500 }, (_, index) => link(`${index}`, `in${'/same'.repeat(40)}/a`));
    const files = [file(`${folder}/a`), link('in', folder), link(`${folder}/same`, folder), ...links];
    const before = process.cpuUsage();
    expect(infoOf(files).links).toHaveLength(1_502);
    return process.cpuUsage(before).user;
  };
  const short = cpuTimeFor('d');
  expect(cpuTimeFor(Array(16).fill('d'.repeat(250)).join('/'))).toBeLessThan(3 * short);
});
