/** Writes the pages in docs/results, and the benchmark page. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { measuredNames, metricNamed } from '@skep/contract';
import {
  analyse,
  formatEstimate,
  overviewText,
  renderCharts,
  type StudyResults,
  type StudySummary,
} from '@skep/experiments';
import { compareRunners, compareWithOthers, runnerStudies } from './comparisons.ts';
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
const paragraph = (text: string) => wrap(text.replace(/\s+/g, ' '));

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
  const figures = renderCharts(results, summary);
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
  const text = paragraph(study.text);
  if (record === undefined)
    return [`## ${heading}`, text, `Run \`npm run results -- ${name}\` to measure it.`];
  const origin = originOf(record, study.class === 'simulated');
  return [`## ${heading}`, text, record.output, ...unmetGoalsOf(record).map(wrap), ...origin];
}

/** The studies of this topic run the same scenario, so they share one table. */
function runnersSection(): string[] {
  const { table, conclusion } = compareRunners();
  const origins = Object.entries(runnerStudies).flatMap(([name, runner]) => {
    const [command, origin] = originOf(readRecord(name)!, studies[name]!.class === 'simulated');
    return [
      wrap(`**${runner}.** ${origin} See the [runs](data/${name}.csv) and their [plot](${name}.svg).`),
      command!,
    ];
  });
  return [
    paragraph(`Can you trust a result from the simulator? We ran [one scenario](../../scenarios/fidelity.yaml) on three
      runners. Three leeches download a file while the ring's leader crashes or freezes, or while the links lose 5 % of
      their packets. The table has the medians, with 95 % intervals in brackets.`),
    markdownTable(table),
    '## Conclusion',
    paragraph(`**${conclusion}**`),
    paragraph(`So use the simulator where the rate of a link or a timeout sets the time. Measure on your real runner where
      the time depends on starting or stopping a machine, because the simulator only assumes those times.`),
    paragraph(`This check has limits. All three runners modelled the links in software, so it says nothing about real TCP
      under loss. For that, use \`cluster.shaping: kernel\`. To check your own scenario, run \`skep study fidelity\`.`),
    '## The data',
    ...origins,
  ];
}

function sectionsOf(topic: string): (string | undefined)[] {
  if (topic === 'runners') return runnersSection();
  return Object.entries(studies).flatMap(([name, study]) => {
    if ('topic' in study) return study.topic === topic ? sectionOf(name, study) : [];
    return study.section?.topic === topic ? benchmarkSection(name, study, study.section.heading) : [];
  });
}

/** Writes a page for each topic, and their index. */
export function writeTopicPages(): void {
  for (const [topic, title] of Object.entries(topics))
    writePage(join(pagesFolder, `${topic}.md`), [`# ${title}`, ...sectionsOf(topic)]);
  // The last two pages have the output of `npm run bench -- verdicts` and of `npm run conformance`.
  const pages = Object.entries({
    ...topics,
    verdicts: 'How often a verdict is wrong',
    conformance: 'Eight BitTorrent clients under `skep torrent check`',
  });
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
  const { table, conclusion } = compareWithOthers();
  writePage(join(root, 'tools/bench/RESULTS.md'), [
    '# Benchmark results',
    paragraph(`Each figure in this table is Skep's, divided by that of another program in the same run. **Below 1, Skep
      needs less. Above 1, it is behind.** Absolute figures depend on the machine, and are in the sections below.`),
    markdownTable(table),
    paragraph(conclusion),
    '`npm run bench -- --help` lists further benchmarks.',
    ...sections,
  ]);
}
