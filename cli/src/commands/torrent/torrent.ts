import { basename, dirname, join, resolve } from 'node:path';
import { formatAddress, type Host, HostError } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { version } from '@skep/host/version';
import {
  createMetainfo,
  encodeMetainfo,
  formatMagnet,
  type Magnet,
  type Metainfo,
  magnetOf,
  sizeOf,
  type TorrentFormat,
} from '@skep/p2p-core/metainfo';
import { Command, Option } from 'commander';
import {
  absolutePath,
  collected,
  parseHttpUrl,
  parsePieceLength,
  parseTracker,
} from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { realPath } from '../../basics/exact-names.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatBytes, printable } from '../../basics/terminal/format.ts';
import type { Output } from '../../basics/terminal/output.ts';
import { matcherOf } from '../../operations/torrent/file-patterns.ts';
import { watchDisk } from '../../operations/torrent/slow-disk.ts';
import { noteWarnings, readTorrentSource } from '../../operations/torrent/torrent-source.ts';
import { dhtCommand } from './dht.ts';
import { scrapeCommand } from './torrent-scrape.ts';
import { trackerCommand } from './tracker.ts';

interface CreateFlags {
  readonly json?: boolean;
  readonly output?: string;
  readonly pieceLength?: number;
  readonly format?: TorrentFormat;
  /** Tiers of trackers. */
  readonly tracker?: readonly (readonly string[])[];
  readonly webSeed?: readonly string[];
  readonly source?: string;
  readonly include?: readonly string[];
  readonly exclude?: readonly string[];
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
    .addOption(
      new Option('--format <format>', 'v1 works with all clients; v2 uses SHA-256; hybrid has both (BEP 52)')
        .choices(['v1', 'v2', 'hybrid'])
        .default('v1'),
    )
    .option(
      '--tracker <urls>',
      'one tracker, or a tier of them with commas; repeatable',
      collected(parseTier),
    )
    .option('--web-seed <url>', 'web server that has the content; repeatable', collected(parseWebSeed))
    .option('--include <pattern>', "share only these files, such as '*.jpg'; repeatable", collected(String))
    .option('--exclude <pattern>', 'leave out these files or folders; repeatable', collected(String))
    .option('--source <text>', 'name that a private tracker requires; it changes the infohash')
    .option('--private', 'allow peer discovery only through the trackers (BEP 27)')
    .option('--comment <text>', 'comment to include')
    .option('--force', 'overwrite an existing output file')
    .option('--json', 'print the result as JSON')
    .action((path: string, flags: CreateFlags) =>
      perform(flags, (context) => createTorrent(watchDisk(context), path, flags)),
    );
  const show = new Command('show')
    .description('Show the details of a .torrent file or magnet link')
    .argument('<torrent>', '.torrent file, its URL, or a magnet link')
    .option('--json', 'print the result as JSON')
    .action((text: string, flags: { json?: boolean }) =>
      perform(flags, (context) => showTorrent(context, text)),
    );
  return new Command('torrent')
    .addCommand(create)
    .addCommand(show)
    .addCommand(scrapeCommand(perform))
    .addCommand(dhtCommand(perform))
    .addCommand(trackerCommand(perform));
}

const parseTier = (text: string): string[] => text.split(/,(?=\s*[a-z]+:\/\/)/i).map(parseTracker);

/** A slash at the end is part of a web seed's meaning (BEP 19). */
function parseWebSeed(text: string): string {
  parseHttpUrl(text);
  return text;
}

/** `unused` lists the patterns that have matched nothing so far. */
function selectorOf(folder: string, { include = [], exclude = [] }: CreateFlags) {
  const unused = new Set([...include, ...exclude]);
  const matcherFor = (patterns: readonly string[]) => {
    const matchers = patterns.map((pattern) => {
      // The shell completes a path from the current folder, and `show` starts it with the torrent's name.
      const full = [resolve(pattern), resolve(dirname(folder), pattern)].filter((path) =>
        path.startsWith(`${folder}/`),
      );
      const others = pattern.includes('/') ? full.map((path) => path.slice(folder.length)) : [];
      return { pattern, matches: matcherOf([pattern, ...others]) };
    });
    return (path: string) => {
      const matching = matchers.filter(({ matches }) => matches(path));
      for (const { pattern } of matching) unused.delete(pattern);
      return matching.length > 0;
    };
  };
  const [isIncluded, isExcluded] = [matcherFor(include), matcherFor(exclude)];
  const select = (path: string) =>
    [isIncluded(path) || include.length === 0, !isExcluded(path)].every(Boolean);
  return { unused, select: unused.size === 0 ? undefined : select };
}

