/**
 * The message of the `sk_credit` extension, a bencoded dictionary:
 * - `p`: compact IPv4 addresses, 6 bytes each.
 * - `p6`: compact IPv6 addresses, 18 bytes each.
 * - `w`: one byte of weight for each address, first those of `p`. Only the ratios of the weights matter.
 */

import { type Address, decodeCompactAddresses, encodeCompactAddress } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { bytesOf, encodeBencode } from '../wire/bencode.ts';
import { decodeExtensionDict } from '../wire/extension-messages.ts';

/** The name in the extension handshake. */
export const SK_CREDIT = 'sk_credit';
export const MAX_CREDITS = 50;
export const MAX_CREDIT_WEIGHT = 255;
const MAX_MESSAGE_BYTES = 4096;

/** The sender's statement that it received data from `address`. */
export interface Credit {
  readonly address: Address;
  /** A whole number from 1 to 255. */
  readonly weight: number;
}

/** Encodes any number of credits. Throws RangeError if an address is not an IP literal. */
export function encodeCredit(credits: readonly Credit[]): Uint8Array {
  const ipv4 = credits.filter(({ address }) => !address.host.includes(':'));
  const ipv6 = credits.filter(({ address }) => address.host.includes(':'));
  const compact = (list: Credit[]) => concatBytes(list.map(({ address }) => encodeCompactAddress(address)));
  return encodeBencode({
    p: compact(ipv4),
    p6: ipv6.length > 0 ? compact(ipv6) : undefined,
    w: Uint8Array.from([...ipv4, ...ipv6], ({ weight }) => weight),
  });
}

/** Returns undefined if the message is malformed, exceeds 4 KiB or names more than 50 peers. Never throws. */
export function decodeCredit(payload: Uint8Array): Credit[] | undefined {
  const dict = payload.length > MAX_MESSAGE_BYTES ? undefined : decodeExtensionDict(payload)?.dict;
  const weights = bytesOf(dict?.get('w'));
  if (weights === undefined || weights.length > MAX_CREDITS) return undefined;
  const ipv4 = bytesOf(dict!.get('p')) ?? new Uint8Array();
  const ipv6 = bytesOf(dict!.get('p6')) ?? new Uint8Array();
  if (ipv4.length / 6 + ipv6.length / 18 !== weights.length) return undefined;
  const addresses = [...decodeCompactAddresses(ipv4, 4), ...decodeCompactAddresses(ipv6, 6)];
  if (addresses.length !== weights.length) return undefined;
  return addresses
    .map((address, at) => ({ address, weight: weights[at]! }))
    .filter(({ weight }) => weight > 0);
}
