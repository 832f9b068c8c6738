/** `skep dht lookup` asks the DHT for the peers of a torrent. It announces nothing. */
import { createNode } from '@skep/p2p-core';
import { toHex } from '@skep/p2p-core/bytes';
import type { Dht } from '@skep/p2p-core/discovery/dht';
import { type Address, formatAddress } from '@skep/p2p-core/host';
import { Command } from 'commander';
import { collected, parseHostAndPort, parseInteger } from '../arguments.ts';
import type { Context, Perform } from '../context.ts';
import { exitCodeHelp, exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { aborted } from '../timing.ts';
import { bootstrapNodes } from './torrent-options.ts';
import { checkNames, infoHashOf, readTorrentSource } from './torrent-source.ts';

interface LookupFlags {
  readonly dhtBootstrap?: readonly Address[];
  readonly json?: boolean;
  /** In seconds. */
  readonly timeout: number;
}

export function dhtCommand(perform: Perform): Command {
  const lookup = new Command('lookup')
    .description('List the peers that the DHT knows for a torrent')
    .argument('<torrent>', 'infohash, magnet link or .torrent file')
    .option(
      '--dht-bootstrap <host:port>',
      'ask the DHT of this node instead of the public one; repeatable',
      collected(parseHostAndPort),
    )
    .option('--timeout <seconds>', 'stop the lookup after this time', parseInteger(1, 86_400), 30)
    .option('--json', 'print the result as JSON')
    .addHelpText('after', exitCodeHelp)
    .action((torrent: string, flags: LookupFlags) =>
      perform(flags, (context) => lookUp(context, torrent, flags)),
    );
  return new Command('dht').description('Query the DHT').addCommand(lookup);
}

async function lookUp(context: Context, torrent: string, flags: LookupFlags): Promise<undefined> {
  const { host, env, output } = context;
  const source = await readTorrentSource(host, torrent);
  if (source.kind === 'metainfo' && source.metainfo.info.private)
    throw usageError('This torrent is private, so it must not use the DHT. Ask its tracker for peers.');
  const infoHash = infoHashOf(source);
  const bootstrap = bootstrapNodes(env, flags);
  if (bootstrap.length === 0)
    throw usageError('SKEP_OFFLINE disables the public DHT. Name a node with --dht-bootstrap.');
  checkNames(context, flags.dhtBootstrap, '--dht-bootstrap');
  const node = await createNode(
    { host },
    { listen: { host: '0.0.0.0', port: 0 }, dht: { bootstrap, readOnly: true } },
  );
  try {
    const dht = node.dht!;
    const { peers, isFinished } = await findPeers(context, dht, infoHash, flags.timeout * 1_000);
    if (peers.length === 0 && dht.stats().nodes === 0) {
      const tried = bootstrap.map(formatAddress).join(', ');
      throw new CliError(
        'unreachable',
        exitCodes.unreachable,
        `No DHT node answered at ${tried}. Check --dht-bootstrap, and that your network allows UDP.`,
      );
    }
    output.result({ infoHash: toHex(infoHash), peers, isFinished });
    for (const peer of peers) output.line(peer);
    if (!isFinished) output.note('The time ran out. To find more peers, increase --timeout.');
    else if (peers.length === 0) output.note('The DHT knows no peers for this torrent.');
  } finally {
    await node.close();
  }
  return undefined;
}

/** Runs one lookup. After a timeout, resolves with the peers found so far. */
async function findPeers({ host, interrupts }: Context, dht: Dht, infoHash: Uint8Array, timeoutMs: number) {
  const peers: string[] = [];
  const end = Promise.withResolvers<boolean>();
  const timer = host.clock.setTimer(timeoutMs, () => end.resolve(false));
  const cancel = dht.findPeers(
    infoHash,
    (found) => peers.push(...found.map(formatAddress)),
    () => end.resolve(true),
  );
  const isFinished = await Promise.race([end.promise, aborted(interrupts.signal)]);
  timer.cancel();
  cancel();
  interrupts.signal.throwIfAborted();
  return { peers: peers.sort(), isFinished };
}

const usageError = (message: string) => new CliError('usage', exitCodes.usage, message);
