/** Checks an uploaded pack. It reads streams, so a large pack needs little memory. */

import { createHash, hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { type Packs, plainPath } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { ProblemError } from '@skep/control-api';
import { targetOf } from '@skep/host';

type Bytes = AsyncIterable<Uint8Array>;

/** Applies before and after decompression. It is twice the limit of the `skep` command, because tar adds headers. */
const MAX_MIB = 512;
const MAX_ENTRIES = 1_000;
const MAX_LINKS = 20_000;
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
  const digest = createHash('sha256');
  for await (const chunk of bytes) digest.update(chunk);
  return digest.digest('hex');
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
  /** Hashes, because a pack can have a million long paths. */
  const seen = new Set<string>();
  const links = new Map<string, string>();
  for await (const { header, body } of items) {
    if (Math.max(header.name.length, header.linkname?.length ?? 0) > MAX_PATH_LENGTH)
      throw new Error('a path is too long');
    // The target of a hard link is the name of another entry.
    const names = header.type === 'link' ? [header.name, header.linkname ?? ''] : [header.name];
    const outside = names.find((name) => /^\/|(^|\/)\.\.(\/|$)/.test(name));
    if (outside !== undefined) throw new Error(`${outside} is outside its folder`);
    const path = plainPath(header.name);
    const sha256 = await sha256Of(body);
    const key = hash('sha256', path, 'base64');
    if (seen.has(key) && header.type !== 'directory')
      refuse(`${path} appears twice in the pack. Give each path to tar only once.`);
    seen.add(key);
    if (header.type === 'symlink') links.set(path, header.linkname ?? '');
    if (links.size > MAX_LINKS)
      refuse(`The pack has more than ${MAX_LINKS} links. Put such a folder into an image.`);
    // Tar lists a folder before its content.
    if (path === '' || entries.keys().some((folder) => path.startsWith(`${folder}/`))) continue;
    entries.set(path, { id, sha256: header.type === 'file' ? sha256 : id });
    if (entries.size > MAX_ENTRIES) throw new Error(`it has more than ${MAX_ENTRIES} files outside folders`);
  }
  for (const path of links.keys()) await requireInside(path, links);
  return Object.fromEntries(entries);
}

function refuse(detail: string): never {
  throw new ProblemError({ code: 'bad-request', detail });
}

/** `links` has the targets of all symbolic links, because the way of one can lead through others. */
async function requireInside(path: string, links: ReadonlyMap<string, string>): Promise<void> {
  // `targetOf` keeps a link inside its top folder, which is `.` here.
  const target = await targetOf(`./${path}`, links.get(path)!, async (other) => links.get(plainPath(other)));
  if (target === undefined)
    refuse(`The link ${path} leads outside the pack. Pack its target instead, as \`tar czhf\` does.`);
}
