import { fromHex, toHex } from '@skep/host/bytes';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { DATA, decodePacket, distance, encodePacket, noBytes, STATE, SYN, timestampOf } from './packet.ts';

const bytesOf = (hex: string) => fromHex(hex.replaceAll(' ', ''))!;
const FIELDS = '1234 fffffffe 80000001 00100000 ffff 0102';
const header = {
  connectionId: 0x1234,
  timestamp: 0xfffffffe,
  timestampDifference: 0x80000001,
  windowBytes: 2 ** 20,
  seq: 0xffff,
  ack: 0x0102,
  selectiveAck: noBytes,
  payload: noBytes,
};

test.each([
  [`41 00 ${FIELDS}`, { type: SYN }],
  [`01 00 ${FIELDS} 6869`, { type: DATA, payload: bytesOf('6869') }],
  [`21 01 ${FIELDS} 00 04 05000080`, { type: STATE, selectiveAck: bytesOf('05000080') }],
])('encodes and decodes %s', (hex, fields) => {
  expect(toHex(encodePacket({ ...header, ...fields }))).toBe(toHex(bytesOf(hex)));
  expect(decodePacket(bytesOf(hex))).toEqual({ ...header, ...fields });
});

test('skips unknown extensions', () => {
  const packet = decodePacket(bytesOf(`01 03 ${FIELDS} 01 02 aaaa 02 04 01000000 00 00 68`));
  expect(packet).toMatchObject({ selectiveAck: bytesOf('01000000'), payload: bytesOf('68') });
});

test.each([
  ['a short header', `01 00 ${FIELDS.slice(0, -2)}`],
  ['another version', `02 00 ${FIELDS}`],
  ['an unknown type', `51 00 ${FIELDS}`],
  ['a missing extension', `21 01 ${FIELDS}`],
  ['a truncated extension', `21 01 ${FIELDS} 00 04 050000`],
  ['a DHT message', toHex(new TextEncoder().encode('d1:ad2:id20:abcdefghij0123456789e1:q4:pinge'))],
])('rejects %s', (_, hex) => {
  expect(decodePacket(bytesOf(hex))).toBeUndefined();
});

test('any chain of extensions ends inside the packet', () => {
  const tails = fc.uint8Array({ max: 5, maxLength: 20 });
  fc.assert(
    fc.property(tails, (tail) => {
      const packet = decodePacket(Uint8Array.of(...bytesOf(`01 01 ${FIELDS}`), ...tail));
      return packet === undefined || packet.selectiveAck.length + packet.payload.length + 2 <= tail.length;
    }),
  );
});

test('sequence numbers and timestamps wrap around', () => {
  expect([distance(65_535, 1), distance(1, 65_535), distance(7, 7)]).toEqual([2, -2, 0]);
  expect(timestampOf(4_294_968)).toBe(704);
});
