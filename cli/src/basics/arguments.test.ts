import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, it } from 'vitest';
import {
  absolutePath,
  collected,
  parseHostAndPort,
  parseHttpUrl,
  parseInteger,
  parsePieceLength,
  parseRate,
  parseSize,
  parseTimeToLive,
  parseTracker,
  timeOption,
} from './arguments.ts';

describe('times', () => {
  const option = timeOption('--timeout', 'time to wait', { byDefault: '2m', max: '1h' });
  const parse = (text: string) => option.parseArg!(text, 0);

  it.each([
    ['250ms', 250],
    ['1.5s', 1_500],
    ['2m', 120_000],
    ['1h', 3_600_000],
    ['90', 90_000],
  ])('%s is %d ms', (text, ms) => expect(parse(text)).toBe(ms));

  it.each(['', 'm', '-1', '1e3', '2 minutes', '1m30'])('rejects %j', (text) =>
    expect(() => parse(text)).toThrow('Write a time with its unit'),
  );

  it.each(['0', '61m', '1d'])('names the range for %s', (text) =>
    expect(() => parse(text)).toThrow('Use a time from 1ms to 1h.'),
  );

  it('has the default in milliseconds, and shows it with its unit', () => {
    expect(option).toMatchObject({ defaultValue: 120_000, defaultValueDescription: '2m' });
  });

  it('reads a time to live as hours, and only with a unit', () => {
    expect(['30m', '7200s', '2d'].map(parseTimeToLive)).toEqual([0.5, 2, 48]);
    for (const text of ['720', '5m', '31d']) expect(() => parseTimeToLive(text)).toThrow();
  });
});

describe('sizes and rates', () => {
  it.each([
    ['0', 0],
    ['512', 512],
    ['64 KiB', 65_536],
    ['2MB', 2_000_000],
    ['64K', 65_536],
    ['1.5M', 1_572_864],
    ['2g', 2_147_483_648],
  ])('%s is %d bytes', (text, bytes) => expect(parseSize(text)).toBe(bytes));

  it.each(['', 'M', '-1', '1e3', '2 MiBs', '0x10', '.5M', '1.', '1,5M', 'Infinity', '9999999999999T'])(
    'rejects %j',
    (text) => expect(() => parseSize(text)).toThrow(),
  );

  it('reads a rate with or without /s', () => {
    const texts = ['500k', '500k/s', '2 MB', '2 MB/s', '8 Mbit/s'];
    expect(texts.map(parseRate)).toEqual([512_000, 512_000, 2e6, 2e6, 1e6]);
    expect(() => parseRate('fast')).toThrow('Write a rate such as');
  });

  it('rejects rates below 2K, except 0 for unlimited', () => {
    expect(parseRate('0')).toBe(0);
    expect(parseRate('2K')).toBe(2048);
    for (const text of ['10', '0.1', '1K']) expect(() => parseRate(text)).toThrow(/minimum/);
  });

  it('accepts powers of two from 16K to 16M as piece lengths', () => {
    expect(parsePieceLength('256K')).toBe(262_144);
    for (const text of ['8K', '32M', '100K', '0']) expect(() => parsePieceLength(text)).toThrow();
  });
});

describe('numbers and addresses', () => {
  it('accepts only decimal integers within the bounds', () => {
    expect(parseInteger(1, 10)('10')).toBe(10);
    for (const text of ['0', '11', '1.0', '+1', ' 1', '1e0', '']) {
      expect(() => parseInteger(1, 10)(text)).toThrow(/from 1 to 10/);
    }
  });

  it.each([
    ['127.0.0.1:6881', { host: '127.0.0.1', port: 6881 }],
    ['[::1]:80', { host: '::1', port: 80 }],
    ['router.example.org:1', { host: 'router.example.org', port: 1 }],
  ])('parses %s', (text, address) => expect(parseHostAndPort(text)).toEqual(address));

  it.each([
    '',
    '127.0.0.1',
    ':80',
    'a:0',
    'a:65536',
    '1.2.3:80',
    '1.2.3.4.5:80',
    '256.0.0.1:1',
    '::1:80',
    'a b:80',
    '-a:80',
  ])('rejects %j', (text) => expect(() => parseHostAndPort(text)).toThrow(/HOST:PORT/));

  it('requires HTTP for API URLs, and keeps the trailing slash of tracker URLs', () => {
    expect(parseHttpUrl('http://127.0.0.1:7700/')).toBe('http://127.0.0.1:7700');
    expect(parseTracker('http://t.example/announce/')).toBe('http://t.example/announce/');
    for (const text of ['', 'udp://t.example', 'file:///etc/passwd', 't.example']) {
      expect(() => parseHttpUrl(text)).toThrow();
    }
  });

  it('collects repeated options in order', () => {
    const collect = collected(parseInteger(0, 9));
    expect(collect('2', collect('1'))).toEqual([1, 2]);
  });

  it('makes paths absolute and rejects invalid ones', () => {
    for (const text of ['/a/b', '/a/b/.', '/a/./b/./']) expect(absolutePath(text)).toBe('/a/b');
    expect(absolutePath('b').endsWith('/b')).toBe(true);
    for (const text of ['', 'a\0b']) expect(() => absolutePath(text)).toThrow();
  });
});

it('resolves `..` after a symbolic link like the operating system', () => {
  const root = realpathSync(mkdtempSync(`${tmpdir()}/skep-arguments-`));
  mkdirSync(`${root}/a/b`, { recursive: true });
  symlinkSync('a/b', `${root}/link`);
  expect(absolutePath(`${root}/link/../new`)).toBe(`${root}/a/new`);
  rmSync(root, { recursive: true });
});
