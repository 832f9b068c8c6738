/** Fuzz targets for the bytes that peers send. */
import assert from 'node:assert/strict';
import type { Address, TcpConnection, TcpHandler } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { parseMetainfo } from '@skep/p2p-core/metainfo';
import * as wire from '@skep/p2p-core/wire';
import { Connector, type Endpoint } from '../../../p2p-core/src/encryption/connector.ts';
import { decodeCredit, encodeCredit } from '../../../p2p-core/src/reputation/credit-message.ts';
import type { ExtensionContext, ExtensionPeer } from '../../../p2p-core/src/torrent/extensions/extension.ts';
import {
  decodeMetadataMessage,
  encodeMetadataMessage,
} from '../../../p2p-core/src/torrent/extensions/ut-metadata.ts';
import { utPex } from '../../../p2p-core/src/torrent/extensions/ut-pex.ts';
import { HashServer } from '../../../p2p-core/src/torrent/hashes/hash-server.ts';
import { readRange, WebSeedError } from '../../../p2p-core/src/torrent/web-seeds/http-range.ts';
import { decodePacket, encodePacket } from '../../../p2p-core/src/utp/packet.ts';
import { decodeHashBody } from '../../../p2p-core/src/wire/hash-messages.ts';
import { rules } from '../../interop/libtorrent-rules.ts';
import type { Decoder } from './judge.ts';
import {
  assertAddresses,
  bencoded,
  bytes,
  filled,
  hex,
  host,
  partsOf,
  peer,
  roundTrip,
  text,
} from './tools.ts';

const infoHash = filled(20);
const plainHandshake = text(
  wire.encodeHandshake({
    infoHash,
    peerId: filled(20),
    supports: { extensions: true, fast: true, dht: true },
  }),
);

/** Feeds `input` to one side of an encrypted connection. Returns what it sent, and whether the stream opened. */
function negotiate(isOutgoing: boolean, input: Uint8Array, policy: 'prefer' | 'require' = 'require') {
  const result = { sent: '', isOpen: false, isClosed: false };
  const close = () => {
    result.isClosed = true;
  };
  const send = (sent: Uint8Array) => {
    result.sent += text(sent);
  };
  const tcp = { remote: peer, local: peer, send, destroy: close } as Partial<TcpConnection> as TcpConnection;
  const endpoint: Endpoint = {
    isClosed: false,
    attach() {},
    close,
    onClose: close,
    onBytes: ({ length }) => length >> 1,
    onOpen() {
      result.isOpen = true;
    },
  };
  let handler!: TcpHandler;
  const connectTcp = (_: Address, given: TcpHandler) => {
    handler = given;
    return tcp;
  };
  const connector = new Connector({ ...host, net: { ...host.net, connectTcp } }, policy);
  connector.serve(infoHash);
  if (isOutgoing) connector.connect(peer, endpoint, infoHash, {});
  else handler = connector.accept(tcp, endpoint);
  handler.onOpen?.();
  let pending: Uint8Array = new Uint8Array();
  for (const part of partsOf(input)) {
    if (result.isClosed) break;
    pending = concatBytes([pending, part]);
    const consumed = handler.onBytes(pending);
    assert.ok(
      consumed >= 0 && consumed <= pending.length,
      `It consumed ${consumed} of ${pending.length} bytes.`,
    );
    pending = pending.subarray(consumed);
  }
  return result;
}

// The keys never change, so a recorded handshake stays valid. In RC4, a changed byte changes only its plain byte.
const fromCaller = negotiate(true, bytes(negotiate(false, bytes(negotiate(true, bytes('')).sent)).sent)).sent;
const fromListener = negotiate(false, bytes(fromCaller)).sent;

