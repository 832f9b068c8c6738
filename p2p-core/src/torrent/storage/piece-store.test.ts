/** Tests the piece store on real files, and edits them as another program would. */
import { appendFile, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createMetainfo, type TorrentInfo } from '../../metainfo/index.ts';
import { PieceStore } from './piece-store.ts';
import { ResumeFiles } from './resume.ts';

const PIECE = 16_384;
const extras = () => ({ uploadedBytes: 0, downloadedBytes: 0, peers: [] });
const whenLast = { checkMissing: false, isLast: true };

let root: string;
let host: NodeHost;
let info: TorrentInfo;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'skep-store-'));
  host = createNodeHost();
  await host.files.makeDirectory(`${root}/set`);
  await writeFile(`${root}/set/a`, Buffer.alloc(3 * PIECE, 'a'));
  await writeFile(`${root}/set/b`, Buffer.alloc(2 * PIECE, 'b'));
  ({ info } = await createMetainfo(host, `${root}/set`, { pieceLength: PIECE }));
});

afterEach(async () => {
  await host.close();
  await rm(root, { recursive: true });
});

async function open(readOnly = false) {
  const resume = new ResumeFiles(host, { directory: `${root}/state`, infoHash: info.infoHash });
  const opened = await PieceStore.open(
    { host, resume },
    { info, contentRoot: root, readOnly, overwrite: false },
  );
  await opened.store.verify(opened.unverified, { isCancelled: () => false });
  return opened;
}

const edit = (path: string) => writeFile(`${root}/set/${path}`, 'edited', { flag: 'r+' });

test('rehashes only changed files', async () => {
  const { store } = await open();
  expect(await store.scan({})).toBeUndefined();
  await edit('b');
  expect(await store.scan({})).toEqual({
    files: ['set/b'],
    lost: [3],
    restored: [],
    foreign: [],
  });
  expect([...store.have]).toEqual([0, 1, 2, 4]);
  expect(await store.scan({})).toBeUndefined();
  await writeFile(`${root}/set/b`, Buffer.alloc(2 * PIECE, 'b'));
  expect(await store.scan({ checkMissing: true })).toEqual({
    files: ['set/b'],
    lost: [],
    restored: [3],
    foreign: [],
  });
});

test('the last checkpoint does not record an edited piece as valid', async () => {
  const first = await open();
  await first.store.checkpoint(extras, whenLast);
  await edit('a');
  // This happens when a seed stops just after a user edits its file.
  expect(await first.store.checkpoint(extras, whenLast)).toMatchObject({ lost: [0] });
  await first.store.close();
  const second = await open();
  // The file still counts as changed, so that the next run protects the edit.
  expect(second.unverified).toEqual([0, 1, 2]);
  expect([...second.store.have]).toEqual([1, 2, 3, 4]);
  await second.store.close();
});

test('treats a file that has grown as foreign', async () => {
  const { store } = await open();
  await appendFile(`${root}/set/a`, 'more');
  expect(await store.scan({})).toMatchObject({ lost: [], foreign: [{ path: 'set/a' }] });
});

test('does not write to a file that was moved away just after its creation', async () => {
  await rm(`${root}/set/a`);
  const { store } = await open();
  const createFiles = store.content.createFiles.bind(store.content);
  store.content.createFiles = (options) =>
    createFiles(options).then(() => rename(`${root}/set/a`, `${root}/moved`));
  await store.createFiles(extras);
  const piece = host.payload.allocatePiece(PIECE);
  host.payload.fillPiece(piece, 0, Buffer.alloc(PIECE, 'a'));
  await expect(store.store(0, piece)).rejects.toMatchObject({ code: 'not-found' });
  piece.release();
});
