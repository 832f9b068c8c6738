import { describe, expect, test } from 'vitest';
import { decodeLocalAnnounce, encodeLocalAnnounce } from './announce.ts';

const INFO_HASH = '0123456789abcdef0123456789abcdef01234567';
const bytes = (text: string) => new TextEncoder().encode(text);

/** The format that BEP 14 shows, with its placeholders filled in. */
const EXAMPLE = `BT-SEARCH * HTTP/1.1\r\nHost: 239.192.152.143:6771\r\nPort: 6881\r\nInfohash: ${INFO_HASH}\r\ncookie: abc\r\n\r\n\r\n`;

test('encodes and decodes the BEP 14 example', () => {
  const announce = { port: 6881, infoHashes: [INFO_HASH], cookie: 'abc' };
  expect(encodeLocalAnnounce({ host: '239.192.152.143', port: 6771 }, announce)).toEqual(bytes(EXAMPLE));
  expect(decodeLocalAnnounce(bytes(EXAMPLE))).toEqual(announce);
});

test('IPv6 groups are written in brackets', () => {
  const message = encodeLocalAnnounce({ host: 'ff15::efc0:988f', port: 6771 }, { port: 1, infoHashes: [] });
  expect(new TextDecoder().decode(message)).toContain('\r\nHost: [ff15::efc0:988f]:6771\r\n');
});

describe('the decoder accepts', () => {
  test('several infohashes, without a cookie', () => {
    const other = 'f'.repeat(40);
    const message = `BT-SEARCH * HTTP/1.1\r\nPort: 1\r\nInfohash: ${INFO_HASH}\r\nInfohash: ${other}\r\n\r\n`;
    expect(decodeLocalAnnounce(bytes(message))).toEqual({ port: 1, infoHashes: [INFO_HASH, other] });
  });

  test('any letter case, extra spaces, LF line endings, unknown headers and an invalid infohash', () => {
    const message = `bt-search * http/1.1\nX-Other: 1\nport :  6881 \ninfohash: zz\nINFOHASH:${INFO_HASH.toUpperCase()}\nnonsense`;
    expect(decodeLocalAnnounce(bytes(message))).toEqual({ port: 6881, infoHashes: [INFO_HASH] });
  });
});

test.each([
  '',
  'M-SEARCH * HTTP/1.1\r\nPort: 1\r\n\r\n',
  EXAMPLE.replace('Port: 6881\r\n', ''),
  EXAMPLE.replace('6881', '0'),
  EXAMPLE.replace('6881', '65536'),
  EXAMPLE.replace('6881', 'x'),
  '\u0000\uffff',
])('rejects %j', (message) => {
  expect(decodeLocalAnnounce(bytes(message))).toBeUndefined();
});
