/** Stands in for `node:crypto`. The browser's own hashes are asynchronous, so a simulation cannot use them. */
import { sha1 } from '@noble/hashes/legacy.js';
import { sha256, sha512 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';

const algorithms = { sha1, sha256, sha512 };

export function hash(algorithm: keyof typeof algorithms, data: string | Uint8Array, encoding?: 'buffer') {
  const digest = algorithms[algorithm](typeof data === 'string' ? utf8ToBytes(data) : data);
  return encoding === 'buffer' ? digest : bytesToHex(digest);
}
