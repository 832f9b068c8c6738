/** `skep torrent dht get` and `skep torrent dht put` read and store items (BEP 44), including mutable torrents (BEP 46). */
import { readFile, stat, writeFile } from 'node:fs/promises';
import { countOf } from '@skep/contract/words';
import { equalBytes, fromHex, toHex } from '@skep/host/bytes';
import {
  type DhtItem,
  formatMutableLink,
  type ItemKey,
  MAX_SALT_BYTES,
  MAX_VALUE_BYTES,
  parseMutableLink,
  publicKeyOf,
  readTorrentPointer,
  type StoreResult,
  signItem,
  targetOf,
  torrentPointer,
} from '@skep/p2p-core/discovery/dht';
import { decodeBencode, encodeBencode, textOf } from '@skep/p2p-core/wire';
import { InvalidArgumentError } from 'commander';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { type SessionFlags, withDht } from '../../operations/torrent/dht-session.ts';
import { readTorrentSource } from '../../operations/torrent/torrent-source.ts';

export interface GetItemFlags extends SessionFlags {
  readonly salt?: Uint8Array;
}

export interface PutItemFlags extends GetItemFlags {
  /** The path of the private key. */
  readonly key?: string;
  readonly seq?: number;
  readonly torrent?: boolean;
}

export function parseSalt(text: string): Uint8Array {
  const salt = new TextEncoder().encode(text);
  if (salt.length > MAX_SALT_BYTES) throw new InvalidArgumentError(`Use at most ${MAX_SALT_BYTES} bytes.`);
  return salt;
}

export async function getItem(context: Context, name: string, flags: GetItemFlags): Promise<void> {
  const key = itemKeyOf(name, flags.salt);
  const item = await withDht(context, flags, ({ dht, run }) =>
    run<DhtItem | undefined>((done) => dht.getItem(key, done)),
  );
  if (item === undefined) {
    const message =
      'The DHT has no such item. Items expire after about two hours. For a signed item, check --salt.';
    throw notFoundError(message);
  }
  const fields = describe(context, item);
  context.output.result(fields);
  const text = fields.text ?? fields.infoHash ?? new TextDecoder().decode(item.value);
  context.output.line(text.replace(/[^\t\n]+/g, printable));
}

function itemKeyOf(name: string, salt: Uint8Array | undefined): ItemKey {
  const bytes = fromHex(name);
  if (bytes?.length === 32) return { publicKey: bytes, salt };
  const key = bytes?.length === 20 ? { target: bytes } : parseMutableLink(name);
  if (key === undefined)
    throw usageError(
      'Name the item by a target of 40 hex digits, a public key of 64, or a urn:btpk magnet link.',
    );
  if (salt !== undefined) throw usageError('--salt works only with a public key of 64 hex digits.');
  return key;
}

export async function putItem(context: Context, text: string, flags: PutItemFlags): Promise<void> {
  const { salt } = flags;
  if (flags.key === undefined && (salt !== undefined || flags.seq !== undefined || flags.torrent))
    throw usageError('--salt, --seq and --torrent need a signed item. Add --key.');
  const value = flags.torrent ? await pointerTo(context, text) : encodeBencode(text);
  if (value.length > MAX_VALUE_BYTES)
    throw usageError(
      `The value has ${value.length} bytes when encoded, but the DHT stores ${MAX_VALUE_BYTES}. Shorten it.`,
    );
  const privateKey = flags.key === undefined ? undefined : await openKey(context, flags.key);
  const { item, accepted, errors } = await withDht(context, flags, async ({ dht, run }) => {
    let item: DhtItem = { value };
    let old: DhtItem | undefined;
    if (privateKey !== undefined) {
      const publicKey = publicKeyOf(privateKey);
      old = await run<DhtItem | undefined>((done) => dht.getItem({ publicKey, salt }, done));
      item = signItem(privateKey, { value, salt, seq: versionAfter(old, value, flags) });
    }
    // A renewal has no `cas`, so that it also reaches the nodes that missed the last version.
    const cas = old?.seq === item.seq || flags.seq !== undefined ? undefined : old?.seq;
    return { item, ...(await run<StoreResult>((done) => dht.putItem(item, done, cas))) };
  });
  if (accepted === 0) throw new CliError('not-stored', exitCodes.failed, whyNotStored(errors));
  const fields = describe(context, item);
  context.output.result({ ...fields, accepted });
  context.output.line(fields.link ?? fields.publicKey ?? fields.target);
  const version = item.seq === undefined ? 'the item' : `version ${item.seq}`;
  context.output.note(`${countOf(accepted, 'node')} stored ${version}. Put it again every hour to keep it.`);
  if (!flags.torrent && /^magnet:|\.torrent$/i.test(text))
    context.output.note('Skep stored this as a text. To publish a torrent, add --torrent and --key.');
}

