/** `skep service` installs a bootstrap ring or a seedbox as a systemd service. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { userInfo } from 'node:os';
import { dirname } from 'node:path';
import { isOffline } from '@skep/host/node';
import { Argument, Command, InvalidArgumentError, Option } from 'commander';
import { collected, parseHostAndPort, parseInteger } from '../basics/arguments.ts';
import type { Context, Perform } from '../basics/context.ts';
import { exitCodes } from '../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../basics/failure.ts';
import { runService } from '../operations/service/run.ts';
import {
  publicAddresses,
  publicPorts,
  type ServiceFlags,
  type ServiceKind,
  serviceKinds,
  serviceOf,
} from '../operations/service/settings.ts';
import { hasRights, logAdvice, systemctl } from '../operations/service/systemctl.ts';
import { unitName, unitPath, unitText } from '../operations/service/unit.ts';
import { parseIpLiteral } from './torrent/torrent-options.ts';
import { seedboxChoice } from './torrent/ui.ts';

interface UnitFlags {
  readonly user?: boolean;
  readonly json?: boolean;
}

interface InstallFlags extends ServiceFlags, UnitFlags {
  readonly runAs?: string;
  readonly dryRun?: boolean;
}

export function serviceCommand(perform: Perform): Command {
  const service = new Command('service');
  const subcommand = (name: string, description: string) =>
    service
      .command(name)
      .description(description)
      .addArgument(new Argument('<kind>', 'the service').choices(serviceKinds))
      .option('--json', 'print the result as JSON');
  const userOption = () => new Option('--user', 'use a user unit, which does not need root');

  withServiceOptions(subcommand('install', 'Install and start a service, or change its options'))
    .addOption(userOption().conflicts('runAs'))
    .option('--run-as <account>', 'account that runs a system unit (default: the user who ran sudo)')
    .option('--dry-run', 'print the unit and change nothing')
    .action((kind: ServiceKind, flags: InstallFlags) =>
      perform(flags, async (context) => install(context, kind, flags)),
    );
  subcommand('status', 'Show whether a service is running; the exit status is 1 if it is not')
    .addOption(userOption())
    .action((kind: ServiceKind, flags: UnitFlags) =>
      perform(flags, async (context) => status(context, kind, flags)),
    );
  subcommand('uninstall', 'Stop a service and remove its unit, but keep its data')
    .addOption(userOption())
    .action((kind: ServiceKind, flags: UnitFlags) =>
      perform(flags, async (context) => uninstall(context, kind, flags)),
    );
  withServiceOptions(subcommand('run', 'Run a service in the foreground, as its unit does')).action(
    (kind: ServiceKind, flags: ServiceFlags & UnitFlags) =>
      perform(flags, async (context) => {
        const settings = serviceOf(kind, flags);
        const { host, port, apiPort } = settings;
        const choice =
          kind === 'ring'
            ? { name: 'process', firstNode: `${host}:${port}` }
            : seedboxChoice(context.env, {
                ...settings,
                pex: true,
                webSeeds: true,
                portMapping: false,
                encryption: 'prefer',
                transport: 'both',
              });
        await runService(context, settings, { ...choice, apiPort });
      }),
  );
  return service;
}

function withServiceOptions(command: Command): Command {
  const parsePort = parseInteger(1_024, 65_000);
  return command
    .option('--address <host>', 'public IP address or name of this computer; a ring requires it', parseHost)
    .option(
      '--host <ip>',
      'address to listen on (default: --address for a ring, 0.0.0.0 for a seedbox)',
      parseIpLiteral,
    )
    .option('--port <port>', 'first public port (default: 6881 for a ring, 51413 for a seedbox)', parsePort)
    .option(
      '--api-port <port>',
      'loopback port of the control API (default: 7701 for a ring, 7702 for a seedbox)',
      parsePort,
    )
    .option('--nodes <n>', 'ring only: number of nodes (default: 3)', parseInteger(1, 100))
    .option(
      '--dht-bootstrap <host:port>',
      'seedbox only: join the DHT through this node instead of the public routers; repeatable',
      collected(parseHostAndPort),
    )
    .option('--no-dht', 'seedbox only: disable the DHT')
    .option('--no-lsd', 'seedbox only: disable peer discovery on the local network');
}

function install({ env, output }: Context, kind: ServiceKind, flags: InstallFlags): undefined {
  const service = serviceOf(kind, flags);
  const path = unitPath(kind, flags.user === true, env);
  const unit = unitText(service, flags.user ? undefined : accountOf(env, flags), env);
  if (isOffline(env)) output.note('skep: SKEP_OFFLINE is set, so the service will ignore public addresses.');
  if (flags.dryRun) {
    output.line(`# ${path}\n${unit}`);
  } else {
    requireAccess(flags);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, unit, { flush: true });
    systemctl(flags, 'daemon-reload');
    systemctl(flags, 'enable', unitName(kind));
    if (flags.user && !enableLingering())
      output.note(
        'skep: The service runs only while you are logged in. Run `sudo loginctl enable-linger $USER`.',
      );
    output.note(`Installed ${path}. Waiting for the ${kind} to start.`);
    systemctl(flags, 'restart', unitName(kind));
    output.line(`The ${kind} is running.`);
  }
  const addresses = publicAddresses(service);
  output.result({ path, unit, ports: publicPorts(service), addresses, installed: !flags.dryRun });
  output.line(`Open in your firewall: ${publicPorts(service)}`);
  if (addresses.length > 0) output.line(`Public addresses: ${addresses.join(' ')}`);
  output.line(`Control API, on this computer only: http://127.0.0.1:${service.apiPort}`);
}

function status({ env, output }: Context, kind: ServiceKind, flags: UnitFlags): number {
  const path = installedUnit(env, kind, flags);
  const shown = systemctl(flags, 'show', unitName(kind));
  const [description, state, startup, detail] = [
    'Description',
    'ActiveState',
    'UnitFileState',
    'StatusText',
  ].map((name) => new RegExp(`^${name}=(.*)`, 'm').exec(shown)?.[1]);
  output.result({ path, description, state, startup, detail });
  output.line(`${description}: ${state}, ${startup}`);
  output.line(state === 'active' ? `${detail}` : logAdvice(flags, unitName(kind)));
  return state === 'active' ? exitCodes.ok : exitCodes.failed;
}

function uninstall({ env, output }: Context, kind: ServiceKind, flags: UnitFlags): undefined {
  const path = installedUnit(env, kind, flags);
  requireAccess(flags);
  systemctl(flags, 'disable', '--now', unitName(kind));
  rmSync(path);
  systemctl(flags, 'daemon-reload');
  output.result({ path, removed: true });
  output.line(`Stopped the ${kind} and removed ${path}. Its data is still on disk.`);
}

function installedUnit(env: Context['env'], kind: ServiceKind, { user = false }: UnitFlags): string {
  const path = unitPath(kind, user, env);
  if (existsSync(path)) return path;
  const advice = `${user ? 'Omit' : 'Add'} --user, or run \`skep service install ${kind}\`.`;
  throw notFoundError(`${path} does not exist. ${advice}`);
}

/** A service faces the internet, so it runs as root only on request. */
function accountOf(env: Context['env'], { runAs }: InstallFlags): string {
  const account = runAs ?? [env.SUDO_USER, env.USER].find((name) => name && name !== 'root');
  if (account !== undefined && spawnSync('id', ['--', account]).status === 0) return account;
  const problem =
    account === undefined ? 'The service needs an account' : `The account ${account} does not exist`;
  throw usageError(`${problem}. Choose one with --run-as.`);
}

/** Makes user units start at boot. Asks only if needed, because the request may require root. */
const enableLingering = (): boolean =>
  existsSync(`/var/lib/systemd/linger/${userInfo().username}`) ||
  spawnSync('loginctl', ['--no-ask-password', 'enable-linger']).status === 0;

/** Fails before any file changes if systemd is not available. */
function requireAccess(flags: UnitFlags): void {
  if (!hasRights(flags))
    throw new CliError('not-root', exitCodes.machine, 'A system unit needs root. Use sudo, or add --user.');
  systemctl(flags, 'show', '--property=Version');
}

function parseHost(text: string): string {
  const isName = /^[\da-z][\da-z.-]*$/i.test(text) && !/^[\d.]+$/.test(text);
  if (isName || (isIP(text) !== 0 && !text.includes('%'))) return text;
  throw new InvalidArgumentError('Use an IP address or a host name, without a port.');
}
