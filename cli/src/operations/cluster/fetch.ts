/**
 * The work of `skep fetch`. It needs no way to the peers, which on AWS and Kubernetes have only private addresses. The control API
 * collects the content from them, and checks each piece again as it sends it.
 */
import { createWriteStream, lstatSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { type ApiClient, ApiError, type FileList, type TorrentView } from '@skep/contract';
import { countOf, shortList } from '@skep/contract/words';
import { HostError } from '@skep/host';
import { encodeFileName, toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { type Board, createBoard } from '../../basics/terminal/board.ts';
import { formatBytes, printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import { type ClusterFlags, connectToCluster } from '../daemon/connect.ts';
import { infoHashOf, readTorrentSource } from '../torrent/torrent-source.ts';

export interface FetchFlags extends ClusterFlags {
  readonly output?: string;
  /** Milliseconds. */
  readonly timeout: number;
}

interface Fetching extends Context {
  readonly api: ApiClient;
  readonly params: { readonly cluster: string; readonly infoHash: string };
  readonly board: Board;
  readonly timeoutMs: number;
}

const POLL_MS = 200;
/** The links of a file list expire after an hour, so a slow copy asks for new ones. */
const LINKS_MS = 1_800_000;

const failed = (message: string) => new CliError('fetch-failed', exitCodes.failed, message);
/** Keeps the bytes of a name that is not UTF-8. */
const exact = (path: string) => Buffer.from(encodeFileName(path));

/** Copies a torrent into a folder. The copy appears only when it is complete, and replaces nothing. Rejects with `CliError`. */
export async function fetchTorrent(context: Context, text: string, flags: FetchFlags): Promise<void> {
  const { host, output } = context;
  const { api, cluster } = await connectToCluster(context, flags);
  const torrent = await chooseTorrent(context, await api.listTorrents({ params: { cluster } }), text);
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const params = { cluster, infoHash: torrent.infoHash };
  const fetching = { ...context, api, params, board, timeoutMs: flags.timeout };
  const [first] = await listFiles(fetching, 0).finally(() => board.settle());
  const name = first!.path.split('/')[0]!;
  // The current folder is often the home folder. A new `.ssh` there could give the torrent's author access.
  if (name.startsWith('.') && flags.output === undefined)
    throw usageError(
      `The torrent would create the hidden name ${printable(name)} here. Name a folder with -o.`,
    );
  const folder = flags.output ?? absolutePath('.');
  const path = join(folder, name);
  refuseExisting(path);

  await mkdir(folder, { recursive: true });
  const draft = await mkdtemp(join(folder, '.skep-fetch-'));
  try {
    const copied = await copyFiles(fetching, draft, torrent.lengthBytes).finally(() => board.settle());
    refuseExisting(path);
    await rename(exact(join(draft, name)), exact(path));
    output.result({ ...params, name, path, ...copied });
    output.line(
      `Copied ${printable(path)} (${countOf(copied.files, 'file')}, ${formatBytes(copied.lengthBytes)}).`,
    );
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

function refuseExisting(path: string): void {
  if (lstatSync(exact(path), { throwIfNoEntry: false }))
    throw failed(`${printable(path)} already exists. Choose another folder with -o.`);
}

async function chooseTorrent(
  { host }: Context,
  torrents: readonly TorrentView[],
  text: string,
): Promise<TorrentView> {
  const key = text.startsWith('magnet:') ? toHex(infoHashOf(await readTorrentSource(host, text))) : text;
  const found = torrents.filter(({ name, infoHash }) => name === key || infoHash === key.toLowerCase());
  if (found.length === 1) return found[0]!;
  const hashes = found.map(({ infoHash, lengthBytes = 0 }) => `${infoHash} (${formatBytes(lengthBytes)})`);
  if (found.length > 1)
    throw usageError(`Several torrents have that name. Use an infohash: ${hashes.join(', ')}.`);
  const names = shortList(torrents.map(({ name }) => name));
  const advice = torrents.length === 0 ? 'Add one with `skep share`.' : `It has ${printable(names)}.`;
  throw notFoundError(`The cluster has no torrent ${printable(key)}. ${advice}`);
}

/** Waits until the control API has the whole content. Resolves with the next files, or with none after the last one. */
async function listFiles(fetching: Fetching, offset: number): Promise<FileList['files']> {
  const { host, interrupts, api, params, board, timeoutMs } = fetching;
  let last = { progress: 0, atMs: host.clock.now() };
  for (;;) {
    const { files, fileCount, progress, error } = await api.copyTorrent({ params, query: { offset } });
    if (error !== undefined) throw failed(error);
    if (fileCount > 0) return files;
    board.show([{ label: 'collect', fraction: progress, detail: 'from the peers to the control API' }]);
    if (progress !== last.progress) last = { progress, atMs: host.clock.now() };
    if (host.clock.now() - last.atMs > timeoutMs) {
      const message = `No progress for ${timeoutMs / 1000} s. Check with \`skep nodes\` that a peer has the whole torrent.`;
      throw new CliError('timeout', exitCodes.timeout, message);
    }
    await sleep(host.clock, POLL_MS, interrupts.signal);
  }
}

async function copyFiles(fetching: Fetching, folder: string, totalBytes = 0) {
  const { host, board } = fetching;
  const copied = { files: 0, lengthBytes: 0 };
  const show = ({ received }: { received: number }) => {
    const bytes = copied.lengthBytes + received;
    board.show([
      { label: 'download', fraction: bytes / Math.max(totalBytes, bytes, 1), detail: formatBytes(bytes) },
    ]);
  };
  for (;;) {
    const files = await listFiles(fetching, copied.files);
    if (files.length === 0) return copied;
    const listedAtMs = host.clock.now();
    for (const file of files) {
      await copyFile(fetching, file, folder, show);
      copied.files += 1;
      copied.lengthBytes += file.lengthBytes;
      if (host.clock.now() - listedAtMs > LINKS_MS) break;
    }
  }
}

async function copyFile(
  fetching: Fetching,
  { path, url, lengthBytes, isExecutable }: FileList['files'][number],
  folder: string,
  onProgress: (bytes: { received: number }) => void,
): Promise<void> {
  const { host, api, timeoutMs, interrupts } = fetching;
  const target = join(folder, path);
  if (!target.startsWith(`${folder}/`)) throw failed(`The path ${printable(path)} leaves the folder.`);
  await mkdir(exact(dirname(target)), { recursive: true });
  const timing = {
    clock: host.clock,
    signal: interrupts.signal,
    timeoutMs,
    everyMs: POLL_MS,
    awaited: () => printable(path),
  };
  const { body } = await until(timing, () =>
    api.getFile({ params: { ticket: basename(url) }, timeoutMs, onProgress }).catch(async (error) => {
      if (!(error instanceof ApiError && error.status === 404)) throw error;
      // The original of a shared path has changed. The control API notices that soon, and then asks the peers.
      await listFiles(fetching, 0);
      return undefined;
    }),
  );
  const file = createWriteStream(exact(target), {
    flags: 'wx',
    mode: isExecutable ? 0o777 : 0o666,
    flush: true,
  });
  const brokeOff = failed(`The download of ${printable(path)} broke off. Run the command again.`);
  await pipeline(body ?? [], file).catch((error) => {
    interrupts.signal.throwIfAborted();
    throw error instanceof HostError ? brokeOff : error;
  });
  if (file.bytesWritten !== lengthBytes) throw brokeOff;
}