/** Throws CliError if `value` must not replace `old`. libtorrent confirms a put even if it keeps its own value. */
function versionAfter(old: DhtItem | undefined, value: Uint8Array, { seq, torrent }: PutItemFlags): number {
  if (old?.seq === undefined) return seq ?? 1;
  if (seq === undefined && !torrent && readTorrentPointer(old.value) !== undefined)
    throw usageError(
      'This key publishes a torrent. Add --torrent to update it, or store the text with --salt.',
    );
  const next = old.seq + (equalBytes(old.value, value) ? 0 : 1);
  if (seq === undefined || seq >= next) return seq ?? next;
  const message = `The DHT already has version ${old.seq} of this item. Omit --seq to put a newer one.`;
  throw new CliError('not-stored', exitCodes.failed, message);
}

async function pointerTo({ host }: Context, torrent: string): Promise<Uint8Array> {
  const source = await readTorrentSource(host, torrent);
  if (source.kind === 'metainfo' && source.metainfo.info.private)
    throw usageError('This torrent is private, so it must not use the DHT. Publish a public torrent.');
  const { infoHash, v2 } =
    source.kind === 'magnet'
      ? { ...source.magnet, v2: source.magnet.infoHashV2 }
      : { ...source.metainfo.info, v2: source.metainfo.info.v2?.infoHash };
  if (v2 !== undefined && equalBytes(v2.subarray(0, infoHash.length), infoHash))
    throw usageError('A key can point only to a v1 infohash. Publish a v1 or hybrid torrent.');
  return torrentPointer(infoHash);
}

function whyNotStored(errors: StoreResult['errors']): string {
  if (errors.some(({ code }) => code === 301 || code === 302))
    return 'The DHT has a newer version of this item. Put it again without --seq.';
  const reason = errors[0] === undefined ? '' : ` (${printable(errors[0].message)})`;
  return `No DHT node stored the item${reason}. Try again, or use another --dht-bootstrap node.`;
}

/** The fields for --json. `value` is the bencoded value in hex, and `text` is set if that value is a string. */
function describe({ host }: Context, item: DhtItem) {
  const signed = item.seq === undefined ? undefined : item;
  const infoHash = readTorrentPointer(item.value);
  return {
    target: toHex(targetOf(host.compute, item)),
    value: toHex(item.value),
    text: textOf(decodeBencode(item.value, { tolerant: true }).value),
    publicKey: signed && toHex(signed.publicKey),
    seq: item.seq,
    infoHash: infoHash && toHex(infoHash),
    link: signed && infoHash && formatMutableLink(signed),
  };
}

/** Reads a private key, or creates it if the file is missing. No message contains the file's content. */
async function openKey({ host, output }: Context, path: string): Promise<Uint8Array> {
  const unusable = (problem: string) => new CliError('bad-key', exitCodes.machine, problem);
  try {
    if ((await host.files.stat(path)) === undefined) {
      await writeFile(path, `${toHex(host.random.bytes(32))}\n`, { flag: 'wx', mode: 0o600, flush: true });
      output.note(`Created a new private key in ${path}. Keep it secret: only this key can update the item.`);
    }
    const file = await stat(path);
    // Reading a pipe could block for ever.
    const key =
      file.isFile() && file.size < 100 ? fromHex((await readFile(path, 'latin1')).trim()) : undefined;
    if (key?.length !== 32)
      throw unusable(`${path} is not a key of 64 hex digits. Name a new file to create a key.`);
    if (process.platform !== 'win32' && (file.mode & 0o077) !== 0)
      throw unusable(`Other users can access the private key. Run: chmod 600 ${path}`);
    return key;
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw unusable(
      `Cannot use the key file ${path} (${(error as NodeJS.ErrnoException).code}). Check --key.`,
    );
  }
}
