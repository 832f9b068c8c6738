import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { programNameOf } from '@skep/contract';
import { Command } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { type ClusterFlags, withConnectionOptions } from '../../operations/daemon/connect.ts';
import { hasRunEnded, inspectCluster } from '../../operations/daemon/find-cluster.ts';
import { execLines } from '../../runners/exec-lines.ts';
import { programTarget, refuseGroup } from './program-node.ts';

const HELP = `
The command gets the network, the variables and the files of the node's program. Faults of processes do not reach it.
It also gets your standard input, as with ssh. In a loop that reads lines, add </dev/null.
It also reaches a local run that is in progress, whose result then says so.
Exits with the exit code of the command. Write Skep's options before the node, because all later words belong to the command.
On AWS, keep \`skep aws connect\` running. The command passes through the control API, and its background processes end with it.

  skep exec redis-1 redis-cli role
  skep exec redis-1 'ls $SKEP_DATA | wc -l'`;

export function execCommand(perform: Perform): Command {
  return withConnectionOptions(new Command('exec'))
    .argument('<node>', 'node name, such as redis-1')
    .argument('[command...]', 'a program and its arguments, or one shell command (default: a shell)')
    .option('-c, --cluster <name>', 'cluster or run; optional if there is only one')
    .passThroughOptions()
    .addHelpText('after', HELP)
    .action((slot: string, words: string[], flags: ClusterFlags) =>
      perform({}, (context) => exec(context, slot, words[0] === '--' ? words.slice(1) : words, flags)),
    );
}

async function exec(context: Context, slot: string, words: string[], flags: ClusterFlags) {
  const found = await inspectCluster(context, flags);
  const { api, cluster, runner } = found;
  refuseGroup(cluster, slot);
  const target = programTarget(cluster, slot);
  const command = words.length === 1 && /\s/.test(words[0]!) ? ['sh', '-c', words[0]!] : words;
  const params = { cluster: cluster.name, slot };
  if (runner === undefined) {
    const { runThroughApi } = await import('../../operations/cluster/remote-command.ts');
    return runThroughApi(context, {
      api: await found.wholeApi(),
      params,
      command,
      isTerminal: target.isTerminal,
    });
  }
  const execLine = await execLines[runner.name]!();
  const { line, env } = execLine(target, runner);
  const program = programNameOf(command);
  await api.recordExec({ params, body: { program, command: [...command] } });
  const child = spawn(line[0]!, [...line.slice(1), ...command], { env, stdio: 'inherit' });
  const { signal: interrupt } = context.interrupts;
  interrupt.addEventListener('abort', () => child.kill(interrupt.reason.signalName));
  const [code, signal] = await once(child, 'exit').catch(() => {
    throw new CliError('missing-program', exitCodes.machine, `${line[0]} is not on the PATH. Install it.`);
  });
  if (code !== 0 && hasRunEnded(context, found))
    context.output.note(`The run has ended, which stops all commands on ${slot}.`);
  return code ?? 128 + constants.signals[signal as NodeJS.Signals];
}
