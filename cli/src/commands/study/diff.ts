import { statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { bundleFiles } from '@skep/contract';
import { Command } from 'commander';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { notFoundError, usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { type Comparison, compareLines, type Difference } from '../../operations/scenario/line-diff.ts';

interface DiffFlags {
  readonly json?: boolean;
}

interface Pair {
  readonly name: string;
  readonly a: string;
  readonly b: string;
}

export function diffCommand(perform: Perform): Command {
  return new Command('diff')
    .description('Show the first difference between two traces or two bundles')
    .argument('<a>', 'trace file from `skep run --trace`, or bundle folder', absolutePath)
    .argument('<b>', 'trace or bundle to compare it with', absolutePath)
    .option('--json', 'print the result as JSON')
    .addHelpText('after', '\nThe exit status is 0 if they are identical, 1 if they differ.')
    .action((a: string, b: string, flags: DiffFlags) => perform(flags, (context) => diff(context, a, b)));
}

async function diff({ output }: Context, a: string, b: string): Promise<number | undefined> {
  let equalLines = 0;
  for (const pair of pairsOf(a, b)) {
    const comparison: Comparison = await compareLines(pair.a, pair.b);
    equalLines += comparison.equalLines;
    const { difference } = comparison;
    if (difference === undefined) continue;
    output.result({ identical: false, file: pair.name, ...difference });
    for (const line of describe(pair, difference)) output.line(line);
    return exitCodes.failed;
  }
  output.result({ identical: true, lines: equalLines });
  output.line(`identical: ${equalLines} lines`);
  return undefined;
}

/** Lists the files to compare. Inputs come before results, so the first difference is nearest the cause. */
function pairsOf(a: string, b: string): Pair[] {
  const [isBundleA, isBundleB] = [isDirectory(a), isDirectory(b)];
  if (isBundleA !== isBundleB) {
    throw usageError('Cannot compare a folder with a file. Use two traces or two bundles.');
  }
  if (!isBundleA) return [{ name: basename(a), a, b }];
  const { scenario, events, samples, run } = bundleFiles;
  return [scenario, events, samples, run].map((name) => {
    const pair = { name, a: join(a, name), b: join(b, name) };
    for (const path of [pair.a, pair.b]) isDirectory(path);
    return pair;
  });
}

function isDirectory(path: string): boolean {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (stat === undefined) throw notFoundError(`There is no trace or bundle ${path}.`);
  return stat.isDirectory();
}

function describe({ name }: Pair, { line, before, a, b }: Difference): string[] {
  const shown = (mark: string, lines: readonly string[]) =>
    lines.length === 0 ? [`${mark} (ends here)`] : lines.map((text) => `${mark} ${printable(text)}`);
  return [
    `${name} differs at line ${line}${timeOf(a[0] ?? b[0])}:`,
    ...before.map((text) => `  ${printable(text)}`),
    ...shown('-', a),
    ...shown('+', b),
  ];
}

/** Formats the timestamp of a trace entry or event. Returns an empty string for other lines. */
function timeOf(line: string | undefined): string {
  try {
    const { timeMs, atMs } = JSON.parse(line ?? '');
    const ms = timeMs ?? atMs;
    return typeof ms === 'number' ? `, ${(ms / 1_000).toFixed(3)} s` : '';
  } catch {
    return '';
  }
}
