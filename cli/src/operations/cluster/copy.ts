/** Copies files between this computer and the node of a program, as a tar archive that the control API passes on. */
import fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { type ApiClient, COPY_STALL_MS, copyHeaders, type NodeView } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { HostError } from '@skep/host';
import { VOLUMES_FOLDER } from '@skep/linux';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatBytes, formatDuration, formatRate, printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import { pack, type TreeSize, unpack } from './tar.ts';

export interface NodeFile {
  readonly api: ApiClient;
  readonly cluster: string;
  readonly slot: string;
  readonly path: string;
  /** Whether the data may pass through Session Manager. */
  readonly mayUseTunnel: boolean;
}

export interface Copied extends Readonly<TreeSize> {
  readonly dest: string;
}

/** The speed of Session Manager's tunnel. */
const TUNNEL_BYTES_PER_MS = 700;
const LONG_MS = 30_000;
/** A quick copy shows no progress. */
const QUIET_MS = 1_000;

/** The name that a copy gets inside a folder. `.` stands for the content of the source. */
const nameOf = (path: string) => (basename(path) === '..' ? '.' : basename(path));
const statOf = (path: string) => fs.statSync(path, { throwIfNoEntry: false });

/** A new instance can need minutes, and so can a program that saves its data. */
const waiting = { timeoutMs: 1_200_000, everyMs: 250 };

/**
 * Returns the node when its machine runs, and a stop that was just requested is complete. Otherwise the program's last writes
 * could be missing in a backup, or overwrite a restored one.
 */
export async function awaitNode(
  { host: { clock }, interrupts, output }: Context,
  { api, cluster, slot }: Pick<NodeFile, 'api' | 'cluster' | 'slot'>,
): Promise<NodeView> {
  let awaited = '';
  const waitFor = (what: string): undefined => {
    if (what !== awaited) output.note(`Waiting for ${what}.`);
    awaited = what;
  };
  return until({ ...waiting, clock, signal: interrupts.signal, awaited: () => awaited }, async () => {
    const node = (await api.listNodes({ params: { cluster } })).find((each) => each.slot === slot);
    if (node === undefined) throw notFoundError(`${slot} has left the cluster.`);
    if (node.state === 'launching' && !node.held) return waitFor(`the new machine of ${slot}`);
    return node.stop === 'pending' && !node.silent && !node.held
      ? waitFor(`the program of ${slot} to stop`)
      : node;
  });
}

function showProgress({ host, output }: Context, { slot, mayUseTunnel }: NodeFile, totalBytes: number) {
  const tunnelMs = totalBytes / TUNNEL_BYTES_PER_MS;
  if (mayUseTunnel && tunnelMs > LONG_MS)
    output.note(
      `Session Manager's tunnel carries about 0.7 MB/s, so ${formatBytes(totalBytes)} may take ${formatDuration(tunnelMs)}.`,
    );
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const startMs = host.clock.now();
  return {
    settle: () => board.settle(),
    /** An archive is a little larger than its files. */
    show(archiveBytes: number): void {
      const tookMs = host.clock.now() - startMs;
      if (tookMs < QUIET_MS) return;
      const bytes = Math.min(archiveBytes, totalBytes);
      const detail = `${formatBytes(bytes)} of ${formatBytes(totalBytes)}, ${formatRate((1_000 * archiveBytes) / tookMs)}`;
      board.show([{ label: slot, fraction: totalBytes > 0 ? bytes / totalBytes : undefined, detail }]);
    },
  };
}

/** Nothing appears at `dest` until the whole copy has arrived. Rejects with `CliError` or `ApiError`. */
export async function copyFromNode(context: Context, node: NodeFile, dest: string): Promise<Copied> {
  const { api, cluster, slot, path } = node;
  const target = targetOf(nameOf(path), dest);
  // On the target's own file system, a rename can complete the copy.
  const staging = fs.mkdtempSync(
    join(statOf(target)?.isDirectory() ? target : dirname(target), '.skep-copy-'),
  );
  let progress: ReturnType<typeof showProgress> | undefined;
  try {
    const { body, headers } = await api.copyFromNode({
      params: { cluster, slot },
      query: { path },
      timeoutMs: COPY_STALL_MS,
      onProgress: ({ received }) => progress?.show(received),
    });
    const announcedBytes = Number(headers.get(copyHeaders.bytes));
    progress = showProgress(context, node, announcedBytes);
    const size = await unpack(body!, staging, announcedBytes).catch(async (error) => {
      context.interrupts.signal.throwIfAborted();
      const params = { cluster, copy: headers.get(copyHeaders.id)! };
      const result =
        error instanceof HostError ? await api.getCopy({ params }).catch(() => undefined) : undefined;
      const reason = printable(result?.problem ?? messageOf(error));
      throw new CliError(
        'copy-failed',
        exitCodes.failed,
        `The copy has failed, and ${dest} is unchanged. ${reason}`,
      );
    });
    takeVolumesIn(staging);
    moveInto(staging, target);
    return { dest: target, ...size };
  } finally {
    progress?.settle();
    fs.rmSync(staging, { recursive: true, force: true });
  }
}

