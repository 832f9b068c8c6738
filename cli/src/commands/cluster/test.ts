import {
  combinedOutcome,
  hasPassed,
  type Script,
  type SelfTestCheck,
  type SelfTestResult,
  type SelfTestRun,
  scriptLimits,
} from '@skep/contract';
import { toHex } from '@skep/host/bytes';
import type { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { isTransient } from '../../basics/failure.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatDuration, formatTable, printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import {
  type ClusterFlags,
  type Connection,
  chooseCluster,
  clusterCommand,
  connect,
} from '../../operations/daemon/connect.ts';
import { resolveDeployment } from '../../runners/aws/deployment.ts';
import { withOptionalStack } from '../../runners/aws/flags.ts';
import { runRemoteTests } from '../../runners/aws/remote-tests.ts';
import type { AwsFlags } from '../../runners/interface/flags.ts';
import { readScript, SCRIPT_HELP, scriptLines } from './test-script.ts';

interface TestFlags extends ClusterFlags, AwsFlags {
  /** Runs the tests through this AWS stack's Lambda function, without `skep aws connect`. */
  readonly stack?: string;
  /** Milliseconds. */
  readonly timeout: number;
  readonly script?: string;
  /** Milliseconds. */
  readonly limit: number;
}

const checkNames = ['ring', 'dht', 'transfer', 'disk', 'clock'] as const satisfies SelfTestCheck['name'][];
const header = ['NODE', 'GEN', ...checkNames.map((name) => name.toUpperCase())];

export function testCommand(perform: Perform): Command {
  return withOptionalStack(clusterCommand('test', CHECK_HELP + SCRIPT_HELP))
    .description('Run self-tests on every node: ring, DHT, transfer, disk and clock, or your own script')
    .option('--script <file>', 'run this .sh, .py or .ts file instead of the built-in checks')
    .addOption(
      timeOption('--limit', 'time limit of the script on each node', {
        byDefault: `${scriptLimits.defaultMs / 1_000}s`,
        max: `${scriptLimits.maxMs / 1_000}s`,
      }),
    )
    .addOption(
      timeOption('--timeout', 'maximum time to wait for all results, beyond the time limit of a script', {
        byDefault: '2m',
      }),
    )
    .action((flags: TestFlags) =>
      perform(flags, async (context) => {
        const { output } = context;
        const startedMs = context.host.clock.now();
        const script =
          flags.script === undefined
            ? undefined
            : await readScript(context.host.files, flags.script, flags.limit);
        const { ok, results } = await runSelfTests(context, flags, script);
        const tookMs = context.host.clock.now() - startedMs;
        const lines = script ? scriptLines(results) : [...tableOf(results), ...remarksOn(results)];
        for (const line of lines) output.line(line);
        output.line(`${verdictOn(results)} (${formatDuration(tookMs)})`);
        if (ok) return undefined;
        // A silent node fails the built-in checks, which test the node itself.
        return script && combinedOutcome(results) === 'inconclusive'
          ? exitCodes.inconclusive
          : exitCodes.failed;
      }),
    );
}

const CHECK_HELP = `
Each node checks that:
  ring      the bootstrap nodes respond (over the ring for its members, over the DHT for other nodes)
  dht       it can announce itself to other nodes and find the announcement again
  transfer  it can download and verify a small torrent from the next node
  disk      it can write, sync and read back a file, and has free space
  clock     its clock agrees with the control API's clock
A node that does not report within a minute is shown as missing. The tests remove their own data.
`;

interface TestOutcome {
  readonly ok: boolean;
  readonly results: readonly SelfTestResult[];
}

/** Runs the tests through the control API, or through Lambda with --stack. Prints the JSON result. */
async function runSelfTests(context: Context, flags: TestFlags, script?: Script): Promise<TestOutcome> {
  const timeoutMs = flags.timeout;
  if (flags.stack !== undefined) {
    const deployment = await resolveDeployment(context, { ...flags, stack: flags.stack });
    const answer = await runRemoteTests(deployment, flags.cluster, timeoutMs, script);
    context.output.result(answer);
    return answer;
  }
  const connection = await connect(context, flags);
  const { name } = await chooseCluster(connection, flags.cluster);
  const run = await runThroughApi(context, connection, name, timeoutMs, script);
  const ok = hasPassed(run);
  context.output.result({ ok, ...run });
  return { ok, results: run.results };
}

async function runThroughApi(
  { host, interrupts, output }: Context,
  { api }: Connection,
  cluster: string,
  timeoutMs: number,
  script?: Script,
): Promise<SelfTestRun> {
  const begun = await (script
    ? api.runScript({ params: { cluster, test: toHex(host.random.bytes(8)) }, body: script })
    : api.runTests({ params: { cluster } }));
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  let reported = 0;
  try {
    return await until(
      {
        clock: host.clock,
        signal: interrupts.signal,
        timeoutMs: timeoutMs + (script?.limitMs ?? 0),
        everyMs: 250,
        awaited: () => `test results from ${begun.nodes - reported} of ${begun.nodes} nodes`,
      },
      async () => {
        const run = await api.getTests({ params: { cluster, test: begun.id } }).catch((error) => {
          if (isTransient(error)) return undefined;
          throw error;
        });
        if (run === undefined) return undefined;
        reported = run.results.length;
        board.show([
          {
            label: 'tests',
            fraction: reported / run.nodes,
            detail: `${reported} of ${run.nodes} nodes finished`,
          },
        ]);
        return run.state === 'done' ? run : undefined;
      },
    );
  } finally {
    board.settle();
  }
}

/** Formats one row per node and one column per check. */
export function tableOf(results: readonly SelfTestResult[]): string[] {
  return formatTable(
    header,
    results.map(({ slot, generation, outcome, checks }) => [
      slot,
      String(generation),
      ...checkNames.map((name) => {
        const check = checks.find((each) => each.name === name);
        if (check === undefined) return outcome === 'missing' ? 'missing' : '-';
        if (check.outcome === 'passed') return `ok ${formatDuration(check.tookMs)}`;
        return check.outcome === 'failed' ? 'FAILED' : '-';
      }),
    ]),
  );
}

/** Explains failed checks, skipped checks and missing nodes. */
export function remarksOn(results: readonly SelfTestResult[]): string[] {
  return results.flatMap(({ slot, generation, outcome, checks }) => {
    const name = `${slot}@${generation}`;
    if (outcome === 'missing') return [`${name} did not report in time. Check \`skep logs ${slot}\`.`];
    return checks
      .filter((check) => check.outcome !== 'passed')
      .map((check) => `${name} ${check.name} ${check.outcome}: ${printable(check.detail)}`);
  });
}

function verdictOn(results: readonly SelfTestResult[]): string {
  const bad = results.filter(({ outcome }) => outcome !== 'passed').length;
  const nodes = `${results.length} ${results.length === 1 ? 'node' : 'nodes'}`;
  return bad === 0 ? `${nodes} passed` : `${bad} of ${nodes} did not pass`;
}
