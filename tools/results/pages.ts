/** Writes the pages in docs/results, and the benchmark page. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { measuredNames, metricNamed } from '@skep/contract';
import {
  analyse,
  formatEstimate,
  overviewText,
  renderFigures,
  type StudyResults,
  type StudySummary,
} from '@skep/experiments';
import { type Findings, pagesFolder, readRecord, readTable, root, type StudyRecord } from './data.ts';
import { type Benchmark, type ScenarioStudy, studies, topics } from './studies.ts';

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
    formatEstimate(variants[at]!.metrics[metric]?.median, metricNamed(metric));
  const measures = results.variants.map(({ plan }) => measuredNames(plan));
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
  const { figure = 'overview' } = studies[name] as ScenarioStudy;
  const main = [`${figure}.svg`, `${metric}.svg`, ...figures.keys()].find((file) => figures.has(file));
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

/** Writes a study's figures, and returns its question and its answer as Markdown. */
export function describeStudy(
  name: string,
  findings: Findings,
  results: StudyResults,
): Pick<Findings, 'question' | 'output'> {
  const summary = analyse(results);
  const goals = findings.goals?.map(({ expectation, outcome, detail }) =>
    wrap(`- **${goalOutcomes[outcome]}**: ${expectation}; ${detail}`),
  );
  const unmet = summary.expectations
    .filter(({ outcome }) => outcome !== 'passed')
    .map(({ expectation, outcome, detail }) => wrap(`- **${outcome}**: ${expectation}; ${detail}`));
  // The index says once for all studies that few runs give rough intervals.
  const warnings = summary.warnings.filter((warning) => !warning.includes('--repeats'));
  const blocks = [
    wrap(results.variants[0]!.plan.description ?? ''),
    wrap(`**${[summary.headline, ...unmetGoalsOf(findings)].join(' ')}**`),
    unmet.join('\n'),
    wrap(summary.sentence),
    tableOf(results, summary),
    ...warnings.map(wrap),
    ...writeFigures(name, results, summary).map((figure) => `![Plot of the results](${figure})`),
    goals && 'Goals that the study does not enforce:',
    goals?.join('\n'),
  ];
  return { question: summary.question, output: blocks.filter(Boolean).join('\n\n') };
}

function sectionOf(name: string, { scenario, runner }: ScenarioStudy): (string | undefined)[] {
  const record = readRecord(name);
  if (record === undefined) return [`## ${name}`, `Run \`npm run results -- ${name}\` to measure it.`];
  const [command, origin] = originOf(record, runner === 'sim');
  const table = readTable(name).length > 0 ? ` and [runs](data/${name}.csv)` : '';
  return [
    `## ${record.question}${places[runner]}`,
    record.output,
    command,
    wrap(`${origin} See the [scenario](../../${scenario})${table}.`),
  ];
}

function benchmarkSection(name: string, study: Benchmark, heading = name): (string | undefined)[] {
  const record = readRecord(name);
  const text = wrap(study.text.replace(/\s+/g, ' '));
  if (record === undefined)
    return [`## ${heading}`, text, `Run \`npm run results -- ${name}\` to measure it.`];
  const unmet = unmetGoalsOf(record).map((sentence) => wrap(`**${sentence}**`));
  return [`## ${heading}`, ...unmet, text, ...originOf(record, study.class === 'simulated'), record.output];
}

/** Writes a page for each topic, and their index. */
export function writeTopicPages(): void {
  for (const [topic, title] of Object.entries(topics)) {
    const sections = Object.entries(studies).flatMap(([name, study]) => {
      if ('topic' in study) return study.topic === topic ? sectionOf(name, study) : [];
      return study.section?.topic === topic ? benchmarkSection(name, study, study.section.heading) : [];
    });
    writePage(join(pagesFolder, `${topic}.md`), [`# ${title}`, ...sections]);
  }
  // `npm run conformance` writes the last page.
  const pages = Object.entries({ ...topics, conformance: 'Eight BitTorrent clients under `skep check`' });
  writePage(join(pagesFolder, 'README.md'), [
    '# Results',
    wrap(
      'Each study answers one question, and names its command and the commit of its data. A run passes if it meets the ' +
        "expectations in the study's scenario. The tables show medians over the runs, with " +
        '[95 % intervals](../explanation/statistics.md) in brackets. With fewer than ten runs, the intervals are rough. ' +
        'The [report](../report/README.md) and the [benchmark page](../../tools/bench/RESULTS.md) use the same data.',
    ),
    pages.map(([topic, title]) => `- [${title}](${topic}.md)`).join('\n'),
    '`npm run results -- --help` explains how to measure them again.',
  ]);
}

export function writeBenchmarkPage(): void {
  const sections = Object.entries(studies).flatMap(([name, study]) =>
    'args' in study ? benchmarkSection(name, study) : [],
  );
  writePage(join(root, 'tools/bench/RESULTS.md'), [
    '# Benchmark results',
    wrap(
      'Absolute figures depend on the machine and its load, so compare figures from the same run. ' +
        '`npm run bench -- --help` lists further benchmarks.',
    ),
    ...sections,
  ]);
}
