/** Runs a study or a benchmark. */
import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { bundleFiles, type RunEvent, type RunSample, studyFiles } from '@skep/contract';
import { analyse, type StudyResults, toCsv } from '@skep/experiments';
import { readResults } from '@skep/experiments/study';
import { productImage } from '../../test/containers/image.ts';
import { type Findings, root } from './data.ts';
import { markdownTable } from './pages.ts';
import { argumentsOf, type Benchmark, type ScenarioStudy } from './studies.ts';

export interface Measurement {
  readonly findings: Findings;
  /** The runs, as CSV. */
  readonly table?: string;
  readonly results?: StudyResults;
}

interface Race {
  readonly sides: readonly ({ name: string; version: string; secondsByRound: number[] } & Record<
    'seconds' | 'cpuSeconds' | 'memoryMegabytes',
    number
  >)[];
}

/** Shows the program's progress, and returns its output. A failed study has an output too. */
function outputOf(program: string, args: readonly string[]): { stdout: string; passed: boolean } {
  const { stdout, status, signal } = spawnSync(program, args, {
    cwd: root,
    encoding: 'utf8',
    maxBuffer: Infinity,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  if (!stdout || status === null || status > 128)
    throw new Error(`It ended with ${signal ?? `status ${status}`}. See the messages above.`);
  return { stdout, passed: status === 0 };
}

/** Continues the study if `out` has some of its runs. */
export function runScenario(study: ScenarioStudy, out: string, more: readonly string[]): Measurement {
  const image = study.runner === 'docker' ? ['--image', productImage('clients')] : [];
  // Only its folder continues a study of programs. The scenario file would start it again.
  const [begun] = study.runner === 'process' && more.length === 0 ? globSync(join(out, '*/study.json')) : [];
  const inputs = begun ? [dirname(begun)] : [...argumentsOf(study), ...more, ...image, '--out', out];
  const args = ['run', ...inputs, '--json'];
  const { stdout } =
    study.runner === 'kubernetes'
      ? outputOf('test/kubernetes/with-cluster', [process.execPath, 'test/kubernetes/skep.ts', ...args])
      : outputOf(process.execPath, ['cli/bin/skep.js', ...args]);
  const { bundle, folder }: { bundle?: string; folder?: string } = JSON.parse(stdout);
  if ((folder ?? bundle) === undefined) throw new Error(`It left no results: ${stdout}`);
  const results = readResults(folder ?? bundle!);
  const { verdict, expectations } = analyse(results);
  const findings: Findings = {
    passed: verdict === 'passed',
    expectations,
    ...(study.goals && { goals: judgeGoals(results, study.goals) }),
    ...(study.keepsDownloads && { downloadsMs: downloadsOf(results) }),
    ...(study.example && { example: exampleOf(folder ? firstBundle(folder, study.example) : bundle!) }),
  };
  return {
    findings,
    results,
    ...(folder && { table: readFileSync(join(folder, studyFiles.table), 'utf8') }),
  };
}

function judgeGoals(results: StudyResults, goals: NonNullable<ScenarioStudy['goals']>) {
  const variants = results.variants.map((variant) => ({
    ...variant,
    plan: { ...variant.plan, expect: { ...variant.plan.expect, variants: [...goals] } },
  }));
  return analyse({ ...results, variants }).expectations.slice(0, goals.length);
}

const downloadsOf = ({ variants }: StudyResults) =>
  Object.fromEntries(
    variants.map(({ name, runs }) => [
      name,
      runs.flatMap(({ downloads }) =>
        downloads.flatMap(({ finished }) => finished.map(({ tookMs }) => tookMs)),
      ),
    ]),
  );

const linesOf = <Line>(path: string): Line[] =>
  readFileSync(path, 'utf8')
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));

function firstBundle(folder: string, variant: string): string {
  const rows = linesOf<{ variant: string; bundle: string }>(join(folder, studyFiles.rows));
  return join(folder, rows.find((row) => row.variant === variant)!.bundle);
}

function exampleOf(bundle: string): NonNullable<Findings['example']> {
  const sinceReady = <Line extends { atMs: number }>(file: string) =>
    linesOf<Line>(join(bundle, file)).filter(({ atMs }) => atMs >= 0);
  const series: Record<string, [number, number][]> = {};
  for (const { atMs, slot, metrics, torrents } of sinceReady<RunSample>(bundleFiles.samples)) {
    const values = { ...metrics, ...(torrents[0] && { haveBytes: torrents[0].haveBytes }) };
    for (const [metric, value] of Object.entries(values)) {
      series[`${slot} ${metric}`] ??= [];
      series[`${slot} ${metric}`]!.push([Math.round(atMs), value]);
    }
  }
  return { events: sinceReady<RunEvent>(bundleFiles.events), series };
}

export function runBenchmark(name: string, { args }: Benchmark): Measurement {
  const { stdout, passed } = outputOf(process.execPath, ['tools/bench/main.ts', name, ...args]);
  if (!args.includes('--json'))
    return { findings: { passed, output: `\`\`\`text\n${stdout.trim()}\n\`\`\`` } };
  const json: Race | NonNullable<Findings['rows']> = JSON.parse(stdout);
  if (!('sides' in json)) return { findings: { passed, rows: json, output: tableOf(json) } };
  const rows = json.sides.map(({ name, version, seconds, cpuSeconds, memoryMegabytes }) => ({
    name,
    version,
    seconds,
    cpuSeconds,
    memoryMegabytes,
  }));
  const runs = json.sides.flatMap(({ name: variant, secondsByRound }) =>
    secondsByRound.map((seconds, at) => ({
      variant,
      repeat: at + 1,
      downloadLast: Math.round(1_000 * seconds),
    })),
  );
  return { findings: { passed, rows, output: tableOf(rows) }, table: toCsv(runs) };
}

function tableOf(rows: NonNullable<Findings['rows']>): string {
  const cell = (value: unknown) => String(typeof value === 'number' ? Number(value.toPrecision(3)) : value);
  return markdownTable([Object.keys(rows[0]!), ...rows.map((row) => Object.values(row).map(cell))]);
}
