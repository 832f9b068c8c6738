/** Prints what `skep run` would do, and what that would cost. */

import { countOf } from '@skep/contract/words';
import { runSizeOf } from '@skep/experiments';
import type { Context } from '../../basics/context.ts';
import { CliError } from '../../basics/failure.ts';
import { formatBytes, formatDuration, formatTable, printable } from '../../basics/terminal/format.ts';
import type { Assignment } from '../assignment/assignment.ts';
import { rehearsalLines, rehearse } from './rehearsal.ts';
import { earlierFolder } from './resume.ts';

/** Writes no file and starts no node. */
export async function printPlan(context: Context, assignment: Assignment): Promise<void> {
  const { result, lines, outlook } = await planOf(context, assignment);
  context.output.result(result);
  for (const line of [...lines, ...outlook, 'These are rough estimates. Remove --dry-run to start.'])
    context.output.line(line);
}

/** Prints the cost and the rehearsal's verdict before runs that cost money. Neither can prevent the runs. */
export async function printOutlook(context: Context, assignment: Assignment): Promise<void> {
  if (assignment.runner.billing === undefined) return;
  const { result, outlook } = await planOf(context, assignment);
  if (result.runs > 0) for (const line of outlook) context.output.note(line);
}

/** Runs that the study's folder already has cost nothing. */
async function planOf(context: Context, assignment: Assignment) {
  const { study, runs, runner, flags, estimates } = assignment;
  const folder = earlierFolder(assignment);
  const todo = runs.filter((run) => !folder?.isDecided(run));
  const jobs = Math.max(1, Math.min(assignment.jobs, todo.length));
  let priceProblem: string | undefined;
  const variants = await Promise.all(
    [...Map.groupBy(todo, ({ variant }) => variant)].map(async ([variant, { length }]) => {
      const size = runSizeOf(variant.plan);
      const estimate = estimates.get(variant)!;
      const price = async (timeMs: number) =>
        (await runner.billing?.price(context, size, timeMs, { ...flags, jobs }).catch((error) => {
          if (flags.dryRun || !(error instanceof CliError)) throw error;
          priceProblem = `unknown. ${error.message}`;
        })) ?? 0;
      const perRun = {
        ...estimate,
        resultBytes: size.resultBytes,
        dollars: await price(estimate.timeMs),
        dollarsAtLimit: await price(estimate.timeMs - size.durationMs + variant.plan.limitMs),
      };
      const reserved = await runner.reservation?.(size, flags);
      return { name: variant.name, runs: length, nodes: size.nodes, reserved, perRun };
    }),
  );
  type Figure = keyof (typeof variants)[number]['perRun'];
  const total = (key: Figure) => variants.reduce((sum, each) => sum + each.runs * each.perRun[key], 0);
  const largest = (key: Figure) => Math.max(0, ...variants.map(({ perRun }) => perRun[key]));
  /** The sum of a figure over the runs in which it is largest, as if those went at once. */
  const atOnce = (figureOf: (variant: (typeof variants)[number]) => number | undefined) =>
    variants
      .flatMap((variant) => Array<number>(variant.runs).fill(figureOf(variant) ?? 0))
      .sort((one, other) => other - one)
      .slice(0, jobs)
      .reduce((sum, figure) => sum + figure, 0);
  const reserved = runner.reservation && {
    cpus: Number(atOnce(({ reserved }) => reserved?.cpus).toFixed(2)),
    memoryBytes: atOnce(({ reserved }) => reserved?.memoryBytes) || undefined,
  };
  const cost = {
    nodesAtOnce: atOnce(({ nodes }) => nodes),
    reserved,
    timeMs: Math.round(Math.max(total('timeMs') / jobs, largest('timeMs'))),
    memoryBytes: Math.round(largest('memoryBytes') * (runner.runs.runStudy ? 1 : jobs)),
    resultBytes: Math.round(total('resultBytes')),
    scratchBytes: Math.round(largest('scratchBytes') * jobs),
    dollars: total('dollars'),
    dollarsAtLimit: total('dollarsAtLimit'),
  };
  const reused = runs.length - todo.length;
  const rehearsals = runner.billing && (await rehearse(context, todo, runner.billing.fleet));
  const result = { scenario: study.name, runner: runner.name, runs: todo.length, reused, jobs, ...cost };

  const rows = variants.map(({ name, runs, nodes, perRun }) => [
    ...[printable(name), String(runs), String(nodes)],
    ...[formatDuration(perRun.timeMs), formatBytes(perRun.memoryBytes)],
  ]);
  const scratch = cost.scratchBytes > 0 ? `, and ${formatBytes(cost.scratchBytes)} of temporary files` : '';
  const money = `about $${cost.dollars.toFixed(2)}, or $${cost.dollarsAtLimit.toFixed(2)} if every run reaches its limit`;
  const memory = reserved?.memoryBytes ? ` and ${formatBytes(reserved.memoryBytes)}` : '';
  const lines = [
    `${study.name}  ${countOf(todo.length, 'run')} on ${runner.name}, ${jobs} at a time`,
    ...(reused > 0 ? [`  ${folder?.path} already has ${countOf(reused, 'more run')}.`] : []),
    ...formatTable(['VARIANT', 'RUNS', 'NODES', 'TIME PER RUN', 'MEMORY'], rows).map((line) => `  ${line}`),
    ...(runner.abilities.simulates ? [] : [`  nodes         up to ${cost.nodesAtOnce} at a time`]),
    ...(reserved ? [`  reserved      ${countOf(reserved.cpus, 'vCPU')}${memory} for those nodes`] : []),
    `  time          about ${formatDuration(cost.timeMs)}`,
    `  memory        about ${formatBytes(cost.memoryBytes)} on this computer`,
    `  disk          about ${formatBytes(cost.resultBytes)} of results${scratch}`,
  ];
  const outlook = [
    `  money         ${runner.billing === undefined ? 'none' : (priceProblem ?? money)}`,
    ...rehearsalLines(rehearsals ?? [], runner.name),
  ];
  return { result: { ...result, variants, rehearsals }, lines, outlook };
}
