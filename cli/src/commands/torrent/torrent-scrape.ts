/** `skep torrent scrape` asks a torrent's trackers for its numbers of peers. It announces nothing. */
import { countOf } from '@skep/contract/words';
import { toHex } from '@skep/host/bytes';
import { redactMessage, redactUrl, scrape, TrackerError } from '@skep/p2p-core/discovery/tracker';
import { Command } from 'commander';
import { collected, parseTracker, timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { warnOfProxy } from '../../operations/torrent/proxy-warning.ts';
import { infoHashOf, readTorrentSource } from '../../operations/torrent/torrent-source.ts';

interface ScrapeFlags {
  readonly tracker?: readonly string[];
  /** In seconds. */
  /** Milliseconds. */
  readonly timeout: number;
  readonly json?: boolean;
}

export function scrapeCommand(perform: Perform): Command {
  return new Command('scrape')
    .description('Ask the trackers how many seeds and leeches a torrent has')
    .argument('<torrent>', 'infohash, magnet link or .torrent file')
    .option('--tracker <url>', 'also ask this tracker; repeatable', collected(parseTracker))
    .addOption(timeOption('--timeout', 'time to wait for each tracker', { byDefault: '10s', max: '10m' }))
    .option('--json', 'print the result as JSON')
    .action((text: string, flags: ScrapeFlags) =>
      perform(flags, (context) => scrapeAll(context, text, flags)),
    );
}

/** Succeeds if at least one tracker answers. */
async function scrapeAll(
  { host, env, output, interrupts }: Context,
  text: string,
  flags: ScrapeFlags,
): Promise<number> {
  warnOfProxy({ env, output });
  const source = await readTorrentSource(host, text);
  const infoHash = infoHashOf(source);
  const own = source.kind === 'magnet' ? source.magnet.trackers : source.metainfo.trackers.flat();
  const urls = [...new Set([...(flags.tracker ?? []), ...own])];
  if (urls.length === 0) throw usageError('The torrent names no tracker. Add one with --tracker.');
  const options = { timeoutMs: flags.timeout, signal: interrupts.signal };
  const trackers = await Promise.all(
    urls.map(async (url) => {
      const outcome = await scrape(host, url, infoHash, options).catch((error: unknown) => {
        if (!(error instanceof TrackerError)) throw error;
        return { error: redactMessage(url, error.message) };
      });
      return { url: redactUrl(url), ...outcome };
    }),
  );
  interrupts.signal.throwIfAborted();
  output.result({ infoHash: toHex(infoHash), trackers });
  const width = Math.max(...trackers.map(({ url }) => url.length));
  for (const tracker of trackers) {
    const line = (detail: string) => output.line(printable(`${tracker.url.padEnd(width)}  ${detail}`));
    if ('error' in tracker) line(tracker.error);
    else
      line(
        `${countOf(tracker.seeds, 'seed')}, ${tracker.leeches} ${tracker.leeches === 1 ? 'leech' : 'leeches'}`,
      );
  }
  return trackers.some((tracker) => !('error' in tracker)) ? exitCodes.ok : exitCodes.failed;
}
