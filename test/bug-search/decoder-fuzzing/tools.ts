/** Helpers for the table of decoders. */
import assert from 'node:assert/strict';
import type { Address, Host } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { type EncodableValue, encodeBencode } from '@skep/p2p-core/wire';

/** A Host without chance, so that an input always has the same effect. */
export const host: Host = {
  ...createNodeHost({ isOffline: true }),
  random: { bytes: (length) => new Uint8Array(length).fill(7), float: () => 0 },
};

export const text = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1');
export const bytes = (latin1: string) => new Uint8Array(Buffer.from(latin1, 'latin1'));
export const bencoded = (value: EncodableValue) => text(encodeBencode(value));
export const hex = (digits: string) => Buffer.from(digits.replaceAll(' ', ''), 'hex').toString('latin1');
export const filled = (length: number, value = 0x61) => new Uint8Array(length).fill(value);
export const peer: Address = { host: '10.0.0.2', port: 6881 };

/** Asserts that a decoded value survives encoding and decoding. Returns the value. */
export function roundTrip<T, Input>(
  input: Input,
  decode: (input: Input) => T | undefined,
  encode: (value: T) => Input,
): T | undefined {
  // Copy the value, because some codecs reuse their buffers.
  const value = structuredClone(decode(input));
  if (value === undefined) return undefined;
  try {
    assert.deepEqual(structuredClone(decode(encode(value))), value);
  } catch (cause) {
    // Even the documented error is a finding here.
    assert.fail(`The round trip is broken: ${(cause as Error).message}`);
  }
  return value;
}

export function assertAddresses(addresses: readonly Address[]): void {
  for (const { host, port } of addresses) {
    assert.match(host, /^[\w.:-]+$/);
    assert.ok(Number.isInteger(port) && port > 0 && port < 65_536, `The port ${port} is invalid.`);
  }
}

/** Cuts `input` into at most 64 parts, as a network might. */
export function partsOf(input: Uint8Array): Uint8Array[] {
  const size = Math.max(1 + (input.length % 97), input.length >> 6);
  return Array.from({ length: Math.ceil(input.length / size) }, (_, at) =>
    input.slice(at * size, (at + 1) * size),
  );
}
