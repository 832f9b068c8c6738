/** Writes docs/results/README.md with its plots, and the benchmark page. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { analyse, renderCharts, type StudyResults, type StudySummary } from '@skep/experiments';
import { compareRunners, compareWithOthers, runnerStudies } from './comparisons.ts';
import { type Findings, pagesFolder, readRecord, readTable, root, type StudyRecord } from './data.ts';
import { type Benchmark, type ScenarioStudy, studies, topics } from './studies.ts';

const NOTICE = '<!-- Written by npm run results. Do not edit. -->';
const places = { sim: '', process: ' on processes', docker: ' in Docker', kubernetes: ' on Kubernetes' };

export function markdownTable([headings = [], ...rows]: readonly string[][]): string {
  return [headings, headings.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

const wrap = (text: string, width = 110) =>
  text.trim().replace(new RegExp(`(?=.{${width + 1}})(.{1,${width}}) `, 'g'), '$1\n');
const paragraph = (text: string) => wrap(text.replace(/\s+/g, ' '));

function writePage(path: string, blocks: readonly (string | undefined)[]): void {
  writeFileSync(path, `${[...blocks.filter(Boolean), NOTICE].join('\n\n')}\n`);
}

/** Writes the study's main figure, if it has one. */
function writeFigure(name: string, results: StudyResults, summary: StudySummary): void {
  const figures = renderCharts(results, summary);
  const metric = summary.keyMetrics[0]?.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  const { figure = 'overview' } = studies[name] as ScenarioStudy;
  const svg = figures.get(`${figure}.svg`) ?? figures.get(`${metric}.svg`) ?? [...figures.values()][0];
  if (svg !== undefined) writeFileSync(join(pagesFolder, `${name}.svg`), svg);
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

/** Writes a study's figure, and returns its question and the answer for its first metric. */
export function describeStudy(name: string, results: StudyResults): Pick<Findings, 'question' | 'output'> {
  const summary = analyse(results);
  writeFigure(name, results, summary);
  // The other warnings are about single runs, or about methods that the page explains once.
  const aboutLoad = summary.warnings.filter((warning) => warning.includes('starved'));
  return { question: summary.question, output: [summary.sentence.split('\n')[0], ...aboutLoad].join(' ') };
}

const commitOf = ({ commit, machine }: StudyRecord, isSimulated: boolean) =>
  isSimulated ? `commit \`${commit}\`` : `commit \`${commit}\`, ${machine}`;

/** Links to the scenario, the plot and the runs of a study, followed by its origin. */
function sourcesOf(name: string): string {
  const { scenario, runner } = studies[name] as ScenarioStudy;
  const runs = readTable(name).length;
  const parts = [
    `[${name}](../../${scenario})`,
    ...(existsSync(join(pagesFolder, `${name}.svg`)) ? [`[plot](${name}.svg)`] : []),
    `${runs > 0 ? `[${runs} runs](data/${name}.csv)` : 'one run'}${places[runner]}`,
    commitOf(readRecord(name)!, runner === 'sim'),
  ];
  return parts.join(', ');
}

const listItem = (text: string) => `- ${wrap(text, 108).replaceAll('\n', '\n  ')}`;

function itemOf(name: string): string {
  const record = readRecord(name);
  if (record === undefined) return listItem(`Run \`npm run results -- ${name}\` to measure ${name}.`);
  const failure = record.passed ? [] : ['**The study has not passed.**'];
  const answer = [...failure, record.output, ...unmetGoalsOf(record)].join(' ');
  return listItem(`**${record.question}** ${answer} (${sourcesOf(name)})`);
}

function benchmarkSection(name: string, study: Benchmark): (string | undefined)[] {
  const record = readRecord(name);
  const text = paragraph(study.text);
  if (record === undefined) return [`## ${name}`, text, `Run \`npm run results -- ${name}\` to measure it.`];
  const place = study.class === 'simulated' ? 'in the simulator' : `on ${record.machine}`;
  return [
    `## ${name}`,
    text,
    record.output,
    ...unmetGoalsOf(record).map((sentence) => wrap(sentence)),
    `\`\`\`sh\n${record.command}\n\`\`\``,
    `Measured at commit \`${record.commit}\` on ${record.date}, ${place}.`,
  ];
}

/** The studies of this topic run the same scenario, so they share one table. */
function runnersSection(): string[] {
  const { table, conclusion } = compareRunners();
  return [
    paragraph(`Three leeches download a file while the ring's leader crashes or freezes, or while the links lose 5 % of
      their packets. The table has the medians, with 95 % intervals in brackets.`),
    markdownTable(table),
    paragraph(`**${conclusion}** So measure on your real runner where a time depends on starting or stopping a machine.
      All three runners modelled the links in software. To check your own scenario, run \`skep study fidelity\`.`),
    Object.keys(runnerStudies)
      .map((name) => listItem(sourcesOf(name)))
      .join('\n'),
  ];
}

function sectionOf(topic: string): string[] {
  if (topic === 'runners') return runnersSection();
  const names = Object.entries(studies).flatMap(([name, study]) =>
    'topic' in study && study.topic === topic ? name : [],
  );
  return [names.map(itemOf).join('\n')];
}

export function writeResultsPage(): void {
  writePage(join(pagesFolder, 'README.md'), [
    '# Results',
    paragraph(`Each study below answers one question. Its scenario explains the setup, its plot compares the variants, and
      its table of runs has all metrics. The [report](../report/README.md) says what the results mean. Other pages
      [compare Skep's speed with other programs](../../tools/bench/RESULTS.md), and [test its checks](checks.md).`),
    paragraph(`Unless it says otherwise, a study has met the expectations in its scenario, which include any published figure that it
      tests. The figures are medians over the runs. With fewer than ten runs, their
      [intervals](../how-to/run-a-study.md#what-the-intervals-mean) are rough. A study has run in the
      [simulator](../explanation/simulation.md), which only models TCP, unless it names a runner. To repeat one, run
      \`npm run results -- NAME\`. For its full report, run its scenario with \`npx skep run\`.`),
    ...Object.entries(topics).flatMap(([topic, title]) => [`## ${title}`, ...sectionOf(topic)]),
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
