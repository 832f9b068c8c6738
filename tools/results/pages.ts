/** Writes the pages in docs/results, and the benchmark page. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { metricNamed } from '@skep/contract';
import {
  analyse,
  formatEstimate,
  overviewText,
  renderFigures,
  type StudyResults,
  type StudySummary,
} from '@skep/experiments';
import { type Findings, pagesFolder, readRecord, root, type StudyRecord } from './data.ts';
import { type ScenarioStudy, studies } from './studies.ts';

const NOTICE = '<!-- Written by npm run results. Do not edit. -->';
const places = {
  sim: '',
  process: ' (on processes)',
  docker: ' (in Docker)',
  kubernetes: ' (on Kubernetes)',
};
const goalOutcomes = { passed: 'met', failed: 'missed', 'not-judged': 'not shown' };

export function markdownTable([headings = [], ...rows]: readonly string[][]): string {
  return [headings, headings.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

const wrap = (text: string) => text.trim().replace(/(?=.{111})(.{1,110}) /g, '$1\n');

function writePage(path: string, blocks: readonly (string | undefined)[]): void {
  writeFileSync(path, `${[...blocks.filter(Boolean), NOTICE].join('\n\n')}\n`);
}

const originOf = ({ command, commit, date, machine }: StudyRecord, isSimulated: boolean) => [
  `\`\`\`sh\n${command}\n\`\`\``,
  `Measured at commit \`${commit}\` on ${date}, ${isSimulated ? 'in the simulator' : `on ${machine}`}.`,
];

function tableOf(results: StudyResults, { variants, keyMetrics, overview }: StudySummary): string {
  if (overview !== undefined) return markdownTable(overviewText(overview));
  const cell = (at: number, metric: (typeof keyMetrics)[number]) =>
    formatEstimate(variants[at]!.metrics[metric]?.median, metricNamed(metric).unit);
  const measures = results.variants.map(({ plan }) => plan.measure ?? []);
  if (new Set(measures.map(String)).size > 1) {
    const rows = variants.flatMap(({ name }, at) =>
      measures[at]!.map((metric) => [name, metricNamed(metric).label, cell(at, metric)]),
    );
    return markdownTable([['Variant', 'Metric', `Median of ${results.repeats} runs`], ...rows]);
  }
  return markdownTable([
    ['Variant', 'Runs', ...keyMetrics.map((metric) => metricNamed(metric).label)],
    ...variants.map(({ name, runs }, at) => [
      name,
      String(runs.planned),
      ...keyMetrics.map((metric) => cell(at, metric)),
    ]),
  ]);
}

/** Writes the main figure and those that compare groups. Returns their file names. */
function writeFigures(name: string, results: StudyResults, summary: StudySummary): string[] {
  const figures = renderFigures(results, summary);
  const metric = summary.keyMetrics[0]?.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  const main = ['overview.svg', `${metric}.svg`, ...figures.keys()].find((file) => figures.has(file));
  return [...figures]
    .filter(([file]) => file === main || file.startsWith('group-'))
    .map(([file, svg]) => {
      const own = file === main ? `${name}.svg` : `${name}-${file}`;
      writeFileSync(join(pagesFolder, own), svg);
      return own;
    });
}

/** Returns the names of the lines, such as `drag: 9.1 ms (budget: 8)`, that have a figure above their budget. */
function overBudget(output: string): string[] {
  const numbersOf = (text: string) =>
    text
      .replaceAll(/,(?=\d)/g, '')
      .match(/\d[\d.]*/g)!
      .map(Number);
  return [...output.matchAll(/^(.*?): (.*)\(budget: (.*)\)$/gm)]
    .filter(([, , figures, budget]) => Math.max(...numbersOf(figures!)) > numbersOf(budget!)[0]!)
    .map(([, name]) => name!);
}