/** Creates the metainfo, and shows a progress bar while hashing. */
export async function createWithProgress(
  { host, output, interrupts }: Context,
  path: string,
  flags: CreateFlags & { readonly leaveOut?: string | undefined },
): Promise<Metainfo> {
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const { select, unused } = selectorOf(path, flags);
  try {
    const metainfo = await createMetainfo(host, path, {
      createdBy: `Skep ${version}`,
      trackers: flags.tracker ?? [],
      format: flags.format,
      webSeeds: flags.webSeed,
      source: flags.source,
      select,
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
    const warnings = [...unused].map(
      (pattern) => `The pattern '${pattern}' matches no file. Check the torrent with skep torrent show.`,
    );
    return { ...metainfo, warnings: [...metainfo.warnings, ...warnings] };
  } finally {
    board.settle();
  }
}

async function createTorrent(context: Context, path: string, flags: CreateFlags): Promise<void> {
  const { host, output } = context;
  if (flags.private && flags.tracker === undefined) {
    throw usageError('A private torrent needs a tracker to find peers. Add one with --tracker.');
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
  printInfoHashes(output, summary);
  output.line(`magnet    ${summary.magnet}`);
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
    throw usageError(`${file} is a link or not a regular file. Choose another output file with -o.`);
  const isExisting = stat && (await host.files.stat(source));
  if (isExisting && realPath(file) === realPath(source))
    throw usageError(`${file} is the file to share. Choose another output file with -o.`);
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

async function showTorrent({ host, output, interrupts }: Context, text: string): Promise<void> {
  const source = await readTorrentSource(host, text, { signal: interrupts.signal });
  if (source.kind === 'magnet') {
    const { displayName, trackers, webSeeds = [], selection, peers, warnings } = source.magnet;
    const hashes = hashesOf(source.magnet);
    noteWarnings(output, warnings);
    output.result({
      kind: 'magnet',
      ...hashes,
      name: displayName,
      trackers,
      webSeeds,
      selection,
      peers,
      warnings,
    });
    output.line(`magnet    ${displayName ? printable(displayName) : '(no name)'}`);
    printInfoHashes(output, hashes);
    for (const tracker of trackers) output.line(`tracker   ${printable(tracker)}`);
    for (const url of webSeeds) output.line(`web seed  ${printable(url)}`);
    for (const peer of peers) output.line(`peer      ${formatAddress(peer)}`);
    return;
  }
  const { metainfo } = source;
  const { info } = metainfo;
  const files = info.files.filter((file) => !file.isPadding);
  const summary = summaryOf(metainfo);
  noteWarnings(output, metainfo.warnings);
  output.result({ kind: 'torrent', ...summary, files, links: info.links });
  output.line(`torrent   ${printable(info.name)}${info.private ? ' (private)' : ''}`);
  output.line(`format    ${info.format}`);
  printInfoHashes(output, summary);
  output.line(
    `size      ${formatBytes(summary.lengthBytes)}, ${info.pieceCount} pieces of ${formatBytes(info.pieceLength)}`,
  );
  for (const tier of metainfo.trackers) output.line(`trackers  ${printable(tier.join(', '))}`);
  for (const url of summary.webSeeds) output.line(`web seed  ${printable(url)}`);
  for (const node of metainfo.nodes) output.line(`node      ${printable(node.host)}:${node.port}`);
  if (metainfo.comment !== undefined) output.line(`comment   ${printable(metainfo.comment)}`);
  if (metainfo.createdBy !== undefined) output.line(`made by   ${printable(metainfo.createdBy)}`);
  if (metainfo.createdAtMs !== undefined) output.line(`made at   ${dateText(metainfo.createdAtMs)}`);
  output.line(`magnet    ${summary.magnet}`);
  output.line(`files     ${files.length}`);
  for (const file of files) output.line(`  ${formatBytes(file.length).padStart(9)}  ${printable(file.path)}`);
  if (info.links.length > 0) output.line(`links     ${info.links.length}`);
  for (const { path, target } of info.links) output.line(`  ${printable(path)} -> ${printable(target)}`);
}

/** `infoHash` has the 20 bytes that peers use, also for a v2 torrent. */
export const hashesOf = ({ infoHash, infoHashV2 }: Pick<Magnet, 'infoHash' | 'infoHashV2'>) => ({
  infoHash: toHex(infoHash),
  infoHashV2: infoHashV2 && toHex(infoHashV2),
});

export function printInfoHashes(output: Output, { infoHash, infoHashV2 }: ReturnType<typeof hashesOf>): void {
  if (!infoHashV2?.startsWith(infoHash)) output.line(`infohash  ${infoHash}`);
  if (infoHashV2 !== undefined) output.line(`v2 hash   ${infoHashV2}`);
}

function summaryOf(metainfo: Metainfo) {
  const { info, trackers, webSeeds = [], nodes, comment, createdBy, createdAtMs, warnings } = metainfo;
  const magnet = magnetOf(metainfo);
  return {
    ...hashesOf(magnet),
    format: info.format,
    name: info.name,
    lengthBytes: sizeOf(info),
    pieceLengthBytes: info.pieceLength,
    pieces: info.pieceCount,
    private: info.private,
    trackers,
    webSeeds,
    nodes,
    comment,
    createdBy,
    createdAtMs,
    warnings,
    magnet: formatMagnet(magnet),
  };
}

/** Returns `no date` if the creation date in the .torrent file is outside the range of `Date`. */
function dateText(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? 'no date' : date.toISOString();
}
