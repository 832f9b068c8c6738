/** The options of a service. `skep service install` writes them into the unit, for `skep service run`. */
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import type { HostAndPort } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';

export const serviceKinds = ['ring', 'seedbox'] as const;
export type ServiceKind = (typeof serviceKinds)[number];

/** The seedbox shares the folder of `skep ui`, so that command opens its page and changes its settings. */
export const serviceDirectory = (kind: ServiceKind, env: Context['env']): string =>
  join(stateDirectory(env), kind === 'ring' ? 'ring' : 'ui');

export interface ServiceFlags {
  readonly address?: string;
  readonly host?: string;
  readonly port?: number;
  readonly apiPort?: number;
  readonly nodes?: number;
  readonly dhtBootstrap?: readonly HostAndPort[];
  readonly dht: boolean;
  readonly lsd: boolean;
}

export interface Service extends ServiceFlags {
  readonly kind: ServiceKind;
  readonly host: string;
  readonly port: number;
  readonly apiPort: number;
  readonly nodes: number;
}

/** Applies the defaults. Throws `CliError` if the options do not suit the kind of service. */
export function serviceOf(kind: ServiceKind, flags: ServiceFlags): Service {
  const { address, dhtBootstrap, dht, lsd } = flags;
  const common = { kind, address, dhtBootstrap, dht, lsd };
  if (kind === 'seedbox') {
    if (flags.nodes !== undefined) throw usageError('--nodes applies only to a ring. Omit it.');
    const { host = '0.0.0.0', port = 51413, apiPort = 7702 } = flags;
    requireOwn(host, ['0.0.0.0', '::', ...ownAddresses()]);
    requireApart(apiPort, 1, [port]);
    return { ...common, host, port, apiPort, nodes: 1 };
  }
  if (dhtBootstrap || !dht || !lsd)
    throw usageError('--dht-bootstrap, --no-dht and --no-lsd apply only to a seedbox. Omit them.');
  if (address === undefined) throw usageError('A ring needs a public address. Set it with --address.');
  const { host = address, port = 6881, apiPort = 7701, nodes = 3 } = flags;
  // The nodes also contact each other at this address, so 0.0.0.0 is not possible.
  requireOwn(host, ownAddresses().filter(isIPv4));
  // The process launcher puts the ring and health ports 100 and 200 above each node's first port.
  requireApart(apiPort, nodes, [port, port + 100, port + 200]);
  return { ...common, host, port, apiPort, nodes };
}

const ownAddresses = () =>
  Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));

function requireOwn(host: string, own: readonly string[]): void {
  if (!own.includes(host))
    throw usageError(`The service cannot listen on ${host}. Set --host to one of ${own.join(', ')}.`);
}

/** The nodes use `count` ports from each of `firstPorts` on. */
function requireApart(apiPort: number, count: number, firstPorts: readonly number[]): void {
  if (firstPorts.some((first) => apiPort >= first && apiPort < first + count))
    throw usageError(
      `A node and the control API would both use port ${apiPort}. Change --port or --api-port.`,
    );
}

/** The arguments of `skep` that run the service. They include the defaults, so an upgrade moves no port. */
export function runArguments(service: Service): string[] {
  const { kind, address, host, port, apiPort, nodes, dhtBootstrap = [], dht, lsd } = service;
  return [
    ...['service', 'run', kind, '--host', host, '--port', `${port}`, '--api-port', `${apiPort}`],
    ...(address === undefined ? [] : ['--address', address]),
    ...(kind === 'ring' ? ['--nodes', `${nodes}`] : []),
    ...dhtBootstrap.flatMap((node) => ['--dht-bootstrap', formatHostAndPort(node)]),
    ...(dht ? [] : ['--no-dht']),
    ...(lsd ? [] : ['--no-lsd']),
  ];
}

const formatHostAndPort = ({ host, port }: HostAndPort) =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`;

/** The ports that the firewall must let in. */
export function publicPorts({ kind, port, nodes }: Service): string {
  if (kind === 'seedbox') return `TCP and UDP ${port}`;
  return nodes === 1 ? `UDP ${port}` : `UDP ${port}-${port + nodes - 1}`;
}

/** The addresses at which other computers reach the nodes. Empty without --address. */
export function publicAddresses({ address: host, port, nodes }: Service): string[] {
  if (host === undefined) return [];
  return Array.from({ length: nodes }, (_, at) => formatHostAndPort({ host, port: port + at }));
}
