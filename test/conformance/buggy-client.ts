/**
 * A small BitTorrent client that shares no code with Skep. It passes every case of `skep torrent check`, unless the variable
 * BUG names one: then it has the bug that this case is about. BUG=beginner removes all optional features instead.
 * Other names, such as `dials-in-turn`, select a habit that must not mislead the check. BUG may list several names.
 */
import { hash, randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import { dirname, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';

// biome-ignore lint/suspicious/noExplicitAny: a client of this size does not validate its input
type Value = any;

const { TORRENT, FOLDER, PORT, BUG } = process.env as Record<string, string>;
const bug = (...ids: string[]) => BUG!.split(',').some((id) => ids.includes(id));
const isBeginner = bug('beginner');
const sha1 = (bytes: Buffer) => hash('sha1', bytes, 'buffer');
const words = (...values: number[]) => Buffer.from(Uint32Array.from(values).buffer).swap32();
const BLOCK = 16_384;
const OWN_METADATA_ID = 3;

/** Each dictionary keeps its original bytes in `raw`. */
const raw = new WeakMap<object, Buffer>();
function decode(bytes: Buffer, cursor = { at: 0 }, depth = 0): Value {
  if (depth > 100 && !bug('torrent/deep-nesting')) throw new Error('nested too deeply');
  const start = cursor.at;
  const kind = String.fromCharCode(bytes[start]!);
  if (kind === 'l' || kind === 'd') {
    const items: Value[] = [];
    for (cursor.at++; bytes[cursor.at] !== 0x65; ) items.push(decode(bytes, cursor, depth + 1));
    cursor.at++;
    if (kind === 'l') return items;
    const dict = Object.fromEntries(
      items.flatMap((key, at) => (at % 2 ? [] : [[String(key), items[at + 1]]])),
    );
    raw.set(dict, bytes.subarray(start, cursor.at));
    return dict;
  }
  const end = bytes.indexOf(kind === 'i' ? 'e' : ':', start);
  const number = Number(bytes.toString('latin1', kind === 'i' ? start + 1 : start, end));
  cursor.at = end + 1 + (kind === 'i' ? 0 : number);
  return kind === 'i' ? number : bytes.subarray(end + 1, cursor.at);
}

function encode(value: Value): Buffer {
  const joined = (...parts: (string | Buffer)[]) => Buffer.concat(parts.map((part) => Buffer.from(part)));
  if (typeof value === 'number') return joined(`i${value}e`);
  if (typeof value === 'string' || Buffer.isBuffer(value)) return joined(`${value.length}:`, value);
  if (Array.isArray(value)) return joined('l', ...value.map(encode), 'e');
  return joined(
    'd',
    ...Object.keys(value)
      .sort()
      .flatMap((key) => [encode(key), encode(value[key])]),
    'e',
  );
}

function infoHashOf(info: Value): Buffer {
  const { source: _source, ...known } = info;
  if (bug('ignores-files')) return sha1(encode({ ...known, files: [], length: info.length ?? 0 }));
  if (bug('torrent/unknown-keys')) return sha1(encode(known));
  if (bug('torrent/utf8-name')) return sha1(encode({ ...info, name: String(info.name) }));
  return sha1(bug('torrent/unsorted-keys') ? encode(info) : raw.get(info)!);
}

const magnet = !isBeginner && TORRENT!.startsWith('magnet:') ? new URL(TORRENT!).searchParams : undefined;
const torrent = magnet ? { announce: magnet.get('tr') } : decode(readFileSync(TORRENT!));
const infoHash = magnet ? Buffer.from(magnet.get('xt')!.slice(-40), 'hex') : infoHashOf(torrent.info);
const peerId = Buffer.from(`-XX0001-${randomBytes(6).toString('hex')}`);
const counters = { uploaded: 0, downloaded: 0 };
const done = new Set<number>();
const busy = new Set<number>();
/** Each connection's function that looks for work. */
const workers = new Set<() => void>();
let highestIndex = 0;
let isStuck = false;
let info: Value;
let content = Buffer.alloc(0);
let files: { names: string[]; path: string; offset: number; length: number }[] = [];
let pieces: number[] = [];

const pieceOf = (index: number) =>
  content.subarray(index * info['piece length'], (index + 1) * info['piece length']);
const isValid = (index: number, bytes: Buffer) =>
  sha1(bytes).equals(info.pieces.subarray(index * 20, index * 20 + 20));

function open(given: Value): void {
  info = given;
  if (isBeginner && info.files) throw new Error('only single files');
  const safe = (name: string, isUnchecked: boolean) => (isUnchecked ? name : name.replace(/^\.\.|\//g, '_'));
  if (bug('ignores-files')) info = { ...info, files: undefined, length: 0, pieces: Buffer.alloc(0) };
  if (bug('joins-files'))
    info = {
      ...info,
      files: undefined,
      length: info.files.reduce((sum: number, { length }: Value) => sum + length, 0),
    };
  let offset = 0;
  files = (info.files ?? [{ path: [], length: info.length }]).map(({ path, length }: Value) => {
    const names: string[] = path.map(String);
    const checked = names.map((name) =>
      safe(name, bug(name === '..' ? 'path/parent-folder' : 'path/absolute')),
    );
    offset += length;
    return {
      names,
      path: resolve(FOLDER!, safe(String(info.name), bug('path/name')), ...checked),
      offset: offset - length,
      length,
    };
  });
  content = Buffer.alloc(offset);
  pieces = Array.from({ length: Math.ceil(offset / info['piece length']) }, (_, index) => index);
  if (info.pieces.length !== 20 * pieces.length && !bug('torrent/too-few-hashes'))
    throw new Error('wrong number of hashes');
  if (isBeginner || !existsSync(files[0]!.path)) return;
  for (const { path, offset } of files) readFileSync(path).copy(content, offset);
  const isTrusted = bug('resume/after-kill', 'resume/damaged-file');
  for (const index of pieces) if (isTrusted || isValid(index, pieceOf(index))) done.add(index);
}

/** Returns whether the piece was right. */
function store(index: number, bytes: Buffer, isTrusted: boolean): boolean {
  if (!isTrusted && !isValid(index, bytes)) return false;
  if (done.has(index)) return true;
  bytes.copy(pieceOf(bug('download/single-file') ? 0 : index));
  done.add(index);
  counters.downloaded += bytes.length;
  for (const { path, offset, length } of files) {
    if ((length === 0 && bug('torrent/empty-file')) || (isBeginner && done.size < pieces.length)) continue;
    const start = bug('torrent/multiple-files') ? offset - (offset % info['piece length']) : offset;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content.subarray(start, start + length));
  }
  if (done.size === pieces.length) void finish();
  return true;
}

async function finish(): Promise<void> {
  if (isBeginner) process.exit();
  if (!bug('tracker/completed', 'silent')) await announce(bug('tracker/started') ? 'started' : 'completed');
}

function fetchBytes(url: string, headers = {}): Promise<Buffer> {
  return new Promise((resolve, reject) =>
    get(url, { headers }, (response) => resolve(buffer(response))).on('error', reject),
  );
}

const compactPeers = (bytes: Buffer) =>
  Array.from({ length: Math.floor(bytes.length / 6) }, (_, at) => ({
    host: bytes.subarray(at * 6, at * 6 + 4).join('.'),
    port: bug('swaps-port-bytes') ? bytes.readUint16LE(at * 6 + 4) : bytes.readUint16BE(at * 6 + 4),
  }));

async function announceUdp({ hostname, port }: URL) {
  const socket = createSocket('udp4');
  const ask = async (...parts: Buffer[]): Promise<Buffer> => {
    socket.send(Buffer.concat(parts), Number(port), hostname);
    return (await once(socket, 'message'))[0];
  };
  const protocol = words(0x417, 0x27101980);
  const id = (await ask(protocol, words(0, 1))).subarray(8, 16);
  const answer = await ask(
    bug('tracker/udp') ? protocol : id,
    words(1, 2),
    infoHash,
    peerId,
    Buffer.alloc(42),
  );
  return compactPeers(answer.subarray(20));
}

async function announce(event: string): Promise<{ host: string; port: number }[]> {
  const escaped = (bytes: Buffer) =>
    Array.from(bytes, (byte) => `%${byte.toString(16).padStart(bug('tracker/escaping') ? 1 : 2, '0')}`).join(
      '',
    );
  const left = info
    ? pieces.reduce((sum, index) => sum + (done.has(index) ? 0 : pieceOf(index).length), 0)
    : 1;
  const fields = {
    port: PORT,
    ...(!bug('tracker/compact-peers', 'expects-compact') && { compact: 1 }),
    ...counters,
    left: bug('tracker/fields') ? 0 : left,
    ...(!isBeginner && { event }),
  };
  const query = `info_hash=${escaped(infoHash)}&peer_id=${peerId}&${new URLSearchParams(fields as Value)}`;
  const urls = (!isBeginner && torrent['announce-list']?.flat()) || [torrent.announce];
  if (bug('announce-first')) urls.unshift(torrent.announce);
  for (const url of urls.map(String)) {
    if (url.startsWith('udp:') && !isBeginner) return announceUdp(new URL(url));
    const base = bug('tracker/query-in-url') ? url.split('?')[0] : url;
    const { peers } = decode(await fetchBytes(`${base}${base.includes('?') ? '&' : '?'}${query}`));
    if (peers === undefined && bug('crashes-on-failure')) throw new Error('no peers in the reply');
    if (peers === undefined && !bug('tracker/next-tier')) continue;
    if (bug('expects-compact') && Array.isArray(peers)) process.exit(1);
    if (bug('tracker/dictionary-peers') || !(Array.isArray(peers) || bug('tracker/compact-peers')))
      return compactPeers(peers);
    return peers.map(({ ip, port }: Value) => ({ host: String(ip), port }));
  }
  return [];
}

function talk(socket: Socket): void {
  const send = (id: number, ...parts: Buffer[]) => {
    const body = Buffer.concat([Buffer.of(id), ...parts]);
    socket.write(Buffer.concat([words(body.length), body]));
  };
  const offered = new Set<number>();
  const metadata: Buffer[] = [];
  let [chunks, needed, hasHandshake, isChoked, isInterested] = [[] as Buffer[], 68, false, true, false];
  let current: { index: number; bytes: Buffer; missing: number } | undefined;

  function work(): void {
    // Without an endgame, a piece that one peer was asked for is never requested again.
    const hasEndgame = !bug('bad-peer/slow', 'bad-peer/disconnect', 'bad-peer/corrupt-recovery');
    const wanted = pieces.filter((index) => offered.has(index) && !done.has(index));
    if (wanted.length > 0 && !isInterested) send(2);
    isInterested ||= wanted.length > 0;
    const index = wanted.find((each) => !busy.has(each)) ?? (hasEndgame ? wanted[0] : undefined);
    if (index === undefined || isChoked || current || isStuck) return;
    if (bug('ignores-first-peer') && [...workers][0] === work) return;
    const isLast = index === pieces.length - 1 && bug('download/whole-last-piece');
    const length = isLast ? content.length % info['piece length'] : pieceOf(index).length;
    const step = bug('download/block-size') ? length : BLOCK;
    busy.add(index);
    current = { index, bytes: Buffer.alloc(length), missing: length };
    for (let begin = 0; begin < length; begin += step)
      send(6, words(index, begin, bug('download/short-last-block') ? step : Math.min(step, length - begin)));
  }

  function receiveBlock(body: Buffer): void {
    if (current?.index !== body.readUint32BE(0)) return;
    current.missing -= body.copy(current.bytes, body.readUint32BE(4), 8);
    if (current.missing > 0) return;
    if (!store(current.index, current.bytes, bug('bad-peer/corrupt-piece'))) rejectPiece(current.index);
    else if (!bug('silent')) send(4, words(current.index));
    current = undefined;
  }

  function rejectPiece(index: number): void {
    if (bug('gives-up-with-0')) process.exit(0);
    if (bug('retries-0-bytes')) send(6, words(index, pieceOf(index).length, 0));
    else socket.destroy();
  }

  /** Drops the peer, and leaves its piece to the others. */
  function drop(): void {
    socket.destroy();
    if (current) busy.delete(current.index);
    current = undefined;
    workers.delete(work);
    for (const each of workers) each();
  }

  function serve(body: Buffer): void {
    const [index, begin, length] = [0, 4, 8].map((at) => body.readUint32BE(at)) as [number, number, number];
    const start = bug('seed/upload') ? 0 : begin;
    const bytes = pieceOf(index).subarray(start, start + length);
    if (bytes.length === 0 || (bytes.length < length && !bug('seed/bad-request')))
      return void socket.destroy();
    if (!bug('seed/counters')) counters.uploaded += bytes.length;
    send(7, words(index, begin), bytes);
  }

  function receiveExtended(id: number, payload: Buffer): void {
    const cursor = { at: 0 };
    const message = decode(payload, cursor);
    if (info) return;
    if (id === 0) {
      const count = bug('magnet/large-metadata') ? 1 : Math.ceil(message.metadata_size / BLOCK);
      const peersId = bug('magnet/download') ? OWN_METADATA_ID : message.m.ut_metadata;
      for (let piece = 0; piece < count; piece++)
        send(20, Buffer.of(peersId), encode({ msg_type: 0, piece }));
      return;
    }
    metadata.push(payload.subarray(cursor.at));
    const all = Buffer.concat(metadata);
    if (all.length < message.total_size) return;
    if (!sha1(all).equals(infoHash) && !bug('magnet/wrong-metadata')) return void socket.destroy();
    open(decode(all));
    for (const each of workers) each();
  }

  function receiveHave(index: number): void {
    if (bug('bad-peer/absurd-index')) info.pieces.readUint8(20 * index);
    highestIndex = Math.max(highestIndex, index);
    if (bug('asks-blindly')) offered.add(0);
    if (!bug('peer/have')) offered.add(index);
  }

  function receiveBitfield(bits: Buffer): void {
    if (bug('breaks-at-next-bitfield')) info.pieces.readUint8(20 * highestIndex);
    for (let at = 0; at < 8 * bits.length; at++) if (bits[at >> 3]! & (128 >> (at & 7))) offered.add(at);
  }

  function receive(id: number | undefined, body: Buffer): void {
    if (id === undefined && bug('peer/keep-alive')) throw new Error('a message without an ID');
    if (id === 0 || id === 1) isChoked = id === 0;
    if (id === 0 && bug('reconnects-at-choke')) {
      talk(connect(socket.remotePort!, socket.remoteAddress));
      drop();
      return;
    }
    if (id === 0 && !bug('peer/choke')) current = undefined;
    if (id === 2 && bug('crashes-at-leech')) throw new Error('cannot upload');
    if (id === 2) send(1);
    if (id === 4) receiveHave(body.readUint32BE(0));
    if (id === 5) receiveBitfield(body);
    if (id === 6) serve(body);
    if (id === 7) receiveBlock(body);
    if (id === 20) receiveExtended(body[0]!, body.subarray(1));
    work();
  }

  /** Returns the bytes that it has not used. */
  function receiveMessages(bytes: Buffer): Buffer {
    let rest = bytes;
    for (; !socket.destroyed; rest = rest.subarray(needed)) {
      needed = 4 + (rest.length < 4 ? 0 : rest.readUint32BE(0));
      if (needed > 2 ** 20 && !bug('bad-peer/absurd-length')) socket.destroy();
      if (rest.length < needed) break;
      receive(rest.subarray(4, needed)[0], rest.subarray(5, needed));
      if (rest[4] !== 5 || !bug('peer/joined-unchoke')) continue;
      [rest, needed] = [rest.subarray(needed), 4];
      break;
    }
    return rest;
  }

  function greet(handshake: Buffer): void {
    if (!handshake.subarray(28, 48).equals(infoHash) && !bug('peer/wrong-infohash')) socket.destroy();
    const bits = Buffer.alloc(Math.ceil(pieces.length / 8), bug('seed/bitfield') ? 255 : 0);
    for (const index of done) bits[index >> 3]! |= 128 >> (index & 7);
    if (done.size > 0 && !bug('no-bitfield')) send(5, bits);
    if (magnet) send(20, Buffer.of(0), encode({ m: { ut_metadata: OWN_METADATA_ID } }));
    if (!bug('assumes-seed')) return;
    for (const index of pieces) offered.add(index);
    work();
  }

  socket.write(Buffer.concat([Buffer.from('\x13BitTorrent protocol\0\0\0\0\0\x10\0\0'), infoHash, peerId]));
  workers.add(work);
  socket.on('error', () => {});
  socket.on('end', () => {
    if (isChoked && bug('hangs-at-close')) isStuck = true;
  });
  socket.on('data', (chunk: Buffer) => {
    chunks.push(chunk);
    if (needed > 2 ** 20 && bug('reads-slowly')) socket.pause();
    if (chunks.reduce((sum, { length }) => sum + length, 0) < needed) {
      if (bug('peer/split-messages')) throw new Error('a short read');
      if (chunk.length === 1 && bug('drops-at-short-read')) drop();
      return;
    }
    let rest = Buffer.concat(chunks);
    if (!hasHandshake) {
      hasHandshake = true;
      greet(rest);
      rest = rest.subarray(bug('peer/joined-messages') ? Infinity : 68);
    }
    chunks = [receiveMessages(rest)];
  });
}

async function downloadFromWeb(base: string): Promise<void> {
  const escaped = (name: string) => (bug('web-seed/multiple-files') ? name : encodeURIComponent(name));
  const bodies: Buffer[] = [];
  for (const { names } of files) {
    const path = [String(info.name), ...names].map(escaped).join('/');
    bodies.push(await fetchBytes(base.endsWith('/') && !bug('web-seed/final-slash') ? base + path : base));
  }
  if (bug('web-seed/single-file')) bodies[0] = Buffer.from(String(bodies[0]));
  const [all, length] = [Buffer.concat(bodies), info['piece length']];
  pieces.every((index) =>
    store(index, all.subarray(index * length, (index + 1) * length), bug('web-seed/corrupt')),
  );
}

if (!magnet) open(torrent.info);
const wasComplete = info && done.size === pieces.length;
if (!isBeginner) {
  createServer(talk).listen(Number(PORT));
  if (!bug('tracker/stopped')) process.on('SIGINT', () => announce('stopped').then(() => process.exit()));
  if (torrent['url-list']) void downloadFromWeb(String([torrent['url-list']].flat()[0]));
}
const peers = await announce('started');
if (wasComplete) await finish();
else {
  const sockets: Socket[] = [];
  for (const { host, port } of peers) {
    const socket = connect(port, host);
    talk(socket);
    if (!bug('dials-in-turn')) continue;
    await once(socket, 'data');
    sockets.push(socket.pause());
  }
  for (const socket of sockets) socket.resume();
}
