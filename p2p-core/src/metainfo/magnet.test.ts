import { toHex } from '@skep/host/bytes';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { formatMagnet, MetainfoError, parseMagnet } from './index.ts';

const HEX = 'c12fe1c06bba254a9dc9f519b335aa7c1367a88a';
const BASE32 = 'YEX6DQDLXISUVHOJ6UM3GNNKPQJWPKEK';

test.each([
  [`magnet:?xt=urn:btih:${HEX}`],
  [`magnet:?dn=a&\n xt =urn:btih:${HEX}`],
  [`magnet:?xt.12345=urn:btih:${HEX}`],
  [`MAGNET:?xt=urn:BTIH:${HEX.toUpperCase()}`],
  [`  magnet:?xt=urn:btih:${BASE32}\n`],
  [`magnet:?xt=urn:btih:${BASE32.toLowerCase()}`],
  [`magnet:?xt=urn%3Abtih%3A${HEX}&xt=urn:btmh:1220aa&so=0,2&junk&=`],
  [` "magnet:?xt=urn:btih:${HEX} "`],
  [`<\ufeffmagnet:?dn=a&amp;xt=urn:btih:${HEX}%20&AMP;tr=>`],
  [`magnet:?xt=urn:btih:nonsense&xt=urn:btih:${HEX}`],
  [`magnet:?xt=urn:btih:${HEX}&xt=urn:btih:${'0'.repeat(40)}`],
  [`magnet:?dn=a&xt.1=urn:sha1:ABC&xt.2=urn:btih:${HEX}&xt=urn:btih:${BASE32}`],
])('reads the infohash from %j', (text) => {
  expect(toHex(parseMagnet(text).infoHash)).toBe(HEX);
});

test('reads the name, trackers and peers', () => {
  const magnet = parseMagnet(
    `magnet:?xt=urn:btih:${HEX}&dn=A+b%2Bc%20%C3%A4&tr=http%3A%2F%2Fa%2Fx%3Fk%3D1&tr.1=udp://b:1&tr=udp://b:1&tr=` +
      '&x.pe=127.0.0.1:80&x.pe=[2001:DB8::1]:6881&x.pe=Localhost:1&x.pe=127.0.0.1:80',
  );
  expect(magnet).toEqual({
    infoHash: magnet.infoHash,
    displayName: 'A b+c ä',
    trackers: ['http://a/x?k=1', 'udp://b:1'],
    peers: [
      { host: '127.0.0.1', port: 80 },
      { host: '2001:db8::1', port: 6881 },
      { host: 'localhost', port: 1 },
    ],
    warnings: [],
  });
});

test.each<[string, string, RegExp]>([
  ['', 'not-a-magnet', /begin/],
  ['http://x', 'not-a-magnet', /begin/],
  ['magnet:?', 'not-a-magnet', /no infohash/],
  ['magnet:?dn=x', 'not-a-magnet', /no infohash/],
  ['magnet:?xt=urn:btih:1234', 'not-a-magnet', /40 hex/],
  [`magnet:?xt=urn:btih:${HEX.slice(0, 39)}g`, 'not-a-magnet', /40 hex/],
  [`magnet:?xt=urn:btih:${BASE32.slice(0, 31)}1`, 'not-a-magnet', /base32/],
  ['magnet:?xt=urn:btmh:1220caf1', 'not-a-magnet', /v2 infohash/],
  [`magnet:?xt=urn:btih:${HEX}&dn=${'a'.repeat(70_000)}`, 'not-a-magnet', /longer/],
])('rejects %j', (text, code, message) => {
  let error: unknown;
  try {
    parseMagnet(text);
  } catch (caught) {
    error = caught;
  }
  expect(error).toBeInstanceOf(MetainfoError);
  expect(error).toMatchObject({ code, message: expect.stringMatching(message) });
});

test.each([
  ['dn=100%', '100%'],
  ['dn=%zz+%C3%A4', '%zz ä'],
  ['dn=caf%E9', 'caf\ufffd'],
])('tolerates a name with invalid encoding: %s', (parameter, displayName) => {
  const magnet = parseMagnet(`magnet:?xt=urn:btih:${HEX}&${parameter}`);
  expect(magnet).toMatchObject({ displayName, warnings: [] });
});

test.each([
  'tr=%ff',
  'tr=udp%3A%2F%http://2Ftracker.example%3A80',
  'x.pe=1.2.3.4',
  'x.pe=1.2.3.999:5',
  'x.pe=host:0',
  'x.pe=host:65536',
])('ignores %s with a warning', (parameter) => {
  const magnet = parseMagnet(`magnet:?xt=urn:btih:${HEX}&${parameter}&tr=udp://a:1&x.pe=my_seed:1`);
  expect(magnet).toMatchObject({ trackers: ['udp://a:1'], peers: [{ host: 'my_seed', port: 1 }] });
  expect(magnet.warnings).toEqual([`Invalid parts of the magnet link were ignored: ${parameter}.`]);
});

test('formats a name that is not valid UTF-8', () => {
  const link = formatMagnet({
    infoHash: new Uint8Array(20),
    displayName: 'caf\udce9',
    trackers: [],
    peers: [],
  });
  expect(parseMagnet(link).displayName).toBe('caf\ufffd');
});

test('formatting and parsing round-trip', () => {
  const url = fc.webUrl({ withQueryParameters: true });
  fc.assert(
    fc.property(
      fc.uint8Array({ minLength: 20, maxLength: 20 }),
      fc.option(fc.string({ unit: 'grapheme' }), { nil: undefined }),
      fc.uniqueArray(url, { maxLength: 4 }),
      fc.uniqueArray(fc.tuple(fc.ipV4(), fc.integer({ min: 1, max: 65_535 })), {
        maxLength: 3,
        selector: String,
      }),
      (infoHash, displayName, trackers, addresses) => {
        const peers = addresses.map(([host, port]) => ({ host, port }));
        const magnet = {
          infoHash,
          ...(displayName === undefined ? {} : { displayName }),
          trackers,
          peers,
          warnings: [],
        };
        expect(parseMagnet(formatMagnet(magnet))).toEqual(magnet);
      },
    ),
  );
});

test('keeps a tracker whose path is not UTF-8', () => {
  expect(parseMagnet(`magnet:?xt=urn:btih:${HEX}&tr=http://a/caf%E9`).trackers).toEqual(['http://a/caf%E9']);
});

test('formats links that are safe between single quotes in a shell', () => {
  const hostile = { displayName: "a'*'b", trackers: ["http://tracker.example/'"] };
  const text = formatMagnet({ infoHash: new Uint8Array(20), peers: [], ...hostile });
  expect(text).not.toContain("'");
  expect(parseMagnet(text)).toMatchObject(hostile);
});
