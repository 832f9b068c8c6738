/** The variables and files that lead all tools to the emulated account, and to no other. */
import { writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import type { EmulatedUser } from './account/emulated-user.ts';
import type { AwsCli } from './requirements.ts';

/** These variables can name a real account or deployment, or a folder with their settings. */
const accountVariables =
  /^(AWS_|AMAZON_|CDK_|SKEP_(?!OFFLINE$|DEBUG$)|KUBECONFIG$|XDG_(CONFIG|DATA|STATE)_HOME$)/;
/** These variables make a shell run the user's code, which could set credentials again. */
const startupVariables = /^(BASH_ENV|BASH_FUNC_.*|ENV|PROMPT_COMMAND|ZDOTDIR)$/;

/** Changes this process's own environment, because the emulator and its Lambda functions inherit it too. */
export function forgetRealAccounts(): void {
  for (const name of Object.keys(process.env)) {
    if (accountVariables.test(name) || startupVariables.test(name)) delete process.env[name];
  }
  Object.assign(process.env, {
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    BOTO_CONFIG: '/dev/null',
    // This computer may be an EC2 instance with a real role.
    AWS_EC2_METADATA_DISABLED: 'true',
    CDK_DISABLE_CLI_TELEMETRY: 'true',
  });
}

/** Keeps calls to the emulator away from the user's HTTP proxy, which could not reach it. */
export function bypassProxy(gateway: string): void {
  const previous = process.env.no_proxy || process.env.NO_PROXY || 'localhost';
  if (previous === '*') return;
  for (const name of ['no_proxy', 'NO_PROXY']) process.env[name] = `${previous},127.0.0.1,${gateway}`;
}

/** Writes the CDK's settings into the temporary home folder, and returns the shell's environment. */
export function prepareShell(
  { account, environment, state }: EmulatedUser,
  awsCli: AwsCli,
): NodeJS.ProcessEnv {
  const home = environment.HOME!;
  const cdkSettings = {
    context: { amiParameter: account.amiParameter, cidr: account.vpcCidr },
    output: join(home, 'cdk.out'),
    notices: false,
  };
  writeFileSync(join(home, '.cdk.json'), JSON.stringify(cdkSettings));
  return {
    // Docker and npm keep their settings, although HOME changes.
    DOCKER_CONFIG: join(homedir(), '.docker'),
    npm_config_userconfig: join(homedir(), '.npmrc'),
    npm_config_cache: join(homedir(), '.npm'),
    ...process.env,
    ...environment,
    PATH: [join(import.meta.dirname, 'bin'), dirname(process.execPath), environment.PATH].join(':'),
    PS1: '(emulated AWS) \\W \\$ ',
    AWS_PAGER: '',
    SKEP_STATE: state,
    // bin/aws reads these.
    SKEP_AWS_CLI: awsCli.path,
    SKEP_AWS_CLI_VERSION: awsCli.majorVersion,
    SKEP_AWS_CLI_HOME: homedir(),
    // bin/outside reads these.
    SKEP_OUTSIDE_HOME: account.front.internet.commandPrefix('home').join(' '),
    SKEP_OUTSIDE_NEIGHBOUR: account.front.internet.commandPrefix('neighbour').join(' '),
  };
}
