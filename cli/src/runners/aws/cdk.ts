/**
 * Runs the CDK CLI that is installed with Skep, and never downloads it. The CDK gets its own process group,
 * so Ctrl-C reaches only `skep`, which then stops the CDK.
 */

import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { cloneRoot, isInstalled } from '../../basics/programs.ts';

export interface CdkOptions {
  /** Passed to the app with `--context`. */
  readonly context: Readonly<Record<string, string>>;
  /** Skips the CDK's validation of the template, which takes longer than the rest of a synthesis. */
  readonly skipsValidation?: boolean | undefined;
  readonly region: string;
  readonly profile?: string | undefined;
  /** Receives all output. An existing file is overwritten. */
  readonly logFile: string;
  readonly onLine: (line: string) => void;
  /** Stops the CDK CLI. CloudFormation continues any operation that has started. */
  readonly signal: AbortSignal;
}

/** Construct id of the CDK app's only stack. The CloudFormation stack name can differ. */
export const STACK_ID = 'Skep';

/** The parts of a CloudFormation template that Skep reads. */
export interface Template {
  readonly Parameters?: Record<string, { readonly Default?: string }>;
  readonly Resources: Record<string, { readonly Type: string; readonly Properties: Record<string, unknown> }>;
  readonly Outputs: Record<string, { readonly Value: unknown }>;
}

export interface CdkResult {
  /** Undefined if the command has failed. */
  readonly template: Template | undefined;
  /** The warnings of Skep's own constructs. */
  readonly warnings: readonly string[];
  readonly exitCode: number | null;
  /** The last part of the error output. */
  readonly stderr: string;
}

const MAX_STDERR_LENGTH = 20_000;

/** Runs `cdk` and waits for it to exit. Rejects with `CliError` if it is not installed. */
export async function runCdk(args: readonly string[], options: CdkOptions): Promise<CdkResult> {
  options.signal.throwIfAborted();
  const { program, appDirectory } = findCdk();
  mkdirSync(dirname(options.logFile), { recursive: true, mode: 0o700 });
  const log = openSync(options.logFile, 'w', 0o600);
  // Use a temporary output folder, because the app's folder may be read-only or used by another command.
  const assembly = mkdtempSync(join(tmpdir(), 'skep-assembly-'));
  try {
    const child = spawn(process.execPath, [program, ...args, ...flagsOf(options), '--output', assembly], {
      cwd: appDirectory,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: environment(options),
    });
    const end = () => {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGTERM');
    };
    options.signal.addEventListener('abort', end, { once: true });
    let stderr = '';
    createInterface(child.stdout).on('line', (line) => {
      writeSync(log, `${line}\n`);
      options.onLine(line);
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      writeSync(log, text);
      stderr = (stderr + text).slice(-MAX_STDERR_LENGTH);
    });
    const exitCode = await new Promise<number | null>((resolve, reject) => {
      child.once('error', reject);
      child.once('close', resolve);
    });
    options.signal.removeEventListener('abort', end);
    const read = (kind: string) => {
      const file = join(assembly, `${STACK_ID}.${kind}.json`);
      return exitCode === 0 && existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined;
    };
    return { exitCode, stderr, template: read('template'), warnings: ownWarnings(read('metadata')) };
  } finally {
    closeSync(log);
    rmSync(assembly, { recursive: true, force: true });
  }
}

/** The CDK ends each warning with its id. Users cannot act on the CDK's own warnings, so those stay in the log. */
function ownWarnings(metadata: Record<string, { type: string; data: string }[]> = {}): string[] {
  return Object.values(metadata)
    .flat()
    .filter(({ type }) => type === 'aws:cdk:warning')
    .flatMap(({ data }) => /^(.*) \[ack: skep:\w+\]$/s.exec(data)?.[1] ?? []);
}

function flagsOf({ context, profile }: CdkOptions): string[] {
  return [
    ...['--ci', '--no-color', '--no-notices'],
    ...Object.entries(context).flatMap(([name, value]) => ['--context', `${name}=${value}`]),
    ...(profile === undefined ? [] : ['--profile', profile]),
  ];
}

/** Puts the current Node first on the PATH, because cdk.json starts the app with `node`. */
function environment({ region, skipsValidation }: CdkOptions): NodeJS.ProcessEnv {
  return {
    ...process.env,
    PATH: [dirname(process.execPath), process.env.PATH].join(delimiter),
    AWS_REGION: region,
    AWS_DEFAULT_REGION: region,
    CDK_DISABLE_CLI_TELEMETRY: 'true',
    ...(skipsValidation && { CDK_VALIDATION: 'false' }),
  };
}

/** Finds the CDK CLI and the folder with cdk.json. Throws a `CliError` that says what to install. */
export function findCdk(): { program: string; appDirectory: string } {
  const folderOf = (file: string) => dirname(createRequire(import.meta.url).resolve(file));
  try {
    return {
      program: join(folderOf('aws-cdk/package.json'), 'bin', 'cdk'),
      appDirectory: isInstalled ? folderOf('@skep/infra/cdk.json') : cloneRoot,
    };
  } catch (cause) {
    const message = isInstalled
      ? 'This command needs the CDK CLI and @skep/infra. Run `npm run pack -- @skep/infra` in a clone of Skep, ' +
        'then `npm install aws-cdk path/to/skep-infra-*.tgz` where you installed skep.'
      : 'The CDK CLI (aws-cdk) is not installed. Run `npm ci` in your clone of Skep.';
    throw new CliError('no-cdk', exitCodes.machine, message, { cause });
  }
}
