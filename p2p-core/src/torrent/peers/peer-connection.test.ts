import type { Clock, TcpConnection } from '@skep/host';
import { expect, test } from 'vitest';
import { HEADROOM, Inbox } from '../../../../host/src/node/net/inbox.ts';
import { encodeHandshake, encodeMessage } from '../../wire/peer-messages.ts';
import { MAX_STATE_MESSAGES, MAX_UNREAD_BYTES, PeerConnection, type PeerSession } from './peer-connection.ts';

const supports = { extensions: true, fast: true, dht: false };

test('disconnects a peer that does not read our responses', () => {
  const clock = { now: () => 0, wallTime: () => 0, setTimer: () => ({ cancel: () => {} }) } satisfies Clock;
  let sent = 0;
  let isDestroyed = false;
  let queuedBytes = 0;
  const tcp = {
    highWaterBytes: 1000,
    get queuedBytes() {
      return queuedBytes;
    },
    send: () => void sent++,
    destroy: () => {
      isDestroyed = true;
    },
  } as unknown as TcpConnection;
  const connection = new PeerConnection(
    { clock },
    { peerId: new Uint8Array(20), supports, welcome: () => expect.unreachable() },
  );
  connection.attach(tcp);
  const answer = () => connection.sendBytes(new Uint8Array(MAX_UNREAD_BYTES / 4));
  for (let turn = 0; turn < 9; turn++) answer();
  queuedBytes = 1000;
  for (let turn = 0; turn < 4; turn++) answer();
  queuedBytes = 999;
  answer();
  queuedBytes = 1000;
  for (let turn = 0; turn < 4; turn++) answer();
  expect(isDestroyed).toBe(false);
  const before = sent;
  answer();
  expect(isDestroyed).toBe(true);
  expect(sent).toBe(before);
});

test('destroys the connection if a rejected peer does not close it', () => {
  const timers = new Set<() => void>();
  const setTimer = (_delayMs: number, callback: () => void) => {
    timers.add(callback);
    return { cancel: () => void timers.delete(callback) };
  };
  const calls: string[] = [];
  const tcp = {
    send: () => {},
    close: () => void calls.push('close'),
    destroy: () => void calls.push('destroy'),
  } as unknown as TcpConnection;
  const clock = { now: () => 0, wallTime: () => 0, setTimer } satisfies Clock;
  const connection = new PeerConnection(
    { clock },
    { peerId: new Uint8Array(20), supports, welcome: () => 'The peer is already connected.' },
  );
  connection.attach(tcp);
  const handshake = encodeHandshake({ infoHash: new Uint8Array(20), peerId: new Uint8Array(20), supports });
  connection.onBytes(handshake);
  expect(calls).toEqual(['close']);
  for (const callback of timers) callback();
  expect(calls).toEqual(['close', 'destroy']);
});

test('disconnects a peer that floods us with interest messages', () => {
  const clock = { now: () => 0, wallTime: () => 0, setTimer: () => ({ cancel: () => {} }) } satisfies Clock;
  const calls: string[] = [];
  const tcp = { send: () => {}, destroy: () => void calls.push('destroy') } as unknown as TcpConnection;
  const received: string[] = [];
  const session = {
    onMessage: ({ type }: { type: string }) => void received.push(type),
    onTurnEnd: () => {},
  } as unknown as PeerSession;
  const connection = new PeerConnection(
    { clock },
    { peerId: new Uint8Array(20), supports, welcome: () => session },
  );
  connection.attach(tcp);
  connection.onBytes(encodeHandshake({ infoHash: new Uint8Array(20), peerId: new Uint8Array(20), supports }));
  const both = Buffer.concat([
    encodeMessage({ type: 'interested' }),
    encodeMessage({ type: 'not-interested' }),
  ]);
  const many = (count: number) => Buffer.concat(Array.from({ length: count / 2 }, () => both));
  for (let second = 0; second < 3; second++) {
    connection.onBytes(many(MAX_STATE_MESSAGES));
    connection.tick(0);
  }
  expect(calls).toEqual([]);
  connection.onBytes(many(2 * MAX_STATE_MESSAGES));
  expect(calls).toEqual(['destroy']);
  expect(received).toHaveLength(4 * MAX_STATE_MESSAGES);
});

// The end of a turn may search all pieces for every peer.
test.each([
  ['unknown', Uint8Array.of(0, 0, 0, 2, 99, 0)],
  ['piece', Uint8Array.of(0, 0, 0, 10, 7, ...new Uint8Array(9))],
])('many tiny %s messages in one read do not each end a turn', (_, message) => {
  const clock = { now: () => 0, wallTime: () => 0, setTimer: () => ({ cancel: () => {} }) } satisfies Clock;
  let turns = 0;
  const session = { onBlock: () => undefined, onTurnEnd: () => void turns++ } as unknown as PeerSession;
  const connection = new PeerConnection(
    { clock },
    { peerId: new Uint8Array(20), supports, welcome: () => session },
  );
  const inbox = new Inbox(connection, () => true);
  connection.attach({
    send: () => {},
    receivePayload: inbox.receivePayload.bind(inbox),
  } as unknown as TcpConnection);
  const handshake = encodeHandshake({ infoHash: new Uint8Array(20), peerId: new Uint8Array(20), supports });
  const buffer = Buffer.concat([new Uint8Array(HEADROOM), handshake, ...Array(500).fill(message)]);
  inbox.feedRead(buffer, buffer.length - HEADROOM);
  expect(turns).toBe(1);
});

test.each([
  [false, 1],
  [true, 0],
])('a peer whose fast extension is %s gets %i early keep-alives, which rTorrent needs', (fast, count) => {
  const clock = { now: () => 0, wallTime: () => 0, setTimer: () => ({ cancel: () => {} }) } satisfies Clock;
  const session = { onTurnEnd: () => {} } as PeerSession;
  const [infoHash, peerId] = [new Uint8Array(20), new Uint8Array(20)];
  const connection = new PeerConnection({ clock }, { infoHash, peerId, supports, welcome: () => session });
  const sent: Uint8Array[] = [];
  connection.attach({ send: (bytes: Uint8Array) => void sent.push(bytes) } as unknown as TcpConnection);
  connection.onBytes(encodeHandshake({ infoHash, peerId, supports: { ...supports, fast } }));
  for (const nowMs of [5_000, 10_000]) connection.tick(nowMs);
  expect(sent).toEqual(Array(count).fill(new Uint8Array(4)));
});
