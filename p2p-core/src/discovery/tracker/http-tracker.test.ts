import { HostError, type Http } from '@skep/host';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type EncodableValue, encodeBencode } from '../../wire/bencode.ts';
import { announceOverHttp as announce, announceUrl, parseAnnounceResponse } from './http-tracker.ts';
import { TrackerError } from './messages.ts';

const infoHash = Uint8Array.from({ length: 20 }, (_, index) => index * 13);
const peerId = new TextEncoder().encode('-SK0001-~._ab%&=+ :/');
const request = { infoHash, peerId, port: 6881, uploadedBytes: 1, downloadedBytes: 2, leftBytes: 3 };

describe('request', () => {
  test('ids are percent-encoded byte by byte', () => {
    expect(announceUrl('http://t.example:80/announce', request)).toBe(
      'http://t.example:80/announce' +
        '?info_hash=%00%0D%1A%274AN%5Bhu%82%8F%9C%A9%B6%C3%D0%DD%EA%F7' +
        '&peer_id=-SK0001-~._ab%25%26%3D%2B%20%3A%2F&port=6881&uploaded=1&downloaded=2&left=3&compact=1',
    );
  });

  test('appends optional fields, keeps the query and drops the fragment', () => {
    const url = announceUrl('https://t/a?passkey=x#frag', {
      ...request,
      event: 'started',
      peersWanted: 7,
      key: 'ab&',
      trackerId: Uint8Array.of(0xff, 0x41),
    });
    expect(url).toMatch(/^https:\/\/t\/a\?passkey=x&info_hash=/);
    expect(url).toMatch(/&compact=1&event=started&numwant=7&key=ab%26&trackerid=%FFA$/);
  });

  test('spaces around a URL do not become part of the path', () => {
    expect(announceUrl(' http://t/a \n', request)).toMatch(/^http:\/\/t\/a\?info_hash=/);
  });

  test.each(['udp://t:1/announce', 'ftp://t', 'http://', 'javascript:1', ''])(
    '%j is not supported',
    (url) => {
      expect(() => announceUrl(url, request)).toThrow(expect.objectContaining({ code: 'unsupported' }));
    },
  );
});

