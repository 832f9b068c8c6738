/** `skep torrent tracker` runs a tracker. */
import { countOf } from '@skep/contract/words';
import { formatAddress } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { startTracker } from '@skep/p2p-core/discovery/tracker';
import { Command } from 'commander';
import { collected, parsePort, timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { aborted } from '../../basics/timing.ts';
import { infoHashOf, readTorrentSource } from '../../operations/torrent/torrent-source.ts';
import { parseIpLiteral } from './torrent-options.ts';

interface TrackerFlags {
  readonly host: string;
  readonly port: number;
  /** Milliseconds. */
  readonly interval: number;
  readonly allow?: readonly string[];
  readonly json?: boolean;
}

export function trackerCommand(perform: Perform): Command {
  return new Command('tracker')
    .description('Run an HTTP and UDP tracker until you press Ctrl-C')
    .option('--host <ip>', 'address to listen on', parseIpLiteral, '0.0.0.0')
    .option('--port <port>', 'TCP and UDP port to listen on; 0 picks a free one', parsePort, 6969)
    .addOption(
      timeOption('--interval', 'time between the announces of a peer', { byDefault: '2m', min: '1s' }),
    )
    .option(
      '--allow <torrent>',
      'accept only this .torrent file, magnet link or infohash; repeatable (default: all torrents)',
      collected(String),
    )
    .option('--json', 'print the result as JSON')
    .action((flags: TrackerFlags) => perform(flags, (context) => serve(context, flags)));
}

async function serve({ host, output, interrupts }: Context, flags: TrackerFlags): Promise<void> {
  const sources =
    flags.allow && (await Promise.all(flags.allow.map((text) => readTorrentSource(host, text))));
  const tracker = await startTracker(
    { host },
    {
      listen: { host: flags.host, port: flags.port },
      intervalSeconds: Math.round(flags.interval / 1_000),
      allowed: sources && new Set(sources.map((source) => toHex(infoHashOf(source)))),
    },
  );
  const isAnyHost = flags.host === '0.0.0.0' || flags.host === '::';
  const address = formatAddress(isAnyHost ? { host: 'HOST', port: tracker.local.port } : tracker.local);
  const urls = ['udp', 'http'].map((scheme) => `${scheme}://${address}/announce`);
  output.result({ listen: formatAddress(tracker.local), urls });
  for (const url of urls) output.line(`tracker   ${url}`);
  if (isAnyHost) output.line('Replace HOST with an address at which the peers can reach this computer.');
  output.line('Press Ctrl-C to stop.');
  await aborted(interrupts.signal);
  const { torrents, peers } = tracker.totals;
  await tracker.close();
  if (!output.json)
    output.note(`Stopped. It knew ${countOf(peers, 'peer')} of ${countOf(torrents, 'torrent')}.`);
}
