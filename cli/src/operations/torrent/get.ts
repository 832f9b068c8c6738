/** The work of `skep get`. */
import { join } from 'node:path';
import { countOf } from '@skep/contract/words';
import { type Host, HostError } from '@skep/host';
import { encodeFileName, toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { type FileFilter, type Node, type Torrent, TorrentError, type TorrentStatus } from '@skep/p2p-core';
import { listed, sizeOf, type TorrentInfo } from '@skep/p2p-core/metainfo';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { realPath } from '../../basics/exact-names.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, describeFailure, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { type Board, type BoardRow, createBoard } from '../../basics/terminal/board.ts';
import {
  formatBytes,
  formatDuration,
  formatPercent,
  formatRate,
  printable,
} from '../../basics/terminal/format.ts';
import { matcherOf } from './file-patterns.ts';
import { resolveMutableMagnet } from './mutable-magnet.ts';
import { type NodeFlags, openNode } from './open-node.ts';
import { warnOfProxy } from './proxy-warning.ts';
import { reporterFor, showUntilEnd, torrentFailure } from './seeding.ts';
import type { ProblemReporter } from './torrent-problems.ts';
import {
  checkNames,
  infoHashOf,
  noteWarnings,
  readTorrentSource,
  type TorrentSource,
} from './torrent-source.ts';

export interface GetFlags extends NodeFlags {
  readonly output?: string;
  readonly file?: readonly string[];
  readonly overwrite?: boolean;
  readonly seed?: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

const EVERY_MS = 100;

/** What the downloads of one command share. */
interface Session {
  readonly context: Context;
  readonly flags: GetFlags;
  readonly folder: string;
  readonly node: Node;
  readonly board: Board;
  /** The progress of each download, in the order of the arguments. */
  readonly rows: Map<Download, BoardRow>;
}

interface Download {
  readonly torrent: Torrent;
  readonly problems: ProblemReporter;
  /** The folder of its resume state. */
  readonly resume: string;
  /** The warnings that were printed before it started. */
  readonly warnings: readonly string[];
}

/** Downloads the torrents that `texts` name. Resolves with the exit code, or undefined after a plain success. */
export async function get(
  context: Context,
  texts: readonly string[],
  flags: GetFlags,
): Promise<number | undefined> {
  const { host, output, env, interrupts } = context;
  warnOfProxy(context);
  const folder = flags.output ?? absolutePath('.');
  const { sources, unreadable } = await readSources(context, texts, flags);
  await requireDirectory(host, folder);
  const resumeOf = (source: TorrentSource) =>
    resumeDirectory(host, env, infoHashOf(source), realPath(folder));
  for (const source of sources) await requireState(host, resumeOf(source));
  const isPrivate = sources.every((source) => source.kind === 'metainfo' && source.metainfo.info.private);
  const node = await openNode(context, flags, isPrivate);
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const session = { context, flags, folder, node, board, rows: new Map() };
  let isComplete = false;
  try {
    const downloads: Download[] = [];
    for (const source of sources) downloads.push(await start(session, source, resumeOf(source)));
    // One failure does not stop the other downloads.
    const finished = downloads.map((download) => finish(session, download));
    await Promise.allSettled(finished);
    const outcomes = await Promise.allSettled(
      downloads.map(async ({ torrent }, at) => {
        const result = await finished[at]!;
        // Another program may have changed the files while the other downloads ran.
        if (torrent.status().error !== undefined) throw torrentFailure(torrent.status());
        return result;
      }),
    );
    board.settle();
    const [first] = outcomes;
    if (outcomes.some(({ status }) => status === 'rejected')) interrupts.signal.throwIfAborted();
    if (texts.length === 1 && first?.status === 'rejected') throw first.reason;
    isComplete = true;
    const results = outcomes.map((outcome, at) =>
      outcome.status === 'fulfilled'
        ? announce(context, outcome.value)
        : failed(context, downloads[at]!.torrent.status(), outcome.reason),
    );
    results.push(...unreadable);
    const failureCode = results.find((result) => 'exitCode' in result)?.exitCode;
    output.result(texts.length === 1 ? results[0] : { ok: failureCode === undefined, downloads: results });
    const done = downloads.filter((_, at) => outcomes[at]!.status === 'fulfilled');
    const seedCode = flags.seed && done.length > 0 ? await showUntilEnd(context, done) : undefined;
    for (const { torrent, resume } of done) {
      // A complete download needs no resume state. After a selection, a later run may want more files.
      const keepState = torrent.status().bytes.total < sizeOf(torrent.info!);
      await node.remove(torrent, { keepState });
      if (!keepState) await host.files.remove(resume);
    }
    return failureCode ?? seedCode;
  } finally {
    await node.close();
    if (interrupts.signal.aborted && !output.answered)
      output.note(isComplete ? 'Stopped.' : 'Stopped. Run the same command again to continue.');
  }
}

/** Reads all arguments before any download starts, and drops repeated torrents. Rejects if the only one fails. */
async function readSources(context: Context, texts: readonly string[], flags: GetFlags) {
  const { signal } = context.interrupts;
  const init = { signal, ...(flags.timeout && { timeoutMs: flags.timeout }) };
  const sources = new Map<string, TorrentSource>();
  const unreadable: ReturnType<typeof failed>[] = [];
  for (const [at, text] of texts.entries()) {
    try {
      const source = await readTorrentSource(
        context.host,
        await resolveMutableMagnet(context, text, flags),
        init,
      );
      const key = toHex(infoHashOf(source));
      if (sources.has(key)) continue;
      sources.set(key, source);
      noteWarnings(context.output, warningsOf(source));
      if (source.kind === 'magnet') checkNames(context, source.magnet.peers, 'the magnet link');
    } catch (error) {
      signal.throwIfAborted();
      if (texts.length === 1) throw error;
      // The argument itself may hold a passkey.
      unreadable.push(failed(context, { name: `argument ${at + 1}` }, error));
    }
  }
  return { sources: [...sources.values()], unreadable };
}

const warningsOf = (source: TorrentSource) =>
  (source.kind === 'magnet' ? source.magnet : source.metainfo).warnings;

async function start(
  { context, flags, folder, node }: Session,
  source: TorrentSource,
  resume: string,
): Promise<Download> {
  const torrent = await node.add({
    ...(source.kind === 'magnet' ? { magnet: source.text } : { metainfo: source.metainfo }),
    contentRoot: folder,
    stateDirectory: resume,
    mode: 'download',
    select: flags.file && filterOf(flags.file),
    approve: flags.output === undefined ? refuseHiddenName : undefined,
    overwrite: flags.overwrite ?? false,
    trackers: flags.tracker ?? [],
    peers: flags.peer ?? [],
  });
  return {
    torrent,
    resume,
    problems: reporterFor(context, node, torrent, flags),
    warnings: warningsOf(source),
  };
}

/** The current folder is often the home folder. A new `.ssh` there could give the torrent's author access. */
function refuseHiddenName({ name }: TorrentInfo): void {
  if (!name.startsWith('.')) return;
  throw new TorrentError(
    'hidden-name',
    `The torrent would create the hidden name ${name} here. If you want that, name a folder with -o.`,
  );
}

/** A pattern may start with the torrent's name, as `skep torrent show` prints it, or below that name. */
function filterOf(patterns: readonly string[]): FileFilter {
  const matches = matcherOf(patterns);
  const matchesWithName = matcherOf(patterns.filter((pattern) => pattern.includes('/')));
  return (path) => matches(path.slice(path.indexOf('/') + 1)) || matchesWithName(path);
}

/** Resolves with the result once all content is on disk and verified. */
async function finish(session: Session, download: Download) {
  const { context, folder } = session;
  const { torrent, warnings } = download;
  const startedMs = context.host.clock.now();
  const status = await waitForContent(session, download).catch(async (error) => {
    await torrent.stop();
    throw error;
  });
  const later = torrent.info!.warnings.filter((warning) => !warnings.includes(warning));
  later.push(...(await modeWarnings(context.host, folder, torrent)));
  for (const warning of later) session.board.print(`skep: ${printable(warning)}`);
  return {
    infoHash: status.infoHash,
    name: status.name,
    path: join(folder, torrent.info!.name),
    bytes: status.bytes.total,
    skippedBytes: sizeOf(torrent.info!) - status.bytes.total,
    downloadedBytes: status.downloadedBytes,
    downloadedBytesThisRun: status.downloadedBytesThisRun,
    wastedBytes: status.wastedBytes,
    corruptBytes: status.corruptBytes,
    seconds: (context.host.clock.now() - startedMs) / 1000,
    verified: true,
    trackers: status.trackers,
    webSeeds: status.webSeeds,
    warnings: [...warnings, ...later],
  };
}

function announce({ output }: Context, result: Awaited<ReturnType<typeof finish>>) {
  const { path, bytes, skippedBytes, downloadedBytesThisRun, seconds } = result;
  const size = formatBytes(bytes);
  const rate = formatRate(downloadedBytesThisRun / Math.max(seconds, 0.001));
  const skipped = skippedBytes === 0 ? '' : `; ${formatBytes(skippedBytes)} not selected`;
  output.line(
    downloadedBytesThisRun === 0
      ? `${printable(path)}: already complete, ${size} verified${skipped}`
      : `${printable(path)}: ${size} verified after ${formatDuration(seconds * 1000)} (${rate})${skipped}`,
  );
  return result;
}

function failed(
  { output }: Context,
  { infoHash, name }: { infoHash?: string; name: string | undefined },
  error: unknown,
) {
  const { code, message, exitCode } = describeFailure(error);
  output.note(`skep: ${printable(name ?? infoHash!)}: ${message}`);
  return { infoHash, name, verified: false, error: { code, message }, exitCode };
}

/**
 * Warns about files that should be executable but are not. This happens if a complete file already existed
 * with other permissions, or if the file system has no executable bit.
 */
async function modeWarnings(host: Host, folder: string, { info }: Torrent): Promise<string[]> {
  const paths: string[] = [];
  for (const { path, isExecutable } of info?.files ?? [])
    if (isExecutable && (await host.files.stat(join(folder, path)))?.isExecutable === false) paths.push(path);
  if (paths.length === 0) return [];
  return [
    `These files are executable in the torrent, but not on disk: ${listed(paths)}. Use chmod +x to run them.`,
  ];
}

async function waitForContent(session: Session, download: Download): Promise<TorrentStatus> {
  const { context, flags, board, rows } = session;
  const { host, interrupts } = context;
  const { torrent, problems } = download;
  const giveUpAt = host.clock.now() + (flags.timeout ?? Number.POSITIVE_INFINITY);
  const end = torrent.waitFor('seeding').catch(() => undefined);
  for (;;) {
    const status = torrent.status();
    const print = (line: string) =>
      board.print(rows.size === 1 ? line : line.replace(': ', () => `: ${labelOf(status)}: `));
    rows.set(download, { label: labelOf(status), fraction: status.progress, detail: detailOf(status) });
    board.show([...rows.values()]);
    problems.report(status, print);
    if (status.state === 'seeding') {
      problems.reportAtEnd(status, print);
      return status;
    }
    if (status.error?.code === 'content-exists') throw contentExistsError(status.error.message);
    if (status.error?.code === 'nothing-selected')
      throw usageError(`${status.error.message} ${someFilesOf(torrent)}`);
    if (status.state === 'error') throw torrentFailure(status);
    if (host.clock.now() > giveUpAt)
      throw timeoutError(status, problems.describe(status), flags.timeout ?? 0);
    await Promise.race([end, sleep(host.clock, EVERY_MS, interrupts.signal)]);
  }
}

/** The user of a magnet link has no other way to see the files. */
function someFilesOf({ info }: Torrent): string {
  return `Its files are: ${listed(info!.files.filter(({ isPadding }) => !isPadding).map(({ path }) => path))}.`;
}

function contentExistsError(message: string): CliError {
  return new CliError(
    'content-exists',
    exitCodes.failed,
    `${message} Use --overwrite to keep what matches and download the rest, or choose another folder with -o.`,
  );
}

function labelOf({ state, name, infoHash }: TorrentStatus): string {
  return `${state === 'checking' ? 'checking ' : ''}${printable(name ?? infoHash.slice(0, 8))}`;
}

function detailOf(status: TorrentStatus): string {
  const { state, bytes, downloadBytesPerSecond, peers } = status;
  if (state === 'metadata')
    return `fetching the metadata, ${countOf(peers.connected, 'peer')} (${peers.known} known)`;
  if (state === 'checking' || bytes.have === bytes.total) return 'checking the files';
  const left = bytes.total - bytes.have;
  const eta =
    downloadBytesPerSecond > 1024 ? `, ${formatDuration((left / downloadBytesPerSecond) * 1000)} left` : '';
  return `${formatBytes(bytes.have)} of ${formatBytes(bytes.total)}  ↓ ${formatRate(downloadBytesPerSecond)}${eta}  ${countOf(peers.connected, 'peer')}`;
}

function timeoutError(status: TorrentStatus, problems: readonly string[], timeoutMs: number): CliError {
  const { trackers, corruptBytes, downloadedBytesThisRun } = status;
  const { known, connected } = status.peers;
  const begun = { metadata: 'no metadata', checking: 'still checking the files' } as const;
  const state = status.state === 'downloading' && status.progress === 1 ? 'checking' : status.state;
  const have = state === 'metadata' || state === 'checking' ? begun[state] : formatPercent(status.progress);
  const reasons = problems.map((text) => ` ${text.replace(/[.!?]*$/, '.')}`);
  return new CliError(
    'timeout',
    exitCodes.timeout,
    `Not complete after ${timeoutMs / 1_000} s: ${have}, ${countOf(known, 'peer')} known, ${connected} connected.${reasons.join('')} Run the same command again to continue.`,
    { details: { trackers, corruptBytes, downloadedBytesThisRun } },
  );
}

async function requireDirectory(host: Host, path: string): Promise<void> {
  const stat = await host.files.stat(path);
  if (stat !== undefined && stat.kind !== 'directory') {
    throw new CliError(
      'not-a-directory',
      exitCodes.usage,
      `${path} is not a folder. Choose a folder with -o.`,
    );
  }
  try {
    await host.files.makeDirectory(path);
  } catch (error) {
    if (!(error instanceof HostError && error.code === 'not-found')) throw error;
    const message = `Cannot create ${path}, because the path contains a file or a broken link. Choose another folder with -o.`;
    throw new CliError('not-a-directory', exitCodes.usage, message);
  }
}

async function requireState(host: Host, path: string): Promise<void> {
  try {
    await host.files.makeDirectory(path);
  } catch (error) {
    throw new CliError(
      'state',
      exitCodes.machine,
      `Skep cannot save its state in ${path}. Set SKEP_STATE to a writable folder.`,
      { cause: error },
    );
  }
}

/** Resume state is stored outside the download folder, separately for each torrent and target folder. */
function resumeDirectory(host: Host, env: Context['env'], infoHash: Uint8Array, target: string): string {
  const place = toHex(host.compute.hash('sha256', encodeFileName(target))).slice(0, 16);
  return join(stateDirectory(env), 'downloads', `${toHex(infoHash)}-${place}`);
}