describe('response', () => {
  const parse = (response: EncodableValue) => parseAnnounceResponse(encodeBencode(response));

  test('parses compact IPv4 and IPv6 peers', () => {
    const v6 = new Uint8Array(18);
    v6[15] = 1;
    v6[17] = 80;
    const response = parse({
      interval: 1800,
      'min interval': 60,
      complete: 5,
      incomplete: 6,
      'tracker id': 'id',
      'warning message': 'be\x1b[2Jware',
      peers: Uint8Array.of(127, 0, 0, 1, 0x1a, 0xe1, 10, 0, 0, 1, 0, 0),
      peers6: v6,
    });
    expect(response).toEqual({
      intervalMs: 1_800_000,
      minIntervalMs: 60_000,
      seeds: 5,
      leeches: 6,
      trackerId: new TextEncoder().encode('id'),
      warning: 'be [2Jware',
      peers: [
        { host: '127.0.0.1', port: 6881 },
        { host: '::1', port: 80 },
      ],
    });
  });

  test('parses dictionary peers and skips invalid ones', () => {
    const peers = [
      { ip: '1.2.3.4', port: 5, 'peer id': peerId },
      { ip: '::1', port: 6 },
      { ip: 'my_seed.example', port: 7 },
      { ip: '1.2.3.400', port: 8 },
      { ip: '1.2.3.4', port: 0 },
      { ip: '1.2.3.4', port: 65_536 },
    ];
    expect(parse({ interval: 1, peers }).peers).toEqual([
      { host: '1.2.3.4', port: 5 },
      { host: '::1', port: 6 },
      { host: 'my_seed.example', port: 7 },
    ]);
    const names = Array.from({ length: 100 }, (_, index) => ({ ip: `h${index}.example`, port: 7 }));
    expect(parse({ peers: names }).peers).toHaveLength(8);
  });

  test('ignores invalid optional fields', () => {
    const response = parse({
      interval: -1,
      'min interval': 'x',
      complete: -3,
      incomplete: [],
      'tracker id': 4,
    });
    expect(Object.values(response).filter((value) => value !== undefined)).toEqual([[]]);
    expect(parse({ interval: 2 ** 40 }).intervalMs).toBeUndefined();
  });

  test('limits a peer list to 2000 entries', () => {
    expect(parse({ peers: new Uint8Array(6 * 3000).fill(1) }).peers).toHaveLength(2000);
    const dictionaries = Array.from({ length: 3000 }, () => ({ ip: '1.1.1.1', port: 1 }));
    expect(parse({ peers: dictionaries }).peers).toHaveLength(2000);
  });

  const good = Uint8Array.of(1, 2, 3, 4, 0, 5);
  const goodV6 = Uint8Array.of(...new Uint8Array(15), 1, 0, 5);
  const mapped = Uint8Array.of(...new Uint8Array(10), 255, 255, ...good);

  test.each<[string, EncodableValue]>([
    ['an extra byte', { peers: Uint8Array.of(...good, 9) }],
    ['peers6 as a list', { peers: good, peers6: [] }],
    ['peers6 as a number', { peers: good, peers6: 6 }],
    ['peers6 of invalid length', { peers: good, peers6: 'abc' }],
    ['IPv4 inside compact IPv6', { peers: 0, peers6: mapped }],
    ['IPv4 inside IPv6 text', { peers: [{ ip: '::ffff:1.2.3.4', port: 5 }] }],
    ['a peer without a port', { peers: [{ ip: '9.9.9.9' }, { ip: '1.2.3.4', port: 5 }] }],
    ['a peer that is text', { peers: ['x', { ip: '1.2.3.4', port: 5 }] }],
    ['a port as text', { peers: [{ ip: '1.2.3.4', port: '5' }] }],
    ['dictionaries in peers6', { peers6: [{ ip: '1.2.3.4', port: 5 }] }],
  ])('keeps the valid peer despite %s', (_, response) => {
    expect(parse(response).peers).toEqual([{ host: '1.2.3.4', port: 5 }]);
  });

  test.each([
    ['bytes after the dictionary', 'd8:intervali90e5:peers6:\x01\x02\x03\x04\x00\x05e\r\n6:peers60:'],
    ['a duplicate key', 'd8:intervali90e8:intervali1e5:peers6:\x01\x02\x03\x04\x00\x05e'],
    ['leading zeros', 'd8:intervali0090e5:peers06:\x01\x02\x03\x04\x00\x05e'],
    ['a number as text', 'd8:interval2:905:peers6:\x01\x02\x03\x04\x00\x05e'],
    [
      'a number beyond 64 bits',
      'd8:completei99999999999999999999e8:intervali90e5:peers6:\x01\x02\x03\x04\x00\x05e',
    ],
  ])('tolerates %s', (_, text) => {
    const response = parseAnnounceResponse(Uint8Array.from(text, (character) => character.charCodeAt(0)));
    expect(response).toMatchObject({ intervalMs: 90_000, peers: [{ host: '1.2.3.4', port: 5 }] });
    expect(response.seeds).toBeUndefined();
  });

  test('reads peers6 even if peers is invalid', () => {
    expect(parse({ peers: 'abc', peers6: goodV6 }).peers).toEqual([{ host: '::1', port: 5 }]);
  });

  test.each<[EncodableValue, string, RegExp]>([
    [{ 'failure reason': 'go away', peers: '' }, 'refused', /go away/],
    [{ 'failure reason': 5 }, 'refused', /no reason/],
    [[], 'malformed', /dictionary/],
  ])('rejects %j with the code %s', (response, code, message) => {
    expect(() => parse(response)).toThrow(
      expect.objectContaining({ code, message: expect.stringMatching(message) }),
    );
  });

  test('ignores a failure reason that is not text if the response lists peers', () => {
    expect(parse({ 'failure reason': 0, peers: [{ ip: '1.2.3.4', port: 5 }] }).peers).toHaveLength(1);
  });

  test('throws only TrackerError for corrupt responses', () => {
    const valid = encodeBencode({
      interval: 1800,
      peers: [{ ip: '1.2.3.4', port: 5 }],
      peers6: new Uint8Array(18),
    });
    const change = fc.tuple(fc.nat(valid.length - 1), fc.integer({ min: 0, max: 255 }));
    fc.assert(
      fc.property(fc.array(change, { maxLength: 3 }), (changes) => {
        const bytes = valid.slice();
        for (const [at, byte] of changes) bytes[at] = byte;
        try {
          parseAnnounceResponse(bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(TrackerError);
        }
      }),
      { numRuns: 1000 },
    );
  });
});

describe('announce', () => {
  const announceWith = (respond: () => Response | Promise<Response>) =>
    announce({ fetch: async () => respond() } as unknown as Http, 'http://t/announce', request);

  test('returns the parsed response', async () => {
    const body = encodeBencode({
      interval: 9,
      peers: Uint8Array.of(1, 1, 1, 1, 0, 1),
    }) as Uint8Array<ArrayBuffer>;
    expect(await announceWith(() => new Response(body))).toMatchObject({
      intervalMs: 9000,
      peers: [{ host: '1.1.1.1', port: 1 }],
    });
  });

  test('rejects with a TrackerError for each kind of failure', async () => {
    await expect(announceWith(() => new Response('no', { status: 404 }))).rejects.toMatchObject({
      code: 'http-status',
    });
    const banned = encodeBencode({ 'failure reason': 'banned' }) as Uint8Array<ArrayBuffer>;
    await expect(announceWith(() => new Response(banned, { status: 400 }))).rejects.toMatchObject({
      code: 'refused',
      message: 'The tracker refused: banned',
    });
    const noPeers = encodeBencode({ peers: '' }) as Uint8Array<ArrayBuffer>;
    await expect(announceWith(() => new Response(noPeers, { status: 500 }))).rejects.toMatchObject({
      code: 'http-status',
    });
    await expect(announceWith(() => new Response('<html>'))).rejects.toMatchObject({ code: 'malformed' });
    await expect(announceWith(() => new Response(null))).rejects.toMatchObject({ code: 'malformed' });
    await expect(
      announceWith(() => {
        throw new HostError('refused', 'http://user:secret@t/ is down');
      }),
    ).rejects.toMatchObject({
      code: 'unreachable',
      message: 'The tracker could not be reached: the connection was refused.',
    });
  });

  test('stops reading a response at the size limit', async () => {
    let sent = 0;
    let cancelled = false;
    const body = new ReadableStream<Uint8Array<ArrayBuffer>>({
      pull(controller) {
        sent += 65_536;
        controller.enqueue(new Uint8Array(65_536));
      },
      cancel() {
        cancelled = true;
      },
    });
    await expect(announceWith(() => new Response(body))).rejects.toMatchObject({ code: 'too-large' });
    expect(cancelled).toBe(true);
    expect(sent).toBeLessThan(2 * 1024 * 1024);
  });
});

test.each(['127.1', '127.000.000.001', '2130706433', '127.0.0.1\0'])('reads the peer address %j', (ip) => {
  const { peers } = parseAnnounceResponse(encodeBencode({ peers: [{ ip, port: 1 }] }));
  expect(peers).toEqual([{ host: '127.0.0.1', port: 1 }]);
});

test.each([
  ['a failure reason of 0', '14:failure reasoni0e'],
  ['a deeply nested field', `1:x${'l'.repeat(40)}${'e'.repeat(40)}`],
])('reads IPv6 peers beside %s', (_, field) => {
  const body = new TextEncoder().encode(`d${field}6:peers618:${'a'.repeat(18)}e`);
  expect(parseAnnounceResponse(body).peers).toHaveLength(1);
});

test.each(['-15536', '+50000'])('reads the port %s as other clients do', (port) => {
  const { peers } = parseAnnounceResponse(Buffer.from(`d5:peersld2:ip8:10.0.0.14:porti${port}eeee`));
  expect(peers).toEqual([{ host: '10.0.0.1', port: 50_000 }]);
});

test('invalid peers do not count towards the limit on host names', () => {
  const body = `d5:peersl${'d2:ip0:4:porti1ee'.repeat(20)}d2:ip4:seed4:porti1eeee`;
  expect(parseAnnounceResponse(Buffer.from(body)).peers).toEqual([{ host: 'seed', port: 1 }]);
});
