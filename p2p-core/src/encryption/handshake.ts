/**
 * The handshake of message stream encryption (MSE), as specified by Vuze and implemented by libtorrent. It hides a
 * connection from simple traffic filters. It does not authenticate peers, and anyone who knows the infohash can
 * intercept it.
 *
 * Each side is a generator that yields the input it needs next. It throws WireError if the input is invalid.
 */

import { type Host, randomInt } from '@skep/host';
import { concatBytes, equalBytes, fromHex, toHex } from '@skep/host/bytes';
import { WireError } from '../wire/peer-messages.ts';
import { Rc4 } from './rc4.ts';

const prime = BigInt(
  '0xFFFFFFFFFFFFFFFFC90FDAA22168C234C4C6628B80DC1CD129024E088A67CC74020BBEA63B139B22514A08798E3404DD' +
    'EF9519B3CD3A431B302B0A6DF25F14374FE1356D6D51C245E485B576625E7EC6F44C42E9A63A36210000000000090563',
);
const KEY_BYTES = 96;
export const MAX_PADDING_BYTES = 512;
/** The verification constant. */
const vc = new Uint8Array(8);
/** The bits of `crypto_provide` and `crypto_select`. */
const PLAIN = 1;
const RC4 = 2;

/** A number of bytes, or a marker that follows some padding. */
export type Need = number | Uint8Array;
export type Handshake = Generator<Need, Agreement, Uint8Array>;

export interface Agreement {
  /** Undefined if the rest of the stream is plain. */
  readonly ciphers: { readonly sending: Rc4; readonly receiving: Rc4 } | undefined;
  /** The decrypted start of the stream, which came with the handshake. */
  readonly initial: Uint8Array;
}

export interface Side {
  readonly host: Pick<Host, 'compute' | 'random'>;
  readonly send: (bytes: Uint8Array) => void;
  /** Whether the stream may be plain after the handshake. */
  readonly allowsPlain: boolean;
}

/** The name under which a caller asks for a torrent, in hex. */
export const obfuscatedName = (host: Side['host'], infoHash: Uint8Array): string =>
  toHex(hash(host, 'req2', infoHash));

export function* initiate({ host, send, allowsPlain }: Side, infoHash: Uint8Array): Handshake {
  const exponent = sendKey(host, send);
  const secret = secretOf(yield KEY_BYTES, exponent);
  const [sending, receiving] = [
    cipher(host, 'keyA', secret, infoHash),
    cipher(host, 'keyB', secret, infoHash),
  ];
  const offered = allowsPlain ? PLAIN | RC4 : RC4;
  const name = xor(hash(host, 'req2', infoHash), hash(host, 'req3', secret));
  // The last four bytes are the lengths of the padding and of the initial payload.
  const offer = concatBytes([vc, Uint8Array.of(0, 0, 0, offered, 0, 0, 0, 0)]);
  send(concatBytes([hash(host, 'req1', secret), name, sending.apply(offer)]));
  yield receiving.apply(vc);
  const selected = (yield* readMethods(receiving)) & offered;
  if (selected === 0) throw failure('The peer chose a method of encryption that we did not offer.');
  return { ciphers: selected & RC4 ? { sending, receiving } : undefined, initial: new Uint8Array() };
}

/** `find` returns the infohash with this `obfuscatedName`. Like libtorrent, we choose a plain stream if we can. */
export function* respond(
  { host, send, allowsPlain }: Side,
  find: (name: string) => Uint8Array | undefined,
): Handshake {
  const theirKey = yield KEY_BYTES;
  const secret = secretOf(theirKey, sendKey(host, send));
  yield hash(host, 'req1', secret);
  const infoHash = find(toHex(xor(yield 20, hash(host, 'req3', secret))));
  if (infoHash === undefined) throw failure('The peer requested an unknown torrent.');
  const [receiving, sending] = [
    cipher(host, 'keyA', secret, infoHash),
    cipher(host, 'keyB', secret, infoHash),
  ];
  if (!equalBytes(receiving.apply(yield vc.length), vc)) throw failure('The peer used the wrong key.');
  const offered = yield* readMethods(receiving);
  const selected = allowsPlain && offered & PLAIN ? PLAIN : offered & RC4;
  if (selected === 0) throw failure('The peer offered no acceptable method of encryption.');
  const initial = receiving.apply(yield lengthIn(receiving.apply(yield 2)));
  send(sending.apply(concatBytes([vc, Uint8Array.of(0, 0, 0, selected, 0, 0)])));
  return { ciphers: selected === RC4 ? { sending, receiving } : undefined, initial };
}

/** Reads the bits of the methods, and skips the padding after them. */
function* readMethods(receiving: Rc4): Generator<Need, number, Uint8Array> {
  const fields = receiving.apply(yield 6);
  const padding = lengthIn(fields.subarray(4));
  if (padding > MAX_PADDING_BYTES) throw failure('The peer sent too much padding.');
  receiving.apply(yield padding);
  return fields[3]!;
}

/** Sends a Diffie-Hellman public key with padding, and returns the private key. */
function sendKey({ random }: Side['host'], send: Side['send']): bigint {
  const exponent = toNumber(random.bytes(20));
  send(concatBytes([toKey(power(2n, exponent)), random.bytes(randomInt(random, MAX_PADDING_BYTES + 1))]));
  return exponent;
}

function secretOf(theirKey: Uint8Array, exponent: bigint): Uint8Array {
  const base = toNumber(theirKey);
  // With these keys, everybody would know the secret.
  if (base < 2n || base > prime - 2n) throw failure('The peer sent an invalid key.');
  return toKey(power(base, exponent));
}

function power(base: bigint, exponent: bigint): bigint {
  let result = 1n;
  for (const bit of exponent.toString(2)) {
    result = (result * result) % prime;
    if (bit === '1') result = (result * base) % prime;
  }
  return result;
}

function cipher(host: Side['host'], label: string, secret: Uint8Array, infoHash: Uint8Array): Rc4 {
  const rc4 = new Rc4(hash(host, label, secret, infoHash));
  rc4.apply(new Uint8Array(1_024));
  return rc4;
}

const hash = ({ compute }: Side['host'], label: string, ...parts: Uint8Array[]) =>
  compute.hash('sha1', concatBytes([new TextEncoder().encode(label), ...parts]));
const xor = (one: Uint8Array, other: Uint8Array) => one.map((byte, at) => byte ^ other[at]!);
const lengthIn = (bytes: Uint8Array) => (bytes[0]! << 8) | bytes[1]!;
const toNumber = (bytes: Uint8Array) => BigInt(`0x${toHex(bytes)}`);
const toKey = (value: bigint) => fromHex(value.toString(16).padStart(2 * KEY_BYTES, '0'))!;
export const failure = (message: string) => new WireError('bad-handshake', message);
