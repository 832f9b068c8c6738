/**
 * Writes and reads the archives of `skep cp`, in the format of GNU's tar and BusyBox. The tar library of the other modules changes
 * some names, and skips files without an error.
 *
 * A file name need not be valid UTF-8. So the strings here are Latin-1, with one character for each byte.
 */
import fs from 'node:fs';
import { basename } from 'node:path';

export interface TreeSize {
  files: number;
  bytes: number;
}

const BLOCK = 512;
const NAME_BYTES = 100;
const MAX_LONG_NAME_BYTES = 8_192;
const types = { file: '0', hardLink: '1', symlink: '2', folder: '5', longLink: 'K', longName: 'L' };

const raw = (text: string) => Buffer.from(text, 'latin1');
const fromUnicode = (text: string) => Buffer.from(text).toString('latin1');
const paddingAfter = (bytes: number) => (BLOCK - (bytes % BLOCK)) % BLOCK;
const problemWith = (name: string, problem: string) => new Error(`${raw(name).toString()} ${problem}`);
const specialFile = (name: string) =>
  problemWith(name, 'is not a file, a folder or a link. Delete it, or copy the other files.');

// ---- Writing

interface Entry {
  readonly path: string;
  readonly name: string;
  readonly stats: fs.BigIntStats;
}

function entriesOf(path: string, name: string): Entry[] {
  const stats = fs.lstatSync(raw(path), { bigint: true });
  if (!stats.isFile() && !stats.isDirectory() && !stats.isSymbolicLink()) throw specialFile(path);
  const children = stats.isDirectory() ? fs.readdirSync(raw(path), 'latin1') : [];
  const below = children.flatMap((child) => entriesOf(`${path}/${child}`, `${name}/${child}`));
  return [{ path, name, stats }, ...below];
}

/** Packs a file or a folder as `name`. Rejects for a special file. The archive throws before its end if the source has changed. */
export async function pack(
  source: string,
  name: string,
): Promise<{ size: TreeSize; archive: AsyncIterable<Uint8Array> }> {
  const entries = entriesOf(fs.realpathSync.native(source, 'latin1'), fromUnicode(name));
  const size = { files: 0, bytes: 0 };
  for (const { stats } of entries) {
    if (!stats.isDirectory()) size.files += 1;
    if (stats.isFile()) size.bytes += Number(stats.size);
  }
  return { size, archive: archiveOf(entries) };
}

async function* archiveOf(entries: readonly Entry[]): AsyncGenerator<Uint8Array> {
  const firstNames = new Map<string, string>();
  for (const { path, name, stats } of entries) {
    const fields = { name, mode: Number(stats.mode) & 0o7777, time: Number(stats.mtimeMs / 1_000n) };
    const inode = `${stats.dev} ${stats.ino}`;
    if (stats.isDirectory()) yield headerOf({ ...fields, type: types.folder });
    else if (stats.isSymbolicLink())
      yield headerOf({ ...fields, type: types.symlink, link: fs.readlinkSync(raw(path), 'latin1') });
    else if (firstNames.has(inode))
      yield headerOf({ ...fields, type: types.hardLink, link: firstNames.get(inode)! });
    else {
      if (stats.nlink > 1) firstNames.set(inode, name);
      const size = Number(stats.size);
      yield headerOf({ ...fields, type: types.file, size });
      if (size > 0) yield* fs.createReadStream(raw(path), { end: size - 1 });
      if (paddingAfter(size) > 0) yield Buffer.alloc(paddingAfter(size));
    }
  }
  for (const { path, stats } of entries) {
    const now = fs.lstatSync(raw(path), { bigint: true });
    if (now.size !== stats.size || now.ctimeNs !== stats.ctimeNs)
      throw problemWith(path, 'has changed during the copy. Try again when nothing writes to it.');
  }
  yield Buffer.alloc(2 * BLOCK);
}

/** A long name gets an entry of its own, before the header. */
function headerOf({ type = '', name = '', link = '', size = 0, mode = 0, time = 0 }): Buffer {
  const header = Buffer.alloc(BLOCK);
  header.write(name, 0, NAME_BYTES, 'latin1');
  writeNumber(header.subarray(100, 108), mode);
  writeNumber(header.subarray(108, 116), 0);
  writeNumber(header.subarray(116, 124), 0);
  writeNumber(header.subarray(124, 136), size);
  writeNumber(header.subarray(136, 148), time);
  header.write(type, 156);
  header.write(link, 157, NAME_BYTES, 'latin1');
  header.write('ustar  ', 257);
  writeNumber(header.subarray(148, 156), checksumOf(header));
  return Buffer.concat([...longName(types.longLink, link), ...longName(types.longName, name), header]);
}

function longName(type: string, name: string): Buffer[] {
  if (name.length < NAME_BYTES) return [];
  const size = name.length + 1;
  return [headerOf({ type, name: '././@LongLink', size }), raw(name), Buffer.alloc(1 + paddingAfter(size))];
}

/** The checksum's own field counts as spaces. */
function checksumOf(header: Buffer): number {
  return Buffer.from(header)
    .fill(' ', 148, 156)
    .reduce((sum, byte) => sum + byte, 0);
}

