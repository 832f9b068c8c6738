import { describe, expect, test } from 'vitest';
import { decodeLocalAnnounce, encodeLocalAnnounce } from './announce.ts';

const infoHash = '0123456789abcdef0123456789abcdef01234567';
const bytes = (text: string) => new TextEncoder().encode(text);

/** The format that BEP 14 shows, with its placeholders filled in. */
const example = `BT-SEARCH * HTTP/1.1\r\nHost: 239.192.152.143:6771\r\nPort: 6881\r\nInfohash: ${infoHash}\r\ncookie: abc\r\n\r\n\r\n`;

test('encodes and decodes the BEP 14 example', () => {
  const announce = { port: 6881, infoHashes: [infoHash], cookie: 'abc' };
  expect(encodeLocalAnnounce({ host: '239.192.152.143', port: 6771 }, announce)).toEqual(bytes(example));
  expect(decodeLocalAnnounce(bytes(example))).toEqual(announce);
});

test('IPv6 groups are written in brackets', () => {
  const message = encodeLocalAnnounce({ host: 'ff15::efc0:988f', port: 6771 }, { port: 1, infoHashes: [] });
  expect(new TextDecoder().decode(message)).toContain('\r\nHost: [ff15::efc0:988f]:6771\r\n');
});

describe('the decoder accepts', () => {
  test('several infohashes, without a cookie', () => {
    const other = 'f'.repeat(40);
    const message = `BT-SEARCH * HTTP/1.1\r\nPort: 1\r\nInfohash: ${infoHash}\r\nInfohash: ${other}\r\n\r\n`;
    expect(decodeLocalAnnounce(bytes(message))).toEqual({ port: 1, infoHashes: [infoHash, other] });
  });

  test('any letter case, extra spaces, LF line endings, unknown headers and an invalid infohash', () => {
    const message = `bt-search * http/1.1\nX-Other: 1\nport :  6881 \ninfohash: zz\nINFOHASH:${infoHash.toUpperCase()}\nnonsense`;
    expect(decodeLocalAnnounce(bytes(message))).toEqual({ port: 6881, infoHashes: [infoHash] });
  });
});

test.each([
  '',
  'M-SEARCH * HTTP/1.1\r\nPort: 1\r\n\r\n',
  example.replace('Port: 6881\r\n', ''),
  example.replace('6881', '0'),
  example.replace('6881', '65536'),
  example.replace('6881', 'x'),
  '\u0000\uffff',
])('rejects %j', (message) => {
  expect(decodeLocalAnnounce(bytes(message))).toBeUndefined();
});