/** Returns a sentence for the goals that were missed, and one for those that the runs cannot decide. */
export function unmetGoalsOf({ goals = [], rows = [], output = '' }: Findings): string[] {
  const named = (wanted: string) =>
    goals.filter(({ outcome }) => outcome === wanted).map(({ expectation }) => expectation);
  const slow = rows.filter(({ slowest, goal }) => Number(Number(slowest).toPrecision(3)) > Number(goal));
  const sentence = (start: string, names: readonly unknown[]) =>
    names.length === 0 ? [] : `${start}: ${names.join('; ')}.`;
  return [
    sentence('Skep misses these goals', [...named('failed'), ...slow.map(({ name }) => name)]),
    sentence('Skep exceeds these budgets', overBudget(output)),
    sentence('The runs do not show that Skep meets these goals', named('not-judged')),
  ].flat();
}

export function writeStudyPage(name: string, record: StudyRecord, results: StudyResults): void {
  const { scenario, runner } = studies[name] as ScenarioStudy;
  const summary = analyse(results);
  const goals = record.goals?.map(({ expectation, outcome, detail }) =>
    wrap(`- **${goalOutcomes[outcome]}**: ${expectation}; ${detail}`),
  );
  writePage(join(pagesFolder, `${name}.md`), [
    `# ${summary.question}${places[runner]}`,
    wrap(results.variants[0]!.plan.description ?? ''),
    ...originOf(record, runner === 'sim'),
    '## Answer',
    wrap(`**${[summary.headline, ...unmetGoalsOf(record)].join(' ')}**`),
    wrap(summary.sentence),
    tableOf(results, summary),
    ...summary.warnings.map(wrap),
    ...writeFigures(name, results, summary).map((figure) => `![Plot of the results](${figure})`),
    summary.runs.planned > 1 ? `See the [table of runs](data/${name}.csv).` : '',
    goals && '## Goals that the study does not enforce',
    goals?.join('\n'),
    `## Expectations in [${scenario}](../../${scenario})`,
    summary.expectations
      .map(({ expectation, outcome, detail }) => wrap(`- **${outcome}**: ${expectation}; ${detail}`))
      .join('\n'),
  ]);
}

/** Lists the pages in the order of the studies. Pages that other tools write come last. */
export function writeIndex(): void {
  const present = readdirSync(pagesFolder).filter((file) => file.endsWith('.md') && file !== 'README.md');
  const ordered = Object.keys(studies).map((name) => `${name}.md`);
  const files = new Set([...ordered.filter((file) => present.includes(file)), ...present]);
  const titleOf = (file: string) => /^# (.*)/m.exec(readFileSync(join(pagesFolder, file), 'utf8'))![1];
  writePage(join(pagesFolder, 'README.md'), [
    '# Results',
    wrap(
      'Each page answers one question, and names its command and the commit of its data. The tables show medians ' +
        'over the runs, with [95 % intervals](../explanation/statistics.md) in brackets. The ' +
        '[report](../report/README.md) and the [benchmark page](../../tools/bench/RESULTS.md) use the same data.',
    ),
    [...files].map((file) => `- [${titleOf(file)}](${file})`).join('\n'),
    '`npm run results -- --help` explains how to measure them again.',
  ]);
}

export function writeBenchmarkPage(): void {
  const sections = Object.entries(studies).flatMap(([name, study]) => {
    if (!('args' in study)) return [];
    const record = readRecord(name);
    const text = wrap(study.text.replace(/\s+/g, ' '));
    if (record === undefined)
      return [`## ${name}`, text, `Run \`npm run results -- ${name}\` to measure it.`];
    const unmet = unmetGoalsOf(record).map((sentence) => wrap(`**${sentence}**`));
    return [`## ${name}`, ...unmet, text, ...originOf(record, study.class === 'simulated'), record.output];
  });
  writePage(join(root, 'tools/bench/RESULTS.md'), [
    '# Benchmark results',
    wrap(
      'Absolute figures depend on the machine and its load, so compare figures from the same run. ' +
        '`npm run bench -- --help` lists further benchmarks.',
    ),
    ...sections,
  ]);
}