export const peerDecoders: Record<string, Decoder> = {
  'peer-handshake': {
    samples: [plainHandshake],
    error: wire.WireError,
    check: (input) => roundTrip(input, wire.decodeHandshake, wire.encodeHandshake),
  },
  'peer-messages': {
    samples: [
      hex('00000000 00000001 00 00000001 0e 00000005 04 00000007 00000003 05 ff80 00000003 09 1ae1'),
      hex('0000000d 06 00000001 00004000 00004000 0000000a 07 00000001 00000000 61 00000004 14 00 6465'),
      hex('00000005 0d 00000001 00000005 11 00000002 0000000d 10 00000001 00000000 00000001 00000002 63 00'),
      hex(`00000031 15 ${'01'.repeat(48)} 00000051 16 ${'02'.repeat(80)} 00000031 17 ${'03'.repeat(48)}`),
    ],
    error: wire.WireError,
    check(input) {
      const cursor = { offset: 0 };
      for (;;) {
        const start = cursor.offset;
        const message = wire.decodeMessage(input, cursor);
        if (message === undefined) return start;
        assert.ok(cursor.offset > start && cursor.offset <= input.length, 'The cursor is wrong.');
        if (message.type === 'piece' || message.type === 'unknown') cursor.offset += message.length;
        else assert.equal(text(wire.encodeMessage(message)), text(input.subarray(start, cursor.offset)));
      }
    },
  },
  'hash-request': {
    // The root is left out, and is always that of a file with two pieces.
    samples: [hex('00000000 00000000 00000002 00000000')],
    async check(input) {
      if (input.length < 16) return false;
      const { info } = parseMetainfo(host.compute, bytes(rules.torrent['v2 file with a piece layer']));
      const { range } = decodeHashBody(21, concatBytes([info.v2!.files[0]!.root, input]));
      const nodes = await new HashServer(host.compute, info).answer(range, undefined);
      assert.ok((nodes?.length ?? 0) <= 64, 'The answer has more nodes than the tree.');
      return nodes;
    },
  },
  'web-seed-response': {
    // The lines are the status, `Content-Range`, `Retry-After` and the body.
    samples: ['206\nbytes 2-5/9\n\ncdef', '200\n\n1\nabcdefghi'],
    error: WebSeedError,
    async check(input) {
      const [, status, range, wait, body] = /^([245]\d\d)\n([ -~]*)\n([ -~]*)\n(.*)/s.exec(text(input)) ?? [];
      if (body === undefined || ['204', '205'].includes(status!)) return false;
      const init = { status: Number(status), headers: { 'content-range': range!, 'retry-after': wait! } };
      const http = { serve: host.http.serve, fetch: async () => new Response(bytes(body), init) };
      const net = { ...host.net, resolve: async (name: string) => [name] };
      const asked = { url: 'http://11.0.0.1/file', start: 2, length: 4 };
      let length = 0;
      for await (const part of readRange({ ...host, http, net }, asked, new AbortController().signal))
        length += part.length;
      assert.equal(length, asked.length);
      return true;
    },
  },
  'extension-handshake': {
    samples: [
      bencoded({ m: { ut_metadata: 1, ut_pex: 0 }, metadata_size: 9, p: 1, reqq: 250, v: 'Client 1' }),
    ],
    check(input) {
      // Tolerant decoding leaves invalid numbers in `fields`, and shortening `client` may split a character.
      const decode = (each: Uint8Array) => {
        const handshake = wire.decodeExtensionHandshake(each);
        return handshake && { ...handshake, fields: new Map(), client: handshake.client?.toWellFormed() };
      };
      return roundTrip(input, decode, wire.encodeExtensionHandshake);
    },
  },
  'ut-metadata': {
    samples: [
      `${bencoded({ msg_type: 1, piece: 0, total_size: 3 })}abc`,
      bencoded({ msg_type: 0, piece: 1 }),
    ],
    check: (input) => roundTrip(input, decodeMetadataMessage, encodeMetadataMessage),
  },
  'ut-pex': {
    samples: [
      bencoded({ added: filled(12, 11), 'added.f': filled(2), added6: filled(18, 32), dropped: '' }),
      bencoded({ added6: bytes(hex(`${'00'.repeat(10)} ffff 7e000001 1ae1`)) }),
    ],
    check(input) {
      const added: Address[] = [];
      const context = {
        host,
        info: () => ({ private: false }),
        addPeers: (all: Address[]) => added.push(...all),
      };
      const [session, sender] = [
        utPex.start(context as unknown as ExtensionContext),
        { address: peer } as ExtensionPeer,
      ];
      session.onHandshake!(sender, new Map());
      session.onMessage(sender, input);
      assertAddresses(added);
      assert.ok(added.length <= 200 && !added.some(({ host }) => /^(::ffff:)?127\.|^::1$/.test(host)));
      return added.length;
    },
  },
  'sk-credit': {
    samples: [bencoded({ p: filled(12, 11), p6: filled(18, 32), w: filled(3) })],
    // An IPv4-mapped address moves to the other list, so the order may change.
    check(input) {
      const sorted = (each: Uint8Array) =>
        decodeCredit(each)?.sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));
      return roundTrip(input, sorted, encodeCredit);
    },
  },
  'mse-listener': {
    samples: [fromCaller + plainHandshake, plainHandshake],
    check: (input) => negotiate(false, input, 'prefer').isOpen,
  },
  'mse-caller': { samples: [fromListener + plainHandshake], check: (input) => negotiate(true, input).isOpen },
  'utp-packet': {
    samples: [
      hex('4100 0001 00000002 00000003 00010000 0004 0005'),
      hex(`0101 ${'01'.repeat(18)} 0204 ff000000 0000 6162`),
    ],
    check: (input) =>
      input.length > 1_232 ? decodePacket(input) : roundTrip(input, decodePacket, encodePacket),
  },
};
