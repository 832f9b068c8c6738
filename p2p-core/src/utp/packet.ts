/** The uTP packet format (BEP 29). */

export const DATA = 0;
export const FIN = 1;
/** An acknowledgement without data. It uses up no sequence number. */
export const STATE = 2;
export const RESET = 3;
export const SYN = 4;

const VERSION = 1;
const HEADER_BYTES = 20;
const SELECTIVE_ACK = 1;
/** With the IPv6 and UDP headers, a packet has 1,280 bytes. Nearly every path carries that in one piece. */
export const MAX_PAYLOAD_BYTES = 1_232 - HEADER_BYTES;
export const noBytes = new Uint8Array();

export interface Packet {
  readonly type: number;
  readonly connectionId: number;
  /** The sender's clock in microseconds, modulo 2^32. */
  readonly timestamp: number;
  /** The arrival time of the sender's latest incoming packet, minus its timestamp. 0 if there was none. */
  readonly timestampDifference: number;
  /** Free space in the sender's receive buffer. */
  readonly windowBytes: number;
  readonly seq: number;
  /** The last sequence number that arrived in order. */
  readonly ack: number;
  /** Bit `n` is set if packet `ack + 2 + n` has arrived. The lowest bit of each byte comes first. */
  readonly selectiveAck: Uint8Array;
  readonly payload: Uint8Array;
}

/** Returns how far sequence number `to` is ahead of `from`, from -32,768 to 32,767. */
export function distance(from: number, to: number): number {
  return ((to - from) << 16) >> 16;
}

/** Converts milliseconds to a packet's timestamp. */
export function timestampOf(nowMs: number): number {
  return (nowMs * 1000) >>> 0;
}

/** Encodes a packet of at most 1,232 bytes. The result is valid only until the next call. */
export function encodePacket(packet: Packet): Uint8Array {
  const { selectiveAck, payload } = packet;
  let at = HEADER_BYTES;
  output[0] = (packet.type << 4) | VERSION;
  output[1] = selectiveAck.length > 0 ? SELECTIVE_ACK : 0;
  fields.setUint16(2, packet.connectionId);
  fields.setUint32(4, packet.timestamp);
  fields.setUint32(8, packet.timestampDifference);
  fields.setUint32(12, packet.windowBytes);
  fields.setUint16(16, packet.seq);
  fields.setUint16(18, packet.ack);
  if (selectiveAck.length > 0) {
    output[at++] = 0;
    output[at++] = selectiveAck.length;
    output.set(selectiveAck, at);
    at += selectiveAck.length;
  }
  output.set(payload, at);
  return output.subarray(0, at + payload.length);
}

const output = new Uint8Array(HEADER_BYTES + MAX_PAYLOAD_BYTES);
const fields = new DataView(output.buffer);

/**
 * Returns undefined unless `bytes` is a valid packet. A DHT message never is, because it starts with `d`. Skips
 * unknown extensions. The result shares memory with `bytes`.
 */
export function decodePacket(bytes: Uint8Array): Packet | undefined {
  if (bytes.length < HEADER_BYTES || (bytes[0]! & 15) !== VERSION || bytes[0]! >> 4 > SYN) return undefined;
  let selectiveAck: Uint8Array = noBytes;
  let at = HEADER_BYTES;
  for (let extension = bytes[1]; extension !== 0; ) {
    const end = at + 2 + (bytes[at + 1] ?? 0);
    if (end > bytes.length) return undefined;
    if (extension === SELECTIVE_ACK) selectiveAck = bytes.subarray(at + 2, end);
    extension = bytes[at];
    at = end;
  }
  return {
    type: bytes[0]! >> 4,
    connectionId: uint16(bytes, 2),
    timestamp: uint32(bytes, 4),
    timestampDifference: uint32(bytes, 8),
    windowBytes: uint32(bytes, 12),
    seq: uint16(bytes, 16),
    ack: uint16(bytes, 18),
    selectiveAck,
    payload: bytes.subarray(at),
  };
}

const uint16 = (bytes: Uint8Array, at: number) => (bytes[at]! << 8) | bytes[at + 1]!;
const uint32 = (bytes: Uint8Array, at: number) => uint16(bytes, at) * 2 ** 16 + uint16(bytes, at + 2);
