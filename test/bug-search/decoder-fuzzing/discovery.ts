/** Fuzz targets for the DHT, trackers, local discovery and routers. */
import assert from 'node:assert/strict';
import type { Address, Host, HttpHandler, UdpHandler } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { createDht } from '../../../p2p-core/src/discovery/dht/index.ts';
import { decodeKrpc, encodeKrpc } from '../../../p2p-core/src/discovery/dht/krpc.ts';
import { readItem } from '../../../p2p-core/src/discovery/dht/storage/item.ts';
import {
  formatMutableLink,
  parseMutableLink,
  readTorrentPointer,
} from '../../../p2p-core/src/discovery/dht/storage/mutable-torrent.ts';
import { Tokens } from '../../../p2p-core/src/discovery/dht/storage/tokens.ts';
import { decodeLocalAnnounce, encodeLocalAnnounce } from '../../../p2p-core/src/discovery/local/announce.ts';
import {
  announce,
  parseAnnounceResponse,
  scrape,
  startTracker,
  TrackerError,
} from '../../../p2p-core/src/discovery/tracker/index.ts';
import { decodeNatPmp, decodePcp } from '../../../p2p-core/src/port-mapping/pcp.ts';
import { decodeLocation, decodeServices } from '../../../p2p-core/src/port-mapping/upnp.ts';
import type { Decoder } from './judge.ts';
import { assertAddresses, bencoded, bytes, filled, hex, host, peer, roundTrip, text } from './tools.ts';

const id = filled(20);
const local = { host: '10.0.0.1', port: 6881 };

/** A Host whose time stands still, and whose only partner is the fuzzer. */
function wiredHost(onSend: (message: Uint8Array) => void = () => {}) {
  const wires = { receive: (() => {}) as UdpHandler, serve: undefined as HttpHandler | undefined, sent: 0 };
  const send = (message: Uint8Array) => {
    wires.sent++;
    onSend(message);
  };
  const wired: Host = {
    ...host,
    clock: { now: () => 0, wallTime: () => 0, setTimer: () => ({ cancel() {} }) },
    // A constant makes the tracker accept the connection id 0.
    compute: { ...host.compute, hmacSha256: () => new Uint8Array(32) },
    net: {
      ...host.net,
      resolve: async (name) => [name],
      async bindUdp(_: Address, onMessage: UdpHandler) {
        wires.receive = onMessage;
        return { local, send, close() {} };
      },
    },
    http: {
      ...host.http,
      async serve(_, handler) {
        wires.serve = handler;
        return { local, close: async () => {} };
      },
    },
  };
  return { wired, wires };
}

const query = (q: string, a: object) => bencoded({ t: 'aa', y: 'q', q, a: { id, ...a } });
const token = new Tokens(host).issue(peer.host, 0).slice();
const item = { k: filled(32), seq: 1, sig: filled(64), v: { ih: id } };
const queries = [
  query('ping', {}),
  query('find_node', { target: id, want: ['n4', 'n6'] }),
  query('get_peers', { info_hash: id, scrape: 1, noseed: 1 }),
  query('announce_peer', { info_hash: id, port: 1, token, implied_port: 1, seed: 1 }),
  query('sample_infohashes', { target: id }),
  query('get', { target: id, seq: 1 }),
  query('put', { token, v: ['text', 1] }),
  query('put', { token, ...item, salt: 'salt', cas: 0 }),
];
const found = { id, nodes: filled(52), nodes6: filled(38), token: 'token', values: [filled(6), filled(18)] };

