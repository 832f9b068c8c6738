import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { memberOf, runsProgram } from '@skep/contract';
import { Command } from 'commander';
import { readDaemonRecord } from '../../api/records.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { chooseCluster, connect } from '../../operations/daemon/connect.ts';
import { readRunner } from '../../operations/daemon/daemon.ts';
import { chosenRunner } from '../../runners/registry.ts';
import { nodeNamed } from './selection.ts';

const HELP = `
The command gets the network, the variables and the files of the node's program. Faults of processes do not reach it.
Exits with the exit code of the command.

  skep exec redis-1 redis-cli role
  skep exec redis-1 'ls $SKEP_DATA | wc -l'`;

export function execCommand(perform: Perform): Command {
  return new Command('exec')
    .description('Run a command or a shell where the program of a node runs')
    .argument('<node>', 'node name, such as redis-1')
    .argument('[command...]', 'a program and its arguments, or one shell command (default: a shell)')
    .option('-c, --cluster <name>', 'cluster name; optional if there is only one cluster')
    .passThroughOptions()
    .addHelpText('after', HELP)
    .action((slot: string, words: string[], flags: { cluster?: string }) =>
      perform({}, (context) =>
        exec(context, slot, words[0] === '--' ? words.slice(1) : words, flags.cluster),
      ),
    );
}

async function exec(context: Context, slot: string, words: string[], name: string | undefined) {
  const connection = await connect(context, {});
  const cluster = await chooseCluster(connection, name);
  const member = cluster.nodes.find(({ group }) => group === slot);
  if (member) throw usageError(`${slot} is a group. Name one of its nodes, such as ${member.slot}.`);
  const node = nodeNamed(cluster, slot);
  const directory = stateDirectory(context.env);
  const choice = readDaemonRecord(directory)?.url === connection.url ? readRunner(directory) : undefined;
  if (node.machine?.startsWith('i-')) {
    context.output.note(`${slot} runs on AWS. Open a shell on its instance with this command:`);
    context.output.line(`aws ssm start-session --target ${node.machine}`);
    // A script must not take this for the success of its command.
    return words.length === 0 ? exitCodes.ok : exitCodes.refused;
  }
  if (choice === undefined || !runsProgram(slot))
    throw usageError(`${slot} runs no program of yours. To run a script on it, use \`skep nodes test\`.`);
  if (!node.program?.starts || node.machine === undefined || node.state === 'dead')
    throw new CliError(
      'not-running',
      exitCodes.refused,
      `${slot} has not started its program. See \`skep nodes\`.`,
    );
  const isTerminal = Boolean(process.stdin.isTTY && process.stdout.isTTY);
  const hasImage = memberOf(cluster.spec, slot)?.image !== undefined;
  const target = { ...node, machine: node.machine, clusterUid: cluster.uid, hasImage, isTerminal };
  const { line, env } = await chosenRunner('up', { runner: choice.name }).clusters.exec(target, choice);
  const command = words.length === 1 && /\s/.test(words[0]!) ? ['sh', '-c', words[0]!] : words;
  const child = spawn(line[0]!, [...line.slice(1), ...command], { env, stdio: 'inherit' });
  const { signal: interrupt } = context.interrupts;
  interrupt.addEventListener('abort', () => child.kill(interrupt.reason.signalName));
  const [code, signal] = await once(child, 'exit').catch(() => {
    throw new CliError('missing-program', exitCodes.machine, `${line[0]} is not on the PATH. Install it.`);
  });
  return code ?? 128 + constants.signals[signal as NodeJS.Signals];
}
