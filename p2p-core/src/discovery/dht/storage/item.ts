/**
 * Items that the DHT stores (BEP 44). An immutable item is found under the hash of its value. A mutable item is
 * signed, and found under the hash of its public key and salt. Ed25519 needs no randomness, so simulated runs repeat.
 */
import { getPublicKey, hashes, sign, verify } from '@noble/ed25519';
import { sha512 } from '@noble/hashes/sha2.js';
import type { Compute } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { BencodeError, decodeBencode, encodeBencode } from '../../../wire/bencode.ts';
import { KRPC_PROTOCOL_ERROR, type KrpcItem, type RejectedQuery } from '../krpc.ts';

hashes.sha512 = sha512;

/** The size of the largest bencoded value in a DHT item (BEP 44). */
export const MAX_VALUE_BYTES = 1_000;

/** The size of the largest salt of a mutable item (BEP 44). */
export const MAX_SALT_BYTES = 64;

export interface ImmutableItem {
  /** One bencoded value of at most 1,000 bytes. */
  readonly value: Uint8Array;
  readonly seq?: undefined;
}

/** A signed value in the DHT, which the owner of the key can replace (BEP 44). */
export interface MutableItem {
  /** One bencoded value of at most 1,000 bytes. */
  readonly value: Uint8Array;
  /** An Ed25519 key of 32 bytes. */
  readonly publicKey: Uint8Array;
  /** At most 64 bytes. It lets one key sign many items. */
  readonly salt?: Uint8Array;
  /** The version, from 0 to 2^53 - 1. A higher one replaces a lower one. */
  readonly seq: number;
  /** 64 bytes. */
  readonly signature: Uint8Array;
}

/** A value in the DHT (BEP 44). An immutable item is found by its hash, and a mutable one by its key and salt. */
export type DhtItem = ImmutableItem | MutableItem;

/** Names an item: by its 20-byte target, or by its key and salt. An item with a salt needs the second form. */
export type ItemKey = { readonly target: Uint8Array } | Pick<MutableItem, 'publicKey' | 'salt'>;

/** The error with which a node rejects an item. */
export type Refusal = Pick<RejectedQuery, 'code' | 'reason'>;

const empty = new Uint8Array(0);

/** The 20 bytes under which the DHT stores an item (BEP 44). */
export function targetOf(compute: Compute, item: ItemKey | DhtItem): Uint8Array {
  if ('target' in item) return new Uint8Array(item.target);
  return compute.hash(
    'sha1',
    'publicKey' in item ? concatBytes([item.publicKey, item.salt ?? empty]) : item.value,
  );
}

/** The public key for a private key, which is 32 random bytes (RFC 8032). */
export function publicKeyOf(privateKey: Uint8Array): Uint8Array {
  return getPublicKey(privateKey);
}

/** Signs one version of a mutable item with a private key of 32 bytes (BEP 44). */
export function signItem(
  privateKey: Uint8Array,
  version: Pick<MutableItem, 'value' | 'salt' | 'seq'>,
): MutableItem {
  return {
    ...version,
    publicKey: publicKeyOf(privateKey),
    signature: sign(signedBytes(version), privateKey),
  };
}

function signedBytes({ value, salt, seq }: Pick<MutableItem, 'value' | 'salt' | 'seq'>): Uint8Array {
  const fields = encodeBencode({ salt: salt?.length ? salt : undefined, seq }).subarray(1, -1);
  return concatBytes([fields, encodeBencode('v'), value]);
}

/** Copies the untrusted fields of an item, or says why they are malformed. It does not check the signature. */
export function readItem({ value, publicKey, salt, seq, signature }: KrpcItem): DhtItem | Refusal {
  if (value !== undefined && value.length > MAX_VALUE_BYTES)
    return { code: 205, reason: `the value has more than ${MAX_VALUE_BYTES} bytes` };
  if (value === undefined || !isBencoded(value))
    return { code: KRPC_PROTOCOL_ERROR, reason: 'the value is not bencoded' };
  if (publicKey === undefined) return { value: new Uint8Array(value) };
  if (salt !== undefined && salt.length > MAX_SALT_BYTES)
    return { code: 207, reason: `the salt has more than ${MAX_SALT_BYTES} bytes` };
  if (publicKey.length !== 32 || signature?.length !== 64)
    return { code: KRPC_PROTOCOL_ERROR, reason: 'the key needs 32 bytes and the signature 64' };
  if (seq === undefined || !Number.isSafeInteger(seq) || seq < 0)
    return { code: KRPC_PROTOCOL_ERROR, reason: 'seq must be 0 to 2^53 - 1' };
  return {
    value: new Uint8Array(value),
    publicKey: new Uint8Array(publicKey),
    salt: salt && new Uint8Array(salt),
    seq,
    signature: new Uint8Array(signature),
  };
}

export const badSignature: Refusal = { code: 206, reason: 'the signature is wrong' };

/** Takes a few milliseconds. The strict rules reject weak keys, for which anyone could sign. */
export function hasValidSignature(item: MutableItem): boolean {
  return verify(item.signature, signedBytes(item), item.publicKey, { zip215: false });
}

/** Like `readItem`, but also checks the signature. */
export function checkItem(fields: KrpcItem): DhtItem | Refusal {
  const item = readItem(fields);
  return 'signature' in item && !hasValidSignature(item) ? badSignature : item;
}

function isBencoded(value: Uint8Array): boolean {
  try {
    decodeBencode(value, { tolerant: true });
    return true;
  } catch (error) {
    if (error instanceof BencodeError) return false;
    throw error;
  }
}