export const discoveryDecoders: Record<string, Decoder> = {
  krpc: {
    samples: [
      ...queries,
      bencoded({
        t: 'aa',
        y: 'r',
        ip: filled(6),
        r: { ...found, samples: filled(40), num: 2, interval: 60 },
      }),
      bencoded({ t: 'aa', y: 'r', r: { id, ...item, BFsd: filled(256), BFpe: filled(256) } }),
      bencoded({ t: 'aa', y: 'e', e: [201, 'failed'] }),
    ],
    check(input) {
      const decode = (each: Uint8Array) => {
        const message = decodeKrpc(each);
        // The encoder writes only ASCII text.
        if (message?.kind === 'error') return { ...message, message: '' };
        return message?.kind === 'rejected' ? undefined : message;
      };
      return input.length > 1_000 ? decode(input) : roundTrip(input, decode, encodeKrpc);
    },
  },
  'dht-node': {
    samples: queries,
    async check(input) {
      const { wired, wires } = wiredHost((sent) =>
        assert.ok(sent.length <= 1_500, 'The response is too long.'),
      );
      const dht = await createDht({ host: wired }, { local, bootstrap: [], snapshot: input });
      wires.receive(input, peer);
      dht.close();
      return wires.sent;
    },
  },
  'mutable-torrent': {
    samples: [`magnet:?xs=urn:btpk:${'ab'.repeat(32)}&s=6162`, bencoded({ ih: id })],
    check(input) {
      const pointer = 'code' in readItem({ value: input }) ? undefined : readTorrentPointer(input);
      return pointer ?? roundTrip(text(input), parseMutableLink, formatMutableLink);
    },
  },
  'http-tracker-response': {
    samples: [
      bencoded({
        interval: 60,
        'min interval': 9,
        complete: 1,
        peers: filled(12),
        peers6: filled(18),
        'tracker id': 'i',
      }),
      bencoded({
        peers: [
          { ip: '10.0.0.1', port: 1 },
          { ip: 'p.example', port: '2' },
        ],
        'warning message': 'w',
      }),
    ],
    error: TrackerError,
    check(input) {
      const { peers } = parseAnnounceResponse(input);
      assertAddresses(peers);
      return peers.length;
    },
  },
  'http-scrape-response': {
    samples: [bencoded({ files: { [text(id)]: { complete: 1, incomplete: 2, downloaded: 3 } } })],
    error: TrackerError,
    check(input) {
      const http = { serve: host.http.serve, fetch: async () => new Response(input.slice()) };
      return scrape({ ...host, http }, 'http://10.0.0.1/announce', id);
    },
  },
  'udp-tracker-response': {
    // The first 16 bytes answer `connect`, and the rest answers the announce.
    samples: [
      hex('00000000 07070707 0000000000000001 00000001 07070707 0000003c 00000001 00000002 0a0000011ae1'),
    ],
    error: TrackerError,
    async check(input) {
      const answers = [input.subarray(0, 16), input.subarray(16)];
      const { wired, wires } = wiredHost(() => wires.receive(answers.shift() ?? input, peer));
      const silence = new AbortController();
      setImmediate(() => silence.abort());
      const request = {
        infoHash: id,
        peerId: id,
        port: 1,
        uploadedBytes: 0,
        downloadedBytes: 0,
        leftBytes: 0,
      };
      const { peers } = await announce(wired, 'udp://10.0.0.2:1', request, { signal: silence.signal });
      assertAddresses(peers);
      return peers.length;
    },
  },
  'http-tracker-request': {
    samples: [
      `announce?info_hash=${'%61'.repeat(20)}&port=1&left=0&numwant=5&event=completed`,
      `scrape?info_hash=${text(id)}`,
    ],
    async check(input) {
      const { wired, wires } = wiredHost();
      await startTracker({ host: wired }, { listen: local });
      const response = await wires.serve!(new Request(`http://10.0.0.1/${text(input)}`), peer);
      return response.ok && !(await response.text()).includes('failure');
    },
  },
  'udp-tracker-request': {
    samples: [
      hex('0000041727101980 00000000 00000001'),
      hex(`0000000000000000 00000001 00000001 ${'61'.repeat(40)} ${'00'.repeat(36)} ffffffff 1ae1 0202 2f61`),
      hex(`0000000000000000 00000002 00000001 ${'61'.repeat(40)}`),
    ],
    async check(input) {
      let answer: Uint8Array = new Uint8Array();
      const { wired, wires } = wiredHost((sent) => {
        answer = sent;
      });
      await startTracker({ host: wired }, { listen: local });
      wires.receive(input, peer);
      const isConnected = input.subarray(0, 8).every((byte) => byte === 0);
      assert.ok(isConnected || answer.length <= input.length, 'The tracker amplifies forged requests.');
      return answer[3]! < 3;
    },
  },
  'local-discovery': {
    samples: [text(encodeLocalAnnounce(peer, { port: 1, infoHashes: ['ab'.repeat(20)], cookie: 'c' }))],
    check: (input) => roundTrip(input, decodeLocalAnnounce, (each) => encodeLocalAnnounce(peer, each)),
  },
  'pcp-and-nat-pmp': {
    samples: [
      hex(`02810000 00001c20 ${'00'.repeat(34)} 1ae1 ${'00'.repeat(16)}`),
      hex('0082 0000 00000001 0000 1ae1 00001c20'),
    ],
    check(input) {
      const sent = concatBytes([bytes('\0\x02'), new Uint8Array(58)]);
      return [decodePcp(input, sent), decodeNatPmp(input, sent)].some((grant) => typeof grant === 'object');
    },
  },
  upnp: {
    samples: [
      'HTTP/1.1 200 OK\r\nLOCATION: http://10.0.0.1:5000/root.xml\r\n\r\n',
      '<URLBase>http://10.0.0.1/a/</URLBase><service><serviceType>urn:schemas-upnp-org:service:WANIPConnection:1' +
        '</serviceType><controlURL>ctl?a&amp;b</controlURL></service>',
    ],
    check(input) {
      const services = decodeServices(text(input), `http://${local.host}/`);
      const urls = [decodeLocation(input, local.host) ?? [], services.map(({ url }) => url)].flat();
      for (const url of urls) assert.equal(new URL(url).hostname, local.host);
      return urls.length;
    },
  },
};