/** A number is octal text. If it does not fit, as for a file of 8 GiB, it is binary, and the field's first bit is set. */
function writeNumber(field: Buffer, value: number): void {
  const digits = value.toString(8).padStart(field.length - 1, '0');
  if (value >= 0 && digits.length < field.length) field.write(digits);
  else {
    field.fill(value < 0 ? 0xff : 0);
    field[0]! |= 0x80;
    field.writeBigInt64BE(BigInt(value), field.length - 8);
  }
}

// ---- Reading

function readNumber(field: Buffer): number {
  const isBinary = field[0]! >= 0x80;
  return isBinary ? Number(field.readBigInt64BE(field.length - 8)) : Number.parseInt(field.toString(), 8);
}

const readText = (field: Buffer) => field.toString('latin1').split('\0')[0]!;

/** Reads exact numbers of bytes from a stream. */
class Reader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();

  constructor(stream: AsyncIterable<Uint8Array>) {
    this.#chunks = stream[Symbol.asyncIterator]();
  }

  async *parts(bytes: number): AsyncGenerator<Uint8Array> {
    for (let left = bytes; left > 0; ) {
      if (this.#rest.length === 0) {
        const next = await this.#chunks.next();
        if (next.done) throw new Error('The archive is incomplete.');
        this.#rest = next.value;
      }
      const part = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(part.length);
      left -= part.length;
      yield part;
    }
  }

  async read(bytes: number): Promise<Buffer> {
    return Buffer.concat(await Array.fromAsync(this.parts(bytes)));
  }

  /** The node reports a failure by breaking the stream off, which it may do after the last entry. */
  async awaitEnd(): Promise<void> {
    while (!(await this.#chunks.next()).done);
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}

/** Resolves with undefined at the end of the archive. */
async function readHeader(reader: Reader) {
  const longNames = new Map<string, string>();
  for (;;) {
    const header = await reader.read(BLOCK);
    if (header.every((byte) => byte === 0)) return undefined;
    const type = readText(header.subarray(156, 157));
    const size = readNumber(header.subarray(124, 136));
    const isLongName = type === types.longName || type === types.longLink;
    const isValidSize = size >= 0 && (!isLongName || size <= MAX_LONG_NAME_BYTES);
    if (!isValidSize || readNumber(header.subarray(148, 156)) !== checksumOf(header))
      throw new Error('The archive is damaged.');
    if (!isLongName)
      return {
        type,
        size,
        name: longNames.get(types.longName) ?? readText(header.subarray(0, NAME_BYTES)),
        link: longNames.get(types.longLink) ?? readText(header.subarray(157, 157 + NAME_BYTES)),
        mode: readNumber(header.subarray(100, 108)),
        time: new Date(1_000 * readNumber(header.subarray(136, 148))),
      };
    longNames.set(type, readText(await reader.read(size + paddingAfter(size))));
  }
}

/**
 * Unpacks into an empty folder. Rejects before it writes more than `announcedBytes`, where each entry counts as 512 bytes
 * plus its content. A node may send anything, so this never overwrites a file, and writes only into folders that it has created.
 */
export async function unpack(
  archive: AsyncIterable<Uint8Array>,
  folder: string,
  announcedBytes: number,
): Promise<TreeSize> {
  const reader = new Reader(archive);
  const root = fromUnicode(folder);
  const folders = new Set([root]);
  const files = new Set<string>();
  const total = { files: 0, bytes: 0 };
  let allowedBytes = announcedBytes;

  function pathOf(name: string): string {
    const parents = name.replace(/^\.\/|\/$/g, '').split('/');
    const last = parents.pop()!;
    const parent = [root, ...parents].join('/');
    // On Windows, a backslash separates folders too.
    if (!folders.has(parent) || /^\.{0,2}$/.test(last) || basename(last) !== last)
      throw problemWith(name, 'would lie outside the copy.');
    return `${parent}/${last}`;
  }

  try {
    for (let entry = await readHeader(reader); entry !== undefined; entry = await readHeader(reader)) {
      const { type, name, link, size, time } = entry;
      allowedBytes -= BLOCK + size;
      if (!(allowedBytes >= 0))
        throw new Error(
          'The node has sent more than it announced. If the files are growing, stop the program.',
        );
      const path = pathOf(name);
      // A node must not plant a program that runs as this user.
      const mode = entry.mode & 0o777;
      if (type === types.folder) {
        // The user must be able to fill and to delete a folder.
        fs.mkdirSync(raw(path), mode | 0o700);
        folders.add(path);
        continue;
      }
      if (type === types.file) {
        await fs.promises.writeFile(raw(path), reader.parts(size), { flag: 'wx', mode });
        await reader.read(paddingAfter(size));
        fs.utimesSync(raw(path), time, time);
        files.add(path);
      } else if (type === types.symlink) fs.symlinkSync(raw(link), raw(path));
      else if (type !== types.hardLink) throw specialFile(name);
      else if (files.has(pathOf(link))) fs.linkSync(raw(pathOf(link)), raw(path));
      else throw problemWith(name, 'is a hard link to something other than a file of the copy.');
      total.files += 1;
      total.bytes += size;
    }
    await reader.awaitEnd();
    return total;
  } finally {
    await reader.close();
  }
}
