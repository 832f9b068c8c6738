/** The torrents of the memory load. The node and the attackers both derive them from this file. */
import { hash } from 'node:crypto';
import { encodeBencode } from '@skep/p2p-core/wire';

export const MiB = 2 ** 20;
const sha1 = (bytes: Uint8Array | string) => hash('sha1', bytes, 'buffer');

/** Describes one file of zeros. */
function zeros(name: string, pieceLength: number, pieceCount: number) {
  const pieces = Buffer.concat(Array(pieceCount).fill(sha1(new Uint8Array(pieceLength))));
  const length = pieceLength * pieceCount;
  const info = { length, name, 'piece length': pieceLength, pieces };
  return { name, length, pieceLength, infoHash: sha1(encodeBencode(info)), file: encodeBencode({ info }) };
}

export const downloads = Array.from({ length: 40 }, (_, at) => zeros(`download-${at}`, 2 * MiB, 100));
export const seeds = Array.from({ length: 30 }, (_, at) => zeros(`seed-${at}`, MiB, 4));
export const magnets = Array.from({ length: 14 }, (_, at) => ({ infoHash: sha1(`magnet-${at}`) }));
