/** Builds and reads the systemd unit of a service. It holds no secrets: the tokens stay in the state directory. */
import { realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Context } from '../../basics/context.ts';
import { readOrEmpty } from '../../basics/private-files.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { publicPorts, runArguments, type Service, type ServiceKind } from './settings.ts';

export const unitName = (kind: ServiceKind): string => `skep-${kind}.service`;

export function unitPath(kind: ServiceKind, isUserUnit: boolean, env: Context['env']): string {
  const config = env.XDG_CONFIG_HOME || join(homedir(), '.config');
  return join(isUserUnit ? join(config, 'systemd/user') : '/etc/systemd/system', unitName(kind));
}

/** `account` is the user that a system unit runs as. Without it, the result is a user unit. */
export function unitText(service: Service, account: string | undefined, env: Context['env']): string {
  // By default, a system unit uses the state directory of its account, not that of the installing user.
  const state = account === undefined || env.SKEP_STATE ? stateDirectory(env) : undefined;
  const variables = Object.entries({ SKEP_STATE: state, SKEP_OFFLINE: env.SKEP_OFFLINE });
  const place = service.address === undefined ? '' : ` at ${service.address}`;
  const lines = [
    '# Written by `skep service install`. Run that command again to change the options.',
    '[Unit]',
    `Description=Skep ${service.kind}${place} on ${publicPorts(service)}`,
    ...(account === undefined ? [] : ['Wants=network-online.target', 'After=network-online.target']),
    '# Keep trying, because the address may appear long after the boot.',
    'StartLimitIntervalSec=0',
    '',
    '[Service]',
    'Type=notify',
    'NotifyAccess=all',
    execStart([...ownCommand(), ...runArguments(service)]),
    ...variables.flatMap(([name, value]) => (value ? environment(name, value) : [])),
    ...(account === undefined ? [] : [`User=${account}`, 'ProtectSystem=full']),
    'NoNewPrivileges=yes',
    'Restart=on-failure',
    'RestartSec=5',
    'TimeoutStartSec=300',
    '# Stop the control API before the nodes. Otherwise it would replace them.',
    'KillMode=mixed',
    '',
    '[Install]',
    `WantedBy=${account === undefined ? 'default' : 'multi-user'}.target`,
  ];
  return `${lines.join('\n')}\n`;
}

export interface InstalledUnit {
  readonly kind: ServiceKind;
  readonly user: boolean;
  readonly path: string;
  readonly text: string;
  /** The address of its control API. */
  readonly url: string;
}

/** Returns undefined if there is no such unit, or if SKEP_STATE names another folder than that of the unit. */
export function readUnit(kind: ServiceKind, user: boolean, env: Context['env']): InstalledUnit | undefined {
  const path = unitPath(kind, user, env);
  const text = readOrEmpty(path);
  const port = /^ExecStart=.* --api-port (\d+)/m.exec(text)?.[1];
  const isForeign = env.SKEP_STATE && !text.includes(`${environment('SKEP_STATE', stateDirectory(env))}\n`);
  return port === undefined || isForeign
    ? undefined
    : { kind, user, path, text, url: `http://127.0.0.1:${port}` };
}

export const ownCommand = (): string[] => [process.execPath, realpathSync(process.argv[1]!)];

/** Changes only the program of a unit, so its options and the user's own edits stay. */
export const withOwnCommand = (text: string): string =>
  text.replace(/^ExecStart=.*(?= service run )/m, () => execStart(ownCommand()));

const execStart = (command: readonly string[]): string =>
  `ExecStart=${command.map((word) => quote(word).replaceAll('$', '$$$$')).join(' ')}`;

const environment = (name: string, value: string): string => `Environment=${quote(`${name}=${value}`)}`;

/** systemd reads C escapes inside quotes, and expands `%` even there. */
const quote = (word: string): string =>
  /^[\w./:=-]+$/.test(word) ? word : JSON.stringify(word).replaceAll('%', '%%');
