import { join } from 'node:path';
import type { Torrent, TorrentStatus } from '@skep/p2p-core';
import { encodeFileName, toHex } from '@skep/p2p-core/bytes';
import { type Host, HostError, sleep } from '@skep/p2p-core/host';
import { listed } from '@skep/p2p-core/metainfo';
import { Command } from 'commander';
import { absolutePath, parseInteger } from '../arguments.ts';
import type { Context, Perform } from '../context.ts';
import { realPath } from '../exact-names.ts';
import { exitCodeHelp, exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { stateDirectory } from '../state-directory.ts';
import { createBoard } from '../terminal/board.ts';
import {
  countOf,
  formatBytes,
  formatDuration,
  formatPercent,
  formatRate,
  printable,
} from '../terminal/format.ts';
import { reporterFor, showUntilEnd, torrentFailure } from './seed.ts';
import { watchDisk } from './slow-disk.ts';
import { type NodeFlags, openNode, withNodeOptions } from './torrent-options.ts';
import type { ProblemReporter } from './torrent-problems.ts';
import { checkNames, infoHashOf, noteWarnings, readTorrentSource } from './torrent-source.ts';

interface GetFlags extends NodeFlags {
  readonly output?: string;
  readonly overwrite?: boolean;
  readonly seed?: boolean;
  readonly timeout?: number;
}

const everyMs = 100;

export function getCommand(perform: Perform): Command {
  return withNodeOptions(new Command('get'))
    .description('Download and verify a torrent, or resume an interrupted download')
    .argument('<torrent>', '.torrent file or magnet link')
    .option('-o, --output <dir>', 'download folder (required)', absolutePath)
    .option('--overwrite', 'replace existing files that differ; parts that match are kept')
    .option('--seed', 'keep seeding after the download, until Ctrl-C')
    .option('--timeout <seconds>', 'fail if the download takes longer than this', parseInteger(1, 31_536_000))
    .addHelpText('after', exitCodeHelp)
    .action((text: string, flags: GetFlags) =>
      perform(flags, (context) => get(watchDisk(context), text, flags)),
    );
}

async function get(context: Context, text: string, flags: GetFlags): Promise<number | undefined> {
  const { host, output, env } = context;
  const folder = flags.output ?? noFolder(text);
  const source = await readTorrentSource(host, text);
  const { warnings } = source.kind === 'magnet' ? source.magnet : source.metainfo;
  noteWarnings(output, warnings);
  if (source.kind === 'magnet') checkNames(context, source.magnet.peers, 'the magnet link');
  await requireDirectory(host, folder);
  const isPrivate = source.kind === 'metainfo' && source.metainfo.info.private;
  const infoHash = infoHashOf(source);
  const resume = resumeDirectory(host, env, infoHash, realPath(folder));
  await requireState(host, resume);
  const node = await openNode(context, flags, isPrivate);
  const started = host.clock.now();
  let isComplete = false;
  try {
    const torrent = await node.add({
      ...(source.kind === 'magnet' ? { magnet: source.text } : { metainfo: source.metainfo }),
      contentRoot: folder,
      stateDirectory: resume,
      mode: 'download',
      overwrite: flags.overwrite ?? false,
      trackers: flags.tracker ?? [],
      peers: flags.peer ?? [],
    });
    const problems = reporterFor(context, node, torrent, flags);
    const status = await download(context, torrent, flags, problems);
    isComplete = true;
    const later = (torrent.info?.warnings ?? []).filter((warning) => !warnings.includes(warning));
    later.push(...(await modeWarnings(host, folder, torrent)));
    noteWarnings(output, later);
    const seconds = (host.clock.now() - started) / 1000;
    const path = join(folder, torrent.info?.name ?? '');
    output.result({
      infoHash: status.infoHash,
      name: status.name,
      path,
      bytes: status.bytes.total,
      downloadedBytes: status.downloadedBytes,
      downloadedBytesThisRun: status.downloadedBytesThisRun,
      wastedBytes: status.wastedBytes,
      corruptBytes: status.corruptBytes,
      seconds,
      verified: true,
      trackers: status.trackers,
      warnings: [...warnings, ...later],
    });
    const size = formatBytes(status.bytes.total);
    const rate = formatRate(status.downloadedBytesThisRun / Math.max(seconds, 0.001));
    output.line(
      status.downloadedBytesThisRun === 0
        ? `${printable(path)}: already complete, ${size} verified`
        : `${printable(path)}: ${size} verified after ${formatDuration(seconds * 1000)} (${rate})`,
    );
    const exitCode = flags.seed ? await showUntilEnd(context, torrent, problems) : undefined;
    // A complete download needs no resume state.
    await node.remove(torrent);
    await host.files.remove(resume);
    return exitCode;
  } finally {
    await node.close();
    if (context.interrupts.signal.aborted && !output.answered)
      output.note(isComplete ? 'Stopped.' : 'Stopped. Run the same command again to continue.');
  }
}

/**
 * Warns about files that should be executable but are not. This happens if a complete file already existed
 * with other permissions, or if the file system has no executable bit.
 */
async function modeWarnings(host: Host, folder: string, { info }: Torrent): Promise<string[]> {
  const paths: string[] = [];
  for (const { path, isExecutable } of info?.files ?? [])
    if (isExecutable && !(await host.files.stat(join(folder, path)))?.isExecutable) paths.push(path);
  if (paths.length === 0) return [];
  return [
    `These files are executable in the torrent, but not on disk: ${listed(paths)}. Use chmod +x to run them.`,
  ];
}

function noFolder(text: string): never {
  // The user may have passed -o after an unquoted magnet link. The shell ends the command at the first '&'.
  const hint = /^magnet:/i.test(text)
    ? ' Put the magnet link in quotes, because the shell cuts it at "&".'
    : '';
  throw new CliError('usage', exitCodes.usage, `Choose a download folder with -o DIR.${hint}`);
}

/** Resolves when all content is on disk and verified. */
async function download(
  context: Context,
  torrent: Torrent,
  flags: GetFlags,
  problems: ProblemReporter,
): Promise<TorrentStatus> {
  const { host, output, interrupts } = context;
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const giveUpAt =
    flags.timeout === undefined ? Number.POSITIVE_INFINITY : host.clock.now() + flags.timeout * 1000;
  const end = torrent.waitFor(({ state }) => state === 'seeding').catch(() => undefined);
  try {
    for (;;) {
      const status = torrent.status();
      board.show([
        {
          label: labelOf(status),
          fraction: status.progress,
          detail: detailOf(status),
        },
      ]);
      problems.report(status, board.print);
      if (status.state === 'seeding') {
        problems.reportAtEnd(status, board.print);
        return status;
      }
      if (status.error?.code === 'content-exists') throw contentExistsError(status.error.message);
      if (status.state === 'error') throw torrentFailure(status);
      if (host.clock.now() > giveUpAt)
        throw timeoutError(status, problems.describe(status), flags.timeout ?? 0);
      await Promise.race([end, sleep(host.clock, everyMs, interrupts.signal)]);
    }
  } finally {
    board.settle();
  }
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

function timeoutError(status: TorrentStatus, problems: readonly string[], timeoutSeconds: number): CliError {
  const { trackers, corruptBytes, downloadedBytesThisRun } = status;
  const { known, connected } = status.peers;
  const begun = { metadata: 'no metadata', checking: 'still checking the files' } as const;
  const state = status.state === 'downloading' && status.progress === 1 ? 'checking' : status.state;
  const have = state === 'metadata' || state === 'checking' ? begun[state] : formatPercent(status.progress);
  const reasons = problems.map((text) => ` ${text.replace(/[.!?]*$/, '.')}`);
  return new CliError(
    'timeout',
    exitCodes.timeout,
    `Not complete after ${timeoutSeconds} s: ${have}, ${countOf(known, 'peer')} known, ${connected} connected.${reasons.join('')} Run the same command again to continue.`,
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
