/** Checks an uploaded pack. It reads streams, so a large pack needs little memory. */

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { type Packs, plainPath } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { ProblemError } from '@skep/control-api';

type Bytes = AsyncIterable<Uint8Array>;

/** Applies before and after decompression. It is twice the limit of the `skep` command, because tar adds headers. */
const MAX_MIB = 512;
const MAX_ENTRIES = 1_000;
const MAX_PATH_LENGTH = 4_096;

/** Passes the bytes on. Throws ProblemError as soon as there are too many. */
export async function* withinLimit(bytes: Bytes): Bytes {
  let length = 0;
  for await (const chunk of bytes) {
    length += chunk.length;
    if (length > MAX_MIB * 2 ** 20) {
      const detail = `The pack holds more than ${MAX_MIB} MiB. Put large files into an image.`;
      throw new ProblemError({ code: 'too-large', detail });
    }
    yield chunk;
  }
}

export async function sha256Of(bytes: Bytes): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of bytes) hash.update(chunk);
  return hash.digest('hex');
}

/** Lists the files and folders that were given to `tar`, without the content of folders. Rejects with ProblemError. */
export async function readEntries(file: string, id: string): Promise<Packs> {
  try {
    return await pipeline(createReadStream(file), createGunzip(), withinLimit, (tar) => entriesOf(tar, id));
  } catch (error) {
    if (error instanceof ProblemError) throw error;
    const detail = `The pack is invalid (${messageOf(error)}). Create it with \`tar czf\`, and send it unchanged, as \`curl --data-binary\` does.`;
    throw new ProblemError({ code: 'bad-request', detail }, { cause: error });
  }
}

async function entriesOf(tar: Bytes, id: string): Promise<Packs> {
  const { createTarDecoder } = await import('modern-tar');
  const stream = Readable.toWeb(Readable.from(tar)) as ReadableStream;
  const items = stream.pipeThrough(createTarDecoder({ strict: true }));
  const entries = new Map<string, Packs[string]>();
  for await (const { header, body } of items) {
    if (header.name.length > MAX_PATH_LENGTH) throw new Error('a path is too long');
    if (/^\/|(^|\/)\.\.(\/|$)/.test(header.name)) throw new Error(`${header.name} is outside its folder`);
    const path = plainPath(header.name);
    const sha256 = await sha256Of(body);
    // Tar lists a folder before its content.
    if (path === '' || entries.keys().some((folder) => path.startsWith(`${folder}/`))) continue;
    entries.set(path, { id, sha256: header.type === 'file' ? sha256 : id });
    if (entries.size > MAX_ENTRIES) throw new Error(`it has more than ${MAX_ENTRIES} files outside folders`);
  }
  return Object.fromEntries(entries);
}
