/**
 * Converts any error to a one-line message, a stable code and an exit status. All commands use it, so users
 * see no stack traces by default.
 */

import { ApiError } from '@skep/contract/api/api-error';
import { UnreadableData } from '@skep/contract/stored/format';
import {
  BencodeError,
  HostError,
  type HostErrorCode,
  MetainfoError,
  TorrentError,
} from '@skep/p2p-core/errors';
import { CommanderError } from 'commander';
import { type ExitCode, exitCodes } from './exit-codes.ts';
import { printable } from './terminal/format.ts';
import { Interrupted } from './terminal/interrupts.ts';

/** An expected error. Its message says what happened and what to do. */
export class CliError extends Error {
  readonly code: string;
  readonly exitCode: ExitCode;
  /** Further fields of the result that `--json` prints. */
  readonly details: object | undefined;
  constructor(
    code: string,
    exitCode: ExitCode,
    message: string,
    options?: ErrorOptions & { readonly details?: object },
  ) {
    super(message, options);
    this.name = 'CliError';
    this.details = options?.details;
    this.code = code;
    this.exitCode = exitCode;
  }
}

/** An error for an invalid argument or option. */
export const usageError = (message: string) => new CliError('usage', exitCodes.usage, message);

/** An error for a missing file, cluster, stack or DHT item. */
export const notFoundError = (message: string) => new CliError('not-found', exitCodes.notFound, message);

export interface Failure {
  readonly code: string;
  readonly exitCode: number;
  readonly message: string;
}

const hostExitCodes: Record<HostErrorCode, ExitCode> = {
  refused: exitCodes.unreachable,
  timeout: exitCodes.timeout,
  reset: exitCodes.unreachable,
  blocked: exitCodes.unreachable,
  unreachable: exitCodes.unreachable,
  closed: exitCodes.failed,
  'address-in-use': exitCodes.machine,
  'address-unavailable': exitCodes.machine,
  'name-not-found': exitCodes.notFound,
  'not-found': exitCodes.notFound,
  exists: exitCodes.failed,
  locked: exitCodes.machine,
  permission: exitCodes.machine,
  untrusted: exitCodes.unreachable,
  'disk-full': exitCodes.machine,
  'too-large': exitCodes.failed,
  damaged: exitCodes.failed,
  'unsafe-path': exitCodes.failed,
  io: exitCodes.machine,
};

export function describeFailure(error: unknown): Failure {
  const cause = error instanceof Error ? error : new Error(String(error));
  if (cause instanceof Interrupted) return failureOf('interrupted', cause.exitCode, cause.message);
  if (cause instanceof CliError) return failureOf(cause.code, cause.exitCode, cause.message);
  if (cause instanceof CommanderError)
    return failureOf('usage', exitCodes.usage, cause.message.replace(/^error: /, ''));
  if (cause instanceof TorrentError) return failureOf(cause.code, torrentExitCode(cause.code), cause.message);
  if (cause instanceof HostError) return failureOf(cause.code, hostExitCodes[cause.code], cause.message);
  if (cause instanceof MetainfoError) {
    const exitCode =
      cause.code === 'not-found'
        ? exitCodes.notFound
        : ['empty', 'unsafe-name', 'changed'].includes(cause.code)
          ? exitCodes.failed
          : exitCodes.badTorrent;
    return failureOf(cause.code, exitCode, cause.message);
  }
  if (cause instanceof UnreadableData) return failureOf(cause.code, exitCodes.machine, cause.message);
  if (cause instanceof BencodeError) return failureOf(cause.code, exitCodes.badTorrent, cause.message);
  // Match these by name, because importing their package would slow down every command.
  if (cause.name === 'ScenarioError') return failureOf('bad-scenario', exitCodes.usage, cause.message);
  if (cause.name === 'SelectorError') return failureOf('bad-selector', exitCodes.usage, cause.message);
  if (cause.name === 'DataLossRefused') return failureOf('disk-protected', exitCodes.refused, cause.message);
  if (cause.name === 'ResultsError' && 'code' in cause) {
    const exitCode = cause.code === 'not-found' ? exitCodes.notFound : exitCodes.usage;
    return failureOf(String(cause.code), exitCode, cause.message);
  }
  if (cause instanceof ApiError) return apiFailure(cause);
  return failureOf(
    'internal',
    exitCodes.failed,
    `Internal error: ${cause.message}. Run the command again with SKEP_DEBUG=1 and report the output.`,
  );
}

/** Whether the control API may be only temporarily unavailable, so that a retry can succeed. */
export function isTransient(error: unknown): boolean {
  if (error instanceof CliError) return error.code === 'unreachable';
  // The control API died after it had sent the headers of its response.
  if (error instanceof HostError) return error.code === 'reset';
  return error instanceof ApiError && error.status === 503;
}

/** File system failures carry a `HostErrorCode`. All other torrent errors map to `failed`. */
function torrentExitCode(code: string): ExitCode {
  return code in hostExitCodes ? hostExitCodes[code as HostErrorCode] : exitCodes.failed;
}

function apiFailure(error: ApiError): Failure {
  const code = error.problem?.code ?? 'bad-answer';
  const issue = error.problem?.issues?.[0];
  const field = issue === undefined ? '' : `${issue.path}: ${issue.message}`;
  const message = error.message.includes(field) ? error.message : `${error.message} (${field})`;
  if (error.status === 404) return failureOf(code, exitCodes.notFound, message);
  if (code === 'unauthorized' && message === 'unknown token') {
    const advice = 'Check the token. After a new deployment on AWS, start `skep aws connect` again.';
    return failureOf(
      code,
      exitCodes.refused,
      `The control API has refused the request (${message}). ${advice}`,
    );
  }
  if (code === 'unauthorized') return failureOf(code, exitCodes.refused, message);
  if (code === 'bad-request') return failureOf(code, exitCodes.usage, message);
  if (code === 'bad-metainfo') return failureOf(code, exitCodes.badTorrent, message);
  if (code === 'bad-answer' || error.status === 503) return failureOf(code, exitCodes.unreachable, message);
  return failureOf(code, error.status >= 500 ? exitCodes.failed : exitCodes.refused, message);
}

/** Joins the message into one line and replaces control characters. */
function failureOf(code: string, exitCode: number, message: string): Failure {
  return { code, exitCode, message: printable(message.replace(/\s*\n\s*/g, ' ').trim()) };
}
