/** Options that `skep seed` and `skep get` share. */
import { addressFamily } from '@skep/host';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { collected, parseHostAndPort, parsePort, parseRate, parseTracker } from '../../basics/arguments.ts';

export function withNodeOptions(command: Command): Command {
  return withLimitOptions(withNetworkOptions(command))
    .option('--tracker <url>', 'also announce to this tracker; repeatable', collected(parseTracker))
    .option('--peer <host:port>', 'connect to this peer; repeatable', collected(parseHostAndPort))
    .option('--json', 'print the result as JSON');
}

export function withNetworkOptions(command: Command): Command {
  return command
    .option(
      '--host <ip>',
      'address to listen on and connect from; :: is IPv4 and IPv6',
      parseIpLiteral,
      '0.0.0.0',
    )
    .option('--port <port>', 'TCP and UDP port to listen on; 0 picks a free one', parsePort, 0)
    .option(
      '--dht-bootstrap <host:port>',
      'join the DHT through this node instead of the public routers; repeatable',
      collected(parseHostAndPort),
    )
    .option('--no-dht', 'disable the DHT')
    .option('--no-lsd', 'disable peer discovery on the local network')
    .option('--no-pex', 'do not exchange addresses with peers')
    .option('--no-web-seeds', 'do not download from the web servers that a torrent names')
    .option('--no-port-mapping', 'do not ask the router to forward the port (PCP, NAT-PMP, UPnP)')
    .addOption(
      new Option(
        '--encryption <mode>',
        'prefer hides the handshake if the peer can; require encrypts everything',
      )
        .choices(['prefer', 'require', 'off'])
        .default('prefer'),
    )
    .addOption(
      new Option('--transport <kind>', 'both tries TCP first; utp yields to other traffic on your network')
        .choices(['both', 'tcp', 'utp'])
        .default('both'),
    );
}

export function withLimitOptions(command: Command): Command {
  return command
    .option('--upload-limit <rate>', 'bytes per second, such as 512K or 2M; 0 is unlimited', parseRate)
    .option('--download-limit <rate>', 'bytes per second, such as 512K or 2M; 0 is unlimited', parseRate);
}

export function parseIpLiteral(text: string): string {
  if (addressFamily(text) === undefined)
    throw new InvalidArgumentError('Use an IP address such as 127.0.0.1.');
  // Other code recognises only this spelling of "all addresses".
  return /^[0:]+$/.test(text) ? '::' : text;
}
