/**
 * Runs the CDK's toolkit in a worker process. The worker gets its own process group, so Ctrl-C reaches only `skep`,
 * which then stops the worker.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, dirname } from 'node:path';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { builtFile, cloneRoot, isInstalled } from '../../basics/programs.ts';

/** `synth` and `destroy` run the CDK app with this context. `deploy` takes the assembly that `synth` has written. */
export type CdkRequest =
  | { readonly action: 'synth' | 'destroy'; readonly context: Readonly<Record<string, string>> }
  | { readonly action: 'deploy' };

/** The only message that the worker receives. */
export interface CdkTask {
  readonly request: CdkRequest;
  readonly appDirectory: string;
  /** The folder of the cloud assembly. */
  readonly assembly: string;
  readonly profile: string | undefined;
}

/** The build or upload of an asset has begun, or CloudFormation has reported on a resource. */
export type CdkEvent =
  | { readonly kind: 'asset' }
  | {
      readonly kind: 'resource';
      /** The construct's path in the stack. */
      readonly path: string;
      readonly type: string;
      readonly status: string;
      readonly reason?: string | undefined;
      /** The number of finished resources. */
      readonly done: number;
      readonly total?: number | undefined;
    };

/** The parts of a CloudFormation template that Skep reads. */
export interface Template {
  readonly Parameters?: Record<string, { readonly Default?: string }>;
  readonly Resources: Record<string, { readonly Type: string; readonly Properties: Record<string, unknown> }>;
  readonly Outputs: Record<string, { readonly Value: unknown }>;
}

/** `synth` returns the template and the warnings, and `deploy` the outputs. */
export interface CdkResult {
  readonly kind: 'done';
  readonly template?: Template;
  readonly warnings?: readonly string[];
  readonly outputs?: Readonly<Record<string, string>>;
}

export type CdkAnswer = CdkResult | { readonly kind: 'failed'; readonly message: string };

interface CdkOptions extends Pick<CdkTask, 'assembly' | 'profile'> {
  readonly region: string;
  /** All output is appended to this file. */
  readonly logFile: string;
  readonly onEvent: (event: CdkEvent) => void;
  /** Stops the worker. CloudFormation continues any operation that has started. */
  readonly signal: AbortSignal;
}

/** Resolves when the worker has ended. Rejects with `CliError` if the CDK app is not installed. */
export async function runCdk(request: CdkRequest, options: CdkOptions): Promise<CdkAnswer> {
  const { assembly, profile, region, signal } = options;
  signal.throwIfAborted();
  const task: CdkTask = { request, assembly, profile, appDirectory: findCdkApp() };
  const log = openSync(options.logFile, 'a', 0o600);
  const worker = fork(builtFile('cdk-worker.mjs'), {
    detached: true,
    stdio: ['ignore', log, log, 'ipc'],
    env: {
      ...process.env,
      // cdk.json starts the app with `node`.
      PATH: [dirname(process.execPath), process.env.PATH].join(delimiter),
      AWS_REGION: region,
      AWS_DEFAULT_REGION: region,
    },
  });
  closeSync(log);
  let answer: CdkAnswer = { kind: 'failed', message: 'The CDK has ended without an answer' };
  worker.on('message', (message: CdkEvent | CdkAnswer) => {
    if (message.kind === 'done' || message.kind === 'failed') answer = message;
    else options.onEvent(message);
  });
  worker.send(task);
  const stop = () => process.kill(-worker.pid!, 'SIGTERM');
  signal.addEventListener('abort', stop, { once: true });
  worker.once('exit', () => signal.removeEventListener('abort', stop));
  await once(worker, 'close');
  return answer;
}

/** Returns the folder with cdk.json. Throws a `CliError` that says what to install. */
export function findCdkApp(): string {
  if (!isInstalled) return cloneRoot;
  try {
    return dirname(createRequire(import.meta.url).resolve('@skep/infra/cdk.json'));
  } catch (cause) {
    const message =
      'This command needs @skep/infra. Run `npm run pack -- @skep/infra` in a clone of Skep, ' +
      'then `npm install aws-cdk path/to/skep-infra-*.tgz` where you installed skep.';
    throw new CliError('no-cdk', exitCodes.machine, message, { cause });
  }
}
