/** `skep ui` runs a second daemon, with its own state folder, whose seedbox owns the user's downloads. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { apiClient } from '../../api/client.ts';
import { tokenFile } from '../../api/records.ts';
import type { RunnerChoice } from '../../api/runner-choice.ts';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { writePrivately } from '../../basics/private-files.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { printable } from '../../basics/terminal/format.ts';
import { daemonStartOf, ensureDaemon, isWanted, stopDaemon } from '../../operations/daemon/daemon.ts';
import {
  type Dashboard,
  dashboardLines,
  plainAddress,
  signInLink,
} from '../../operations/daemon/dashboard-link.ts';
import { bootstrapNodes, type NodeFlags } from '../../operations/torrent/open-node.ts';
import { warnOfProxy } from '../../operations/torrent/proxy-warning.ts';
import { upgradeFirst } from '../../operations/upgrade/upgrade.ts';
import { withLimitOptions, withNetworkOptions } from './torrent-options.ts';

interface UiFlags extends NodeFlags {
  readonly stop?: boolean;
  readonly open: boolean;
  readonly folder?: string;
  /** False with --no-watch. */
  readonly watch?: string | false;
  readonly ratio?: number;
}

const networkFlags = [
  'host',
  'port',
  'dhtBootstrap',
  'dht',
  'lsd',
  'pex',
  'webSeeds',
  'portMapping',
  'encryption',
  'transport',
];

export function uiCommand(perform: Perform): Command {
  const ui = new Command('ui')
    .option('--stop', 'stop the background process; the next start continues the downloads')
    .option('--no-open', 'only print the address of the page')
    .option('--json', 'print the result as JSON')
    .optionsGroup('Settings, which Skep remembers:')
    .option('--folder <path>', 'folder for new downloads (at first: ~/Downloads)', absolutePath)
    .option('--watch <path>', 'add each .torrent file that appears in this folder', absolutePath)
    .option('--no-watch', 'stop watching a folder')
    .option(
      '--ratio <number>',
      'stop a torrent after it has uploaded this many times its size; 0 is never',
      parseRatio,
    );
  withLimitOptions(ui).optionsGroup('Network options, which last until --stop:');
  return withNetworkOptions(ui).action((flags: UiFlags, command: Command) =>
    perform(flags, async (context) => {
      const directory = join(stateDirectory(context.env), 'ui');
      const setsNetwork = networkFlags.some((name) => command.getOptionValueSource(name) === 'cli');
      await (flags.stop ? stop(context, directory) : start(context, directory, flags, setsNetwork));
    }),
  );
}

/** The settings of a daemon that runs a seedbox. */
export function seedboxChoice(env: Context['env'], flags: NodeFlags): RunnerChoice {
  const seedbox = JSON.stringify({
    listen: { host: flags.host, port: flags.port },
    dht: flags.dht && { bootstrap: bootstrapNodes(env, flags) },
    localDiscovery: flags.lsd,
    peerExchange: flags.pex,
    webSeeds: flags.webSeeds,
    portMapping: flags.portMapping,
    encryption: flags.encryption,
    transport: flags.transport,
  });
  return { name: 'process', seedbox };
}

async function start(
  context: Context,
  directory: string,
  flags: UiFlags,
  setsNetwork: boolean,
): Promise<void> {
  const { host, env, output, interrupts } = context;
  warnOfProxy(context);
  await upgradeFirst(context, directory, {});
  const choice = setsNetwork || !isWanted(directory) ? seedboxChoice(env, flags) : undefined;
  const { url, token } = await ensureDaemon(directory, choice, daemonStartOf(context));
  const api = apiClient(host, url, token, interrupts.signal, directory);
  const saved = await api.getSeedboxSettings({});
  const body = {
    folder: flags.folder ?? saved.folder,
    watchFolder: (flags.watch ?? saved.watchFolder) || undefined,
    ratio: flags.ratio ?? saved.ratio,
    uploadBytesPerSecond: flags.uploadLimit ?? saved.uploadBytesPerSecond,
    downloadBytesPerSecond: flags.downloadLimit ?? saved.downloadBytesPerSecond,
  };
  const isChanged = Object.entries(body).some(([key, value]) => saved[key as keyof typeof body] !== value);
  const settings = isChanged ? await api.setSeedboxSettings({ body }) : saved;
  const dashboard = { connection: { api, url, token }, tokenFile: tokenFile(directory) };
  output.result({ url, page: plainAddress(dashboard), settings });
  for (const line of await dashboardLines(context, 'page      ', dashboard)) output.line(line);
  output.line(`folder    ${printable(settings.folder)}`);
  if (settings.watchFolder !== undefined) output.line(`watching  ${printable(settings.watchFolder)}`);
  output.line('Downloads continue in the background until you run `skep ui --stop`.');
  if (flags.open) await openBrowser(env, directory, dashboard);
}

async function stop({ host, output, interrupts }: Context, directory: string): Promise<void> {
  const wasRunning = isWanted(directory);
  if (wasRunning) await stopDaemon(directory, host.clock, interrupts.hurry);
  output.result({ stopped: wasRunning });
  output.line(
    wasRunning ? 'Stopped. Run `skep ui` to continue the downloads.' : 'The seedbox is not running.',
  );
}

/** Opens a private file that redirects to the page, because other users can read a program's arguments. */
async function openBrowser(env: Context['env'], directory: string, dashboard: Dashboard): Promise<void> {
  const isMac = process.platform === 'darwin';
  if (!isMac && !env.DISPLAY && !env.WAYLAND_DISPLAY) return;
  const file = join(directory, 'open.html');
  const link = await signInLink(dashboard);
  const target = link.replaceAll('&', '&amp;').replaceAll('"', '&quot;');
  writePrivately(
    file,
    `<!doctype html><meta http-equiv="refresh" content="0;url=${target}"><title>Skep</title>`,
  );
  const child = spawn(isMac ? 'open' : 'xdg-open', [file], { detached: true, stdio: 'ignore' });
  // Without a browser, the printed address is enough.
  child.on('error', () => undefined).unref();
}

function parseRatio(text: string): number {
  if (/^\d{1,4}(\.\d+)?$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Use a number such as 2 or 1.5.');
}
