/** `npm run aws:local`: runs a shell or a command in an emulated AWS account. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { BASE_IMAGE, productImage } from '../../test/containers/image.ts';
import { type EmulatedUser, emulatedUser } from './account/emulated-user.ts';
import { type Limits, newAccount } from './account/front/limits.ts';
import { bypassProxy, forgetRealAccounts, prepareShell } from './environment.ts';
import { endProcesses, SESSION_VARIABLE } from './processes.ts';
import {
  checkRequirements,
  chooseImageFlavor,
  findOrInstallAwsCli,
  installEmulator,
} from './requirements.ts';

const USAGE = `Usage: npm run aws:local [-- [--new-account] [--free-plan] [COMMAND [ARGUMENT...]]]

Starts an emulated AWS account, and opens a shell in which npx cdk, aws and npx skep reach it.
With a command, it runs that instead, and exits with the command's status. In the shell,
"outside COMMAND" runs a program behind a home router, as a stranger to an open cluster.

  --new-account   no CodeBuild, no EC2 Fleet, no Spot, 5 vCPUs and a slow tunnel
  --free-plan     the account is on AWS's Free plan

It ignores your AWS credentials and profiles. At the end, it removes the account and its containers,
and ends all programs that were started in it.

It needs Linux, Docker Engine and Python. It installs the emulator into tools/aws-local/.emulators,
and also the AWS CLI if that is missing. With SKEP_OFFLINE=1, it pulls no image.`;

const WELCOME = `
The emulated account is ready. It costs nothing, and "exit" removes it.

To run your own scenario:
  npx skep aws deploy --set cluster=false
  npx skep run YOUR.yaml --runner aws

For a tour, paste these steps one at a time. They are also in tools/aws-local/tour.sh.
`;

/** The tour needs CodeBuild and more vCPUs. */
const WELCOME_TO_NEW_ACCOUNT = `
The emulated account is ready. It costs nothing, and "exit" removes it.

It has the limits of a new account. This command checks them, and prints a deployment that fits:
  npx skep aws deploy tools/aws-local/cluster.yaml --ttl 4h

Then follow docs/how-to/deploy-on-aws.md#deploy-and-connect.
`;

/** The reason of an abort is the name of a signal. */
const interrupt = new AbortController();

const limitsByOption: Record<string, Partial<Limits>> = {
  '--new-account': newAccount,
  '--free-plan': { isOnFreePlan: true },
};

async function main(args: readonly string[]): Promise<number> {
  const optionCount = [...args, ''].findIndex((word) => !Object.hasOwn(limitsByOption, word));
  const [options, command] = [args.slice(0, optionCount), args.slice(optionCount)];
  if (command[0] === '--help' || command[0] === '-h') {
    console.log(USAGE);
    return 0;
  }
  if (command[0]?.startsWith('-')) {
    console.error(`The option ${command[0]} is unknown.\n\n${USAGE}`);
    return 2;
  }
  forgetRealAccounts();
  checkRequirements();
  installEmulator();
  const awsCli = findOrInstallAwsCli();
  console.error(
    "Preparing Skep's image. This takes a few minutes the first time, and after a change of the code.",
  );
  const flavor = chooseImageFlavor();
  productImage(flavor);

  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupt.abort(name));
  // The clean-up must go on after the terminal has closed.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  // The emulator and the CDK leave temporary files behind, so they get a folder that we can remove.
  const directory = mkdtempSync(join(tmpdir(), 'skep-aws-local-'));
  process.env.TMPDIR = directory;
  let user: EmulatedUser | undefined;
  try {
    console.error('Starting the emulated account.');
    user = await emulatedUser(flavor);
    interrupt.signal.throwIfAborted();
    for (const [option, limits] of Object.entries(limitsByOption)) {
      if (options.includes(option)) Object.assign(user.account.front.instances.limits, limits);
    }
    bypassProxy(user.account.gateway);
    const environment = prepareShell(user, awsCli);
    environment[SESSION_VARIABLE] = directory;
    if (flavor !== 'public') environment.SKEP_EMULATED_BASE_IMAGE = BASE_IMAGE;
    console.error('Running cdk bootstrap.');
    await user.bootstrap();
    interrupt.signal.throwIfAborted();
    if (command.length > 0) return await run(command, environment);
    const tour = readFileSync(join(import.meta.dirname, 'tour.sh'), 'utf8');
    console.error(options.includes('--new-account') ? WELCOME_TO_NEW_ACCOUNT : `${WELCOME}\n${tour}`);
    // A start-up file could set real credentials again.
    return await run(['bash', '--norc'], environment);
  } finally {
    await cleanUp(directory, user);
  }
}

/** Resolves with the command's exit status. Rejects on an interrupt. */
async function run([program, ...args]: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  // An interactive shell ignores SIGTERM.
  const child = spawn(program!, args, {
    env,
    stdio: 'inherit',
    signal: interrupt.signal,
    killSignal: 'SIGHUP',
  });
  try {
    const [code, signal] = await once(child, 'exit');
    return code ?? statusOf(signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    console.error(`The command ${program} was not found. Check its name and your PATH.`);
    return 127;
  }
}

async function cleanUp(directory: string, user: EmulatedUser | undefined): Promise<void> {
  console.error('Removing the emulated account.');
  try {
    await endProcesses(directory);
    const leftovers = (await user?.stop()) ?? [];
    if (leftovers.length > 0) console.error(`Docker still has ${leftovers.join(', ')}. Remove them by hand.`);
  } finally {
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** The exit status that a shell reports for a signal. */
function statusOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

process.exitCode = await main(process.argv.slice(2)).catch((error: Error) => {
  if (interrupt.signal.aborted) return statusOf(interrupt.signal.reason);
  console.error(`aws:local: ${error.message}`);
  return 1;
});
