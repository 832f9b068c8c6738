import { basename, dirname, join } from 'node:path';
import { toHex } from '@skep/p2p-core/bytes';
import { formatAddress, type Host, HostError } from '@skep/p2p-core/host';
import { createMetainfo, encodeMetainfo, formatMagnet, type Metainfo } from '@skep/p2p-core/metainfo';
import { Command } from 'commander';
import { absolutePath, collected, parsePieceLength, parseTracker } from '../arguments.ts';
import type { Context, Perform } from '../context.ts';
import { realPath } from '../exact-names.ts';
import { exitCodeHelp, exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { createBoard } from '../terminal/board.ts';
import { formatBytes, printable } from '../terminal/format.ts';
import { watchDisk } from './slow-disk.ts';
import { scrapeCommand } from './torrent-scrape.ts';
import { noteWarnings, readTorrentSource } from './torrent-source.ts';

interface CreateFlags {
  readonly json?: boolean;
  readonly output?: string;
  readonly pieceLength?: number;
  readonly tracker?: readonly string[];
  readonly private?: boolean;
  readonly comment?: string;
  readonly force?: boolean;
}

export function torrentCommand(perform: Perform): Command {
  const create = new Command('create')
    .description('Create a .torrent file for a file or folder')
    .argument('<path>', 'file or folder', absolutePath)
    .option('-o, --output <file>', 'output file or folder (default: ./NAME.torrent)', outputPath)
    .option(
      '--piece-length <bytes>',
      'power of two from 16K to 16M (default: based on the content size)',
      parsePieceLength,
    )
    .option('--tracker <url>', 'tracker to include; repeatable', collected(parseTracker))
    .option('--private', 'allow peer discovery only through the trackers (BEP 27)')
    .option('--comment <text>', 'comment to include')
    .option('--force', 'overwrite an existing output file')
    .option('--json', 'print the result as JSON')
    .addHelpText('after', exitCodeHelp)
    .action((path: string, flags: CreateFlags) =>
      perform(flags, (context) => createTorrent(watchDisk(context), path, flags)),
    );
  const show = new Command('show')
    .description('Show the details of a .torrent file or magnet link')
    .argument('<torrent>', '.torrent file or magnet link')
    .option('--json', 'print the result as JSON')
    .addHelpText('after', exitCodeHelp)
    .action((text: string, flags: { json?: boolean }) =>
      perform(flags, (context) => showTorrent(context, text)),
    );
  return new Command('torrent')
    .description('Create and inspect .torrent files')
    .addCommand(create)
    .addCommand(show)
    .addCommand(scrapeCommand(perform));
}

/** Creates the metainfo, and shows a progress bar while hashing. */
export async function createWithProgress(
  { host, output, interrupts }: Context,
  path: string,
  flags: Pick<CreateFlags, 'pieceLength' | 'tracker' | 'private' | 'comment'> & {
    readonly leaveOut?: string | undefined;
  },
): Promise<Metainfo> {
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  try {
    return await createMetainfo(host, path, {
      createdBy: 'Skep 0.1.0',
      // One tier per tracker, so that clients try them in the user's order.
      trackers: (flags.tracker ?? []).map((url) => [url]),
      signal: interrupts.signal,
      onProgress: (done, total) =>
        board.show([
          {
            label: 'hashing',
            fraction: done / total,
            detail: `${formatBytes(done)} of ${formatBytes(total)}`,
          },
        ]),
      ...(flags.pieceLength === undefined ? {} : { pieceLength: flags.pieceLength }),
      ...(flags.leaveOut === undefined ? {} : { leaveOut: flags.leaveOut }),
      ...(flags.private ? { private: true } : {}),
      ...(flags.comment === undefined ? {} : { comment: flags.comment }),
    });
  } finally {
    board.settle();
  }
}

async function createTorrent(context: Context, path: string, flags: CreateFlags): Promise<undefined> {
  const { host, output } = context;
  if (flags.private && flags.tracker === undefined) {
    throw new CliError(
      'usage',
      exitCodes.usage,
      'A private torrent needs a tracker to find peers. Add one with --tracker.',
    );
  }
  const file = await prepareOutput(host, path, flags);
  const leaveOut = await pathInside(host, path, file);
  const metainfo = await createWithProgress(context, path, { ...flags, leaveOut });
  const bytes = encodeMetainfo(metainfo);
  if (flags.force) await host.files.writeAtomic(file, bytes);
  else await createNew(host, file, bytes);
  const summary = summaryOf({ ...metainfo, warnings: [...metainfo.warnings, ...warnIfInside(leaveOut)] });
  noteWarnings(output, summary.warnings);
  output.result({ file, ...summary });
  output.line(printable(file));
  output.line(`infohash  ${summary.infoHash}`);
  output.line(`magnet    ${summary.magnet}`);
  return undefined;
}

/** A slash at the end means a folder, which need not exist. */
const outputPath = (text: string): string =>
  absolutePath(text).replace(/\/*$/, text.endsWith('/') ? '/' : '');

/** Returns the output path. Checks that it is writable first, because hashing may take hours. */
async function prepareOutput(host: Host, source: string, flags: CreateFlags): Promise<string> {
  const name = `${basename(source)}.torrent`;
  const given = flags.output ?? absolutePath(name);
  const isFolder =
    given.endsWith('/') ||
    (flags.output !== undefined && (await host.files.stat(given))?.kind === 'directory');
  const file = isFolder ? join(given, name) : given;
  const stat = await host.files.stat(file);
  // Saving replaces the name itself, which would destroy /dev/null or /dev/stdout.
  if ((stat && stat.kind !== 'file') || (await host.files.readLink(file).catch(() => false)))
    throw new CliError(
      'usage',
      exitCodes.usage,
      `${file} is a link or not a regular file. Choose another output file with -o.`,
    );
  const isExisting = stat && (await host.files.stat(source));
  if (isExisting && realPath(file) === realPath(source))
    throw new CliError(
      'usage',
      exitCodes.usage,
      `${file} is the file to share. Choose another output file with -o.`,
    );
  await host.files.makeDirectory(dirname(file));
  const trial = flags.force ? join(dirname(file), `.skep-${toHex(host.random.bytes(8))}`) : file;
  await createNew(host, trial, new Uint8Array());
  await host.files.remove(trial);
  return file;
}

/** Returns the path of `file` through `folder`, or undefined if it is outside. Both paths may contain links. */
async function pathInside(host: Host, folder: string, file: string): Promise<string | undefined> {
  if ((await host.files.stat(folder)) === undefined) return undefined;
  const root = realPath(folder);
  const real = join(realPath(dirname(file)), basename(file));
  return real.startsWith(`${root}/`) ? folder.replace(/\/+$/, '') + real.slice(root.length) : undefined;
}

async function createNew(host: Host, file: string, bytes: Uint8Array): Promise<void> {
  try {
    await host.files.createExclusive(file, bytes);
  } catch (error) {
    if (!(error instanceof HostError && error.code === 'exists')) throw error;
    throw new CliError(
      'exists',
      exitCodes.failed,
      `${file} already exists. Use --force to replace it, or choose another file with -o.`,
    );
  }
}

/**
 * Warns if the .torrent file is inside the shared folder. Without --torrent, `skep seed` would include that
 * file and create a different torrent.
 */
function warnIfInside(file: string | undefined): string[] {
  if (file === undefined) return [];
  const name = basename(file);
  return [
    `${name} is in the shared folder, but is not part of the torrent. To seed the torrent: skep seed FOLDER --torrent ${name}`,
  ];
}

async function showTorrent({ host, output }: Context, text: string): Promise<undefined> {
  const source = await readTorrentSource(host, text);
  if (source.kind === 'magnet') {
    const { infoHash, displayName, trackers, peers, warnings } = source.magnet;
    noteWarnings(output, warnings);
    output.result({
      kind: 'magnet',
      infoHash: toHex(infoHash),
      name: displayName,
      trackers,
      peers,
      warnings,
    });
    output.line(`magnet    ${displayName ? printable(displayName) : '(no name)'}`);
    output.line(`infohash  ${toHex(infoHash)}`);
    for (const tracker of trackers) output.line(`tracker   ${printable(tracker)}`);
    for (const peer of peers) output.line(`peer      ${formatAddress(peer)}`);
    return undefined;
  }
  const { metainfo } = source;
  const { info } = metainfo;
  const files = info.files.filter((file) => !file.isPadding);
  const summary = summaryOf(metainfo);
  noteWarnings(output, metainfo.warnings);
  output.result({ kind: 'torrent', ...summary, files, links: info.links });
  output.line(`torrent   ${printable(info.name)}${info.private ? ' (private)' : ''}`);
  output.line(`infohash  ${summary.infoHash}`);
  output.line(
    `size      ${formatBytes(info.length)}, ${info.pieceCount} pieces of ${formatBytes(info.pieceLength)}`,
  );
  for (const tier of metainfo.trackers) output.line(`trackers  ${printable(tier.join(', '))}`);
  for (const node of metainfo.nodes) output.line(`node      ${printable(node.host)}:${node.port}`);
  if (metainfo.comment !== undefined) output.line(`comment   ${printable(metainfo.comment)}`);
  if (metainfo.createdBy !== undefined) output.line(`made by   ${printable(metainfo.createdBy)}`);
  if (metainfo.createdAtMs !== undefined) output.line(`made at   ${dateText(metainfo.createdAtMs)}`);
  output.line(`magnet    ${summary.magnet}`);
  output.line(`files     ${files.length}`);
  for (const file of files) output.line(`  ${formatBytes(file.length).padStart(9)}  ${printable(file.path)}`);
  if (info.links.length > 0) output.line(`links     ${info.links.length}`);
  for (const { path, target } of info.links) output.line(`  ${printable(path)} -> ${printable(target)}`);
  return undefined;
}

function summaryOf({ info, trackers, nodes, comment, createdBy, createdAtMs, warnings }: Metainfo) {
  return {
    infoHash: toHex(info.infoHash),
    name: info.name,
    lengthBytes: info.length,
    pieceLengthBytes: info.pieceLength,
    pieces: info.pieceCount,
    private: info.private,
    trackers,
    nodes,
    comment,
    createdBy,
    createdAtMs,
    warnings,
    magnet: formatMagnet({
      infoHash: info.infoHash,
      displayName: info.name,
      trackers: trackers.flat(),
      peers: [],
    }),
  };
}

/** Returns `no date` if the creation date in the .torrent file is outside the range of `Date`. */
function dateText(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? 'no date' : date.toISOString();
}
