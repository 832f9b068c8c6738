/** Runs the command of `skep exec` through the control API, with this process's input and output. */
import { type ApiClient, copyHeaders } from '@skep/contract';
import { COMMAND_SILENCE_MS, CommandChannel, resizeInput } from '@skep/contract/cluster/command-channel';
import { messageOf } from '@skep/contract/unknown-values';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';

interface RemoteCommand {
  readonly api: ApiClient;
  readonly params: { readonly cluster: string; readonly slot: string };
  readonly command: string[];
  readonly isTerminal: boolean;
}

/** The control API needs up to 10 s to learn why a command has broken off. */
const REASON_MS = 15_000;

/** Resolves with the command's exit code. Rejects with `CliError` or `ApiError` if there is none. */
export async function runThroughApi(
  { host, env, interrupts }: Context,
  { api, params, command, isTerminal }: RemoteCommand,
): Promise<number> {
  const { stdin, stdout, stderr } = process;
  const terminal = isTerminal
    ? { type: env.TERM || 'xterm', columns: stdout.columns, rows: stdout.rows }
    : undefined;
  const ended = new AbortController();
  const call = { signal: ended.signal, timeoutMs: COMMAND_SILENCE_MS };
  const { body, headers } = await api.runCommand({ ...call, params, body: { command, terminal } });
  const copy = { cluster: params.cluster, copy: headers.get(copyHeaders.id)! };
  const channel = new CommandChannel(host.clock);
  const resize = () => void channel.send('stdin', resizeInput(stdout.columns, stdout.rows));
  // If the input fails, the node breaks the output off too.
  api.sendCommandInput({ ...call, params: copy, body: channel.outgoing }).catch(() => undefined);
  if (isTerminal) {
    stdin.setRawMode(true);
    stdout.on('resize', resize);
  }
  // A broken input must not look complete to the command.
  channel.sendAll('stdin', stdin).then(
    () => channel.send('stdin', new Uint8Array()),
    () => ended.abort(),
  );
  let exitCode: number | undefined;
  let problem = 'The node has sent no exit code.';
  try {
    await channel.receive(body!, async (kind, data) => {
      if (kind === 'exit') exitCode = data[0];
      else await new Promise((done) => (kind === 'stdout' ? stdout : stderr).write(data, done));
    });
  } catch (error) {
    problem = messageOf(error);
  } finally {
    ended.abort();
    channel.close();
    stdout.off('resize', resize);
    if (isTerminal) stdin.setRawMode(false);
    stdin.destroy();
  }
  if (exitCode !== undefined) return exitCode;
  interrupts.signal.throwIfAborted();
  const result = await api.getCopy({ params: copy, timeoutMs: REASON_MS }).catch((error) => {
    // A revocation or an expiry of the token ends the command too.
    return error.status === 401 ? { problem: messageOf(error) } : undefined;
  });
  throw new CliError(
    'unreachable',
    exitCodes.unreachable,
    `The command on ${params.slot} has broken off. ${printable(result?.problem ?? problem)} Check what it has done before you repeat it.`,
  );
}
