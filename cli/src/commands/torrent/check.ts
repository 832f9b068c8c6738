import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { styleText } from 'node:util';
import {
  type Case,
  cases,
  countVerdicts,
  explain,
  formatExpected,
  isProblem,
  type Judged,
  type KnownClient,
  knownClients,
  parseExpected,
  type Result,
  runSuite,
  withPrerequisites,
} from '@skep/conformance';
import { countOf } from '@skep/contract/words';
import { version } from '@skep/host/version';
import { describeRemedy, installing } from '@skep/linux/computer';
import { privateNetwork } from '@skep/linux/namespaces';
import { Command, Option } from 'commander';
import { absolutePath, collected, parseInteger, parseSize, timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { type TestCase, writeJunit } from '../../basics/junit.ts';
import { builtFile } from '../../basics/programs.ts';
import { formatDuration, formatTable, printable } from '../../basics/terminal/format.ts';

interface CheckFlags {
  readonly client?: string;
  readonly case?: string[];
  readonly list?: boolean;
  readonly expectedFailures?: string;
  readonly update?: boolean;
  readonly junit?: string;
  readonly keep?: boolean;
  readonly jobs: number;
  /** Milliseconds. */
  readonly timeout?: number;
  readonly memory?: number;
  readonly loopback?: boolean;
  readonly json?: boolean;
}

const DEFAULT_TIMEOUT_MS = 30_000;
const DEFAULT_MEMORY_BYTES = 1_024 ** 3;
const EXAMPLE = "'./my-client $TORRENT -o $FOLDER'";
const HELP = `
The command runs in a shell, once per case. Put it in single quotes. It receives:
  $TORRENT       a .torrent file, or a magnet link in the magnet cases
  $FOLDER        the folder to download into
  $HOST, $PORT   an address to listen on, if the client seeds

Examples:
  skep torrent check ${EXAMPLE}
  skep torrent check --client transmission --case tracker

Exits with 1 if a case failed, with 9 if one was inconclusive or the check could not run, and otherwise with 0.`;

const quoted = (word: string) => `'${word.replaceAll("'", String.raw`'\''`)}'`;

export function checkCommand(perform: Perform): Command {
  return new Command('check')
    .description(`Find the bugs in a BitTorrent client, with ${cases.length} cases`)
    .argument('[command...]', 'one quoted shell command that downloads $TORRENT into $FOLDER')
    .addOption(
      new Option('--client <name>', 'check an installed client instead').choices([
        'skep',
        ...Object.keys(knownClients),
      ]),
    )
    .option(
      '--case <id>',
      'run only this case or group, such as peer/choke or peer; repeatable',
      collected(String),
    )
    .addOption(
      new Option('--list', 'list the cases').conflicts([
        ...['client', 'expectedFailures', 'update', 'junit', 'keep', 'jobs', 'timeout', 'memory', 'loopback'],
      ]),
    )
    .option(
      '--expected-failures <file>',
      'fail only if the results differ from this list of cases',
      absolutePath,
    )
    .addOption(new Option('--update', 'write that file from the results').conflicts('case'))
    .option('--junit <file>', 'also write the results as JUnit XML', absolutePath)
    .option('--keep', "keep each case's torrent, download, messages and output")
    .option('--jobs <n>', 'cases that run at the same time', parseInteger(1, 64), 8)
    .addOption(
      timeOption(
        '--timeout',
        `longest wait for each step of the client (default: ${DEFAULT_TIMEOUT_MS / 1_000}s)`,
        { min: '3s', max: '1h' },
      ),
    )
    .option('--memory <size>', 'stop a client that uses more memory; Linux only (default: 1G)', parseSize)
    .option('--loopback', 'use 127.0.0.1 instead of a private network for each case')
    .option('--json', 'print the result as JSON')
    .addHelpText('after', HELP)
    .action(([command, ...more]: string[], flags: CheckFlags) =>
      perform(flags, async (context) => {
        if (more.length > 0) throw usageError(`Put the whole command in single quotes, as in ${EXAMPLE}.`);
        return flags.list ? list(context, command, flags) : check(context, command, flags);
      }),
    );
}

function list({ output }: Context, command: string | undefined, flags: CheckFlags): undefined {
  if (command !== undefined) throw usageError('--list runs no command. Remove one of them.');
  const listed = choose(flags.case).map(({ id, level, source, expected }) => ({
    id,
    level,
    source,
    expected,
  }));
  output.result(listed);
  const rows = listed.map(({ id, level, expected }) => [id, level, expected]);
  for (const line of formatTable(['CASE', 'LEVEL', 'EXPECTED'], rows)) output.line(line);
}

async function check(context: Context, command: string | undefined, flags: CheckFlags): Promise<number> {
  const { host, output } = context;
  const startMs = host.clock.now();
  if (flags.update && !flags.expectedFailures) throw usageError('--update needs --expected-failures FILE.');
  const chosen = withPrerequisites(choose(flags.case));
  const subject = subjectOf(command, flags.client);
  const expected = flags.update ? undefined : await readExpected(context, flags.expectedFailures);
  if (command?.includes('TORRENT') === false)
    output.note('The command does not mention $TORRENT. If your shell has removed it, use single quotes.');
  const network = flags.loopback ? undefined : privateNetwork();
  const where = network ? 'each in a private network' : 'on loopback';
  output.note(`Checking ${printable(subject.name)} with ${countOf(chosen.length, 'case')}, ${where}.`);
  if (!network)
    output.note('Some clients ignore peers on loopback. A client with a fixed port needs --jobs 1.');
  if (!network && !flags.loopback) output.note('`skep doctor process` shows what private networks need.');

  const folder = mkdtempSync(join(tmpdir(), 'skep-check-'));
  // Only Linux answers at all of 127.0.0.0/8.
  const peerPrefix = network?.others ?? (process.platform === 'linux' && '127.0.0');
  const suite = {
    command: subject.command,
    startIn: process.cwd(),
    clientHost: network?.host ?? '127.0.0.1',
    peerHosts: peerPrefix ? [2, 3, 4].map((last) => `${peerPrefix}.${last}`) : ['127.0.0.1'],
    timeoutMs: flags.timeout ?? DEFAULT_TIMEOUT_MS,
    maxMemoryBytes: flags.memory ?? DEFAULT_MEMORY_BYTES,
    worker: [...(network?.prefix ?? []), process.execPath, builtFile('check-worker.mjs')],
    folder,
    jobs: flags.jobs,
    onResult: (result: Result) => printProgress(context, result, expected),
  };
  const results = await runSuite(host, chosen, suite, context.interrupts.signal)
    .catch((error: Error) => {
      context.interrupts.signal.throwIfAborted();
      throw new CliError('inconclusive', exitCodes.inconclusive, error.message);
    })
    .finally(() => {
      if (flags.keep) output.note(`The files of each case are in ${folder}`);
      else rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
    });

  const again = [
    'npx skep torrent check',
    flags.client ? `--client ${flags.client}` : quoted(subject.command),
  ];
  if (flags.timeout) again.push(`--timeout ${flags.timeout / 1_000}s`);
  if (flags.memory) again.push(`--memory ${flags.memory}`);
  if (flags.loopback) again.push('--loopback');
  const judged = results.map((result) => ({
    ...result,
    isProblem: isProblem(result, flags.update ? new Set(parseExpected(formatExpected(results))) : expected),
    repeat: `${again.join(' ')} --case ${result.id}`,
  }));
  const ok = judged.every((result) => !result.isProblem);
  const durationMs = Math.round(host.clock.now() - startMs);
  printSummary(context, judged, durationMs);
  if (flags.junit) writeJunit(flags.junit, 'skep torrent check', judged.map(junitCaseOf));
  const file = flags.expectedFailures;
  if (flags.update && ok)
    await host.files.writeAtomic(file!, new TextEncoder().encode(formatExpected(results)));
  if (file) output.line(comparisonOf(judged, flags));
  output.result({ ok, client: subject.name, counts: countVerdicts(results), durationMs, cases: judged });
  if (ok) return exitCodes.ok;
  const verdicts = new Set(judged.flatMap(({ isProblem, verdict }) => (isProblem ? [verdict] : [])));
  verdicts.delete('skipped');
  return verdicts.size === 1 && verdicts.has('inconclusive') ? exitCodes.inconclusive : exitCodes.failed;
}

/** Says how the results relate to the file of expected failures. */
function comparisonOf(judged: readonly Judged[], { update, expectedFailures: file }: CheckFlags): string {
  const problems = judged.filter((result) => result.isProblem);
  if (problems.length === 0) return update ? `Wrote ${file}.` : `The results match ${file}.`;
  if (update) return `Did not write ${file}, because the first case must pass.`;
  const ids = problems.filter(({ verdict }) => verdict !== 'skipped').map(({ id }) => id);
  return `The results differ from ${file}: ${ids.join(', ')}`;
}

function choose(names: readonly string[] | undefined): readonly Case[] {
  const matches = (name: string) => cases.filter(({ id }) => id === name || id.split('/')[0] === name);
  const unknown = names?.find((name) => matches(name).length === 0);
  if (unknown !== undefined)
    throw usageError(`There is no case ${unknown}. \`skep torrent check --list\` shows them.`);
  return names?.flatMap(matches) ?? cases;
}

/** Returns the shell command, and a name with the version. */
function subjectOf(
  command: string | undefined,
  client: string | undefined,
): { name: string; command: string } {
  if (command && client) throw usageError('Give either a command or --client.');
  if (command?.trim()) return { name: command, command };
  if (client === undefined) throw usageError(`Give the client's command, such as ${EXAMPLE}.`);
  if (client === 'skep') {
    const skep = [process.execPath, process.argv[1]!].map(quoted).join(' ');
    // The cases share their cache of compiled code, in the folder above them.
    const cache = 'XDG_CACHE_HOME="$HOME/../../.."';
    return {
      name: `skep ${version}`,
      command: `${cache} ${skep} get "$TORRENT" -o "$FOLDER" --host $HOST --port $PORT --seed --no-lsd --no-dht`,
    };
  }
  const known: KnownClient = knownClients[client]!;
  const { status, stdout, stderr } = spawnSync('sh', ['-c', known.version], { encoding: 'utf8' });
  if (status !== 0)
    throw notFoundError(`${client} is not installed. ${describeRemedy(installing(known.debian))}`);
  return {
    name: `${client} ${/\d+(\.\d+){1,2}/.exec(stdout + stderr)?.[0] ?? ''}`.trim(),
    command: known.command,
  };
}

async function readExpected({ host }: Context, path: string | undefined): Promise<Set<string> | undefined> {
  if (path === undefined) return undefined;
  if (!(await host.files.stat(path)))
    throw notFoundError(`${path} does not exist. Add --update to create it.`);
  const ids = parseExpected(new TextDecoder().decode(await host.files.read(path, 1_024 ** 2)));
  const unknown = ids.find((id) => !cases.some((each) => each.id === id));
  if (unknown !== undefined) throw usageError(`${path} lists ${unknown}, which is not a case. Remove it.`);
  return new Set(ids);
}

const colours = {
  passed: 'green',
  failed: 'red',
  inconclusive: 'yellow',
  unsupported: 'dim',
  skipped: 'dim',
} as const;

function printProgress({ output }: Context, result: Result, expected: ReadonlySet<string> | undefined): void {
  const { id, verdict, level, happened } = result;
  // The summary counts these. Their lines would bury the one failure that caused them.
  if (verdict === 'skipped') return;
  const label = verdict.padEnd(12);
  const remark =
    verdict === 'unsupported' ? happened : verdict !== 'passed' && expected?.has(id) ? 'expected' : '';
  const line = `${id.padEnd(26)} ${level.padEnd(11)} ${remark}`.trimEnd();
  output.note(
    `  ${output.colour ? styleText(colours[verdict], label, { validateStream: false }) : label} ${line}`,
  );
}

function printSummary({ output }: Context, results: readonly Judged[], durationMs: number): void {
  for (const result of results.filter(({ isProblem, verdict }) => isProblem && verdict !== 'skipped')) {
    output.line(`\n${result.verdict.toUpperCase()} ${result.id} (${result.level}; ${result.source})`);
    for (const line of explain(result)) output.line(`  ${printable(line)}`);
  }
  // An unsupported case has output only if the client ended with an error, which may be a crash.
  for (const result of results.filter(({ isProblem, verdict }) => !isProblem && verdict === 'unsupported')) {
    if (result.output.length === 0) continue;
    output.line(`\n${result.id} is unsupported, and the client ended with an error. Its last output:`);
    for (const line of result.output) output.line(`  ${printable(line)}`);
  }
  output.line('');
  const skipped = results.filter(({ verdict }) => verdict === 'skipped');
  for (const [reason, { length }] of Map.groupBy(skipped, ({ happened }) => happened))
    output.line(`Skipped ${countOf(length, 'case')}: ${reason}`);
  const failed = results.filter(({ verdict }) => verdict === 'failed');
  const levels = ['MUST', 'SHOULD', 'robustness']
    .map((name) => `${failed.filter(({ level }) => level === name).length} ${name}`)
    .filter((text) => !text.startsWith('0'));
  const counts = Object.entries(countVerdicts(results))
    .filter(([verdict, count]) => count > 0 || verdict === 'passed' || verdict === 'failed')
    .map(
      ([verdict, count]) =>
        `${count} ${verdict}${verdict === 'failed' && count > 0 ? ` (${levels.join(', ')})` : ''}`,
    );
  output.line(`${counts.join(', ')}, in ${formatDuration(durationMs)}.`);
}

/** Problems are failures, or errors if they are inconclusive. All other cases that did not pass are skipped. */
function junitCaseOf(result: Judged): TestCase {
  const { id, level, verdict, happened, durationMs } = result;
  const common = { group: id.split('/')[0]!, name: id, durationMs, message: `${verdict}: ${happened}` };
  if (result.isProblem)
    return {
      ...common,
      problem: verdict === 'inconclusive' ? 'error' : 'failure',
      type: level,
      details: explain(result).join('\n'),
    };
  return { ...common, problem: verdict === 'passed' ? undefined : 'skipped' };
}
