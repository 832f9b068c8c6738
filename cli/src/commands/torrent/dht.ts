/** The `skep torrent dht` commands. They ask the DHT as a read-only node, and announce no torrent. */
import { countOf } from '@skep/contract/words';
import { addressFamily, formatAddress } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { createDht, isBoundTo, type Pong, type SwarmSize } from '@skep/p2p-core/discovery/dht';
import { Command } from 'commander';
import {
  absolutePath,
  collected,
  type HostAndPort,
  parseHostAndPort,
  parseInteger,
  timeOption,
} from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { aborted } from '../../basics/timing.ts';
import { type SessionFlags, withDht } from '../../operations/torrent/dht-session.ts';
import { resolveMutableMagnet } from '../../operations/torrent/mutable-magnet.ts';
import { infoHashOf, readTorrentSource } from '../../operations/torrent/torrent-source.ts';
import { type GetItemFlags, getItem, type PutItemFlags, parseSalt, putItem } from './dht-items.ts';
import { parseIpLiteral } from './torrent-options.ts';

interface LookupFlags extends SessionFlags {
  readonly count?: boolean;
}

export function dhtCommand(perform: Perform): Command {
  const lookup = new Command('lookup')
    .description('List the peers that the DHT knows for a torrent')
    .argument('<torrent>', 'infohash, magnet link or .torrent file')
    .option('--count', 'estimate the numbers of seeds and leeches instead (BEP 33)')
    .action((torrent: string, flags: LookupFlags) =>
      perform(flags, (context) => lookUp(context, torrent, flags)),
    );
  const get = new Command('get')
    .description('Print an item that the DHT stores (BEP 44)')
    .argument('<item>', 'the target, public key or link that `skep torrent dht put` printed')
    .option('--salt <text>', 'the salt of a signed item', parseSalt)
    .action((name: string, flags: GetItemFlags) =>
      perform(flags, (context) => getItem(context, name, flags)),
    );
  const put = new Command('put')
    .description('Store a short public text in the DHT for about two hours, and print its name (BEP 44)')
    .argument('<value>', 'text of at most 996 bytes, or a torrent with --torrent')
    .option(
      '--key <file>',
      'sign with the private key in this file, which allows updates; created if missing',
      absolutePath,
    )
    .option('--salt <text>', 'tells apart several items of one key', parseSalt)
    .option(
      '--seq <number>',
      'version number (default: the next one)',
      parseInteger(0, Number.MAX_SAFE_INTEGER),
    )
    .option('--torrent', 'publish a torrent under the key, and print a link for `skep get` (BEP 46)')
    .action((value: string, flags: PutItemFlags) =>
      perform(flags, (context) => putItem(context, value, flags)),
    );
  const ping = new Command('ping')
    .description('Check that a DHT node answers, and print its id')
    .argument('<host:port>', 'address of the node', parseHostAndPort)
    .action((address: HostAndPort, flags: { json?: boolean }) =>
      perform(flags, (context) => pingNode(context, address)),
    );
  for (const command of [lookup, get, put])
    command
      .option(
        '--dht-bootstrap <host:port>',
        'ask the DHT of this node instead of the public one; repeatable',
        collected(parseHostAndPort),
      )
      .option('--host <ip>', 'address to send from; :: is IPv4 and IPv6', parseIpLiteral)
      .addOption(timeOption('--timeout', 'stop after this time', { byDefault: '30s' }));
  const dht = new Command('dht').description('Query the DHT');
  for (const command of [lookup, get, put, ping])
    dht.addCommand(command.option('--json', 'print the result as JSON'));
  return dht;
}

async function lookUp(context: Context, torrent: string, flags: LookupFlags): Promise<void> {
  const { host, output } = context;
  const source = await readTorrentSource(host, await resolveMutableMagnet(context, torrent, flags));
  if (source.kind === 'metainfo' && source.metainfo.info.private)
    throw usageError('This torrent is private, so it must not use the DHT. Ask its tracker for peers.');
  const infoHash = infoHashOf(source);
  await withDht(context, flags, async ({ dht, attempt, run }) => {
    if (flags.count) {
      const size = await run<SwarmSize>((done) => dht.scrape(infoHash, done));
      output.result({ infoHash: toHex(infoHash), ...size });
      return output.line(`About ${countOf(size.seeds, 'seed')} and ${size.leeches} leeching`);
    }
    const peers: string[] = [];
    const outcome = await attempt((done) =>
      dht.findPeers(infoHash, (found) => peers.push(...found.map(formatAddress)), done),
    );
    output.result({ infoHash: toHex(infoHash), peers: peers.sort(), isFinished: outcome !== undefined });
    for (const peer of peers) output.line(peer);
    if (outcome === undefined) output.note('The time ran out. To find more peers, increase --timeout.');
    else if (peers.length === 0) output.note('The DHT knows no peers for this torrent.');
  });
}

async function pingNode(
  { host, output, interrupts }: Context,
  { host: name, port }: HostAndPort,
): Promise<void> {
  const [ip = name] = await host.net.resolve(name);
  const address = formatAddress({ host: ip, port });
  if (host.net.isBlocked?.(ip))
    throw usageError(`SKEP_OFFLINE blocks ${ip}, a public address. Unset it to send a ping.`);
  const local = { host: addressFamily(ip) === 6 ? '::' : '0.0.0.0', port: 0 };
  const dht = await createDht({ host }, { local, bootstrap: [], readOnly: true });
  const startMs = host.clock.now();
  const answer = new Promise<Pong | undefined>((resolve) =>
    dht.ping({ host: ip, port }, (_, pong) => resolve(pong)),
  );
  const pong = await Promise.race([answer, aborted(interrupts.signal)]);
  const roundTripMs = Math.round(host.clock.now() - startMs);
  dht.close();
  interrupts.signal.throwIfAborted();
  if (!pong) {
    const message = `No DHT node answered the ping at ${address}, or it sent an error. Check the address, and that your network allows UDP.`;
    throw new CliError('unreachable', exitCodes.unreachable, message);
  }
  const id = toHex(pong.id);
  const isIdValid = isBoundTo(pong.id, ip);
  const seenAs = pong.seenAs && formatAddress(pong.seenAs);
  output.result({ address, id, isIdValid, roundTripMs, seenAs });
  output.line(`${address} answered in ${roundTripMs} ms. Its id is ${id}.`);
  if (!isIdValid) output.line('That id does not match its address (BEP 42).');
  if (seenAs !== undefined) output.line(`It sees this computer as ${seenAs}.`);
}