/** Throws `CliError` if the copy has no place, or would mix with the files of a folder. */
function targetOf(name: string, dest: string): string {
  const isFolder = statOf(dest)?.isDirectory() ?? false;
  const target = isFolder ? join(dest, name) : dest;
  const parent = name !== '.' && dest.endsWith('/') ? dest : dirname(target);
  if (!statOf(parent)?.isDirectory())
    throw usageError(printable(`The folder ${parent} does not exist. Create it.`));
  if (target !== dest && fs.lstatSync(target, { throwIfNoEntry: false })?.isSymbolicLink())
    throw usageError(printable(`${target} is a link. Delete it, or choose another place.`));
  if (statOf(target)?.isDirectory() && fs.readdirSync(target).length > 0)
    throw usageError(
      printable(`The folder ${target} has files, which would mix with the copy. Name a new folder.`),
    );
  return target;
}

/** Joins paths as bytes, because a name need not be valid UTF-8. */
const inside = (folder: string | Buffer, name: string | Buffer) =>
  Buffer.concat([folder, '/', name].map((part) => Buffer.from(part)));

/** A copy of a whole `SKEP_DATA` has the `VOLUME`s of the image as a second entry. They become one of its folders. */
function takeVolumesIn(staging: string): void {
  const [data, volumes] = [join(staging, 'program'), join(staging, VOLUMES_FOLDER)];
  const isFolder = (path: string) => fs.lstatSync(path, { throwIfNoEntry: false })?.isDirectory();
  if (!isFolder(data) || !isFolder(volumes)) return;
  if (fs.readdirSync(data).includes(VOLUMES_FOLDER))
    throw usageError(
      `The copy needs the name ${VOLUMES_FOLDER} for the image's VOLUMEs. Rename that entry of SKEP_DATA.`,
    );
  fs.renameSync(volumes, join(data, VOLUMES_FOLDER));
}

/** Gives the only entry of `staging` the path `target`. An existing folder stays, because it may be a mount point. */
function moveInto(staging: string, target: string): void {
  const [name, ...more] = fs.readdirSync(staging, 'buffer');
  const copy = inside(staging, name ?? '');
  const stats = fs.lstatSync(copy);
  if (name === undefined || more.length > 0 || stats.isSymbolicLink())
    throw new CliError(
      'copy-failed',
      exitCodes.failed,
      'The node has sent something other than one file or folder.',
    );
  const old = statOf(target);
  if (old !== undefined && old.isDirectory() !== stats.isDirectory())
    throw usageError(
      printable(
        `${target} is ${old.isDirectory() ? 'a folder, but the copy is a file' : 'a file, but the copy is a folder'}. Choose another name.`,
      ),
    );
  if (!old?.isDirectory()) fs.renameSync(copy, target);
  else
    for (const entry of fs.readdirSync(copy, 'buffer'))
      fs.renameSync(inside(copy, entry), inside(target, entry));
}

/** Rejects with `CliError` or `ApiError`. */
export async function copyToNode(
  context: Context,
  source: string,
  node: NodeFile,
  replaces: boolean,
): Promise<Copied> {
  const { api, cluster, slot, path } = node;
  const stats = statOf(source);
  if (!stats?.isFile() && !stats?.isDirectory())
    throw usageError(printable(`There is no file or folder ${source}.`));
  const name = nameOf(source);
  const unreadable = (error: unknown) =>
    usageError(printable(`${source} cannot be copied. ${messageOf(error)}`));
  const { size, archive } = await pack(source, name).catch((error) => Promise.reject(unreadable(error)));
  // The request reports an error of the archive only as a broken connection.
  let readError: unknown;
  async function* body() {
    try {
      yield* archive;
    } catch (error) {
      readError = error;
      throw error;
    }
  }
  const progress = showProgress(context, node, size.bytes);
  try {
    await api.copyToNode({
      params: { cluster, slot },
      query: { path, name, replace: `${replaces}` },
      body: body(),
      timeoutMs: COPY_STALL_MS,
      onProgress: ({ sent }) => progress.show(sent),
    });
    return { dest: `${slot}:${path}`, ...size };
  } catch (error) {
    throw readError ? unreadable(readError) : error;
  } finally {
    progress.settle();
  }
}
