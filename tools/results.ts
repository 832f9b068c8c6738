/**
 * Writes docs/results/. Usage: `npm run results -- [NAME | FOLDER]...`
 *
 * A name runs scenarios/NAME.yaml. A folder holds a finished study or run of a shipped scenario. Without
 * arguments, the script runs every scenario that the simulator supports, except for the long studies.
 */
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { metricNamed, type ScenarioPlan } from '@skep/contract';
import { analyse, formatEstimate, overviewText, planStudy, type StudySummary } from '@skep/experiments';
import { readResults } from '@skep/experiments/node';

const root = join(import.meta.dirname, '..');
const pages = join(root, 'docs/results');
const NOTICE = '<!-- Written by npm run results. Do not edit. -->';
/** These studies take long, so they run only by name. */
const longStudies = ['reputation'];

const shipped = new Map(
  readdirSync(join(root, 'scenarios'))
    .filter((file) => file.endsWith('.yaml'))
    .map((file): [string, ScenarioPlan] => {
      const text = readFileSync(join(root, 'scenarios', file), 'utf8');
      const { name, variants } = planStudy(text, { seed: '1', runner: 'sim', version: '' });
      return [name, variants[0]!.plan];
    }),
);

/** Runs a command and returns its JSON result. A failed study has a result too. */
function skep<Result>(...args: string[]): Result {
  const { stdout } = spawnSync(process.execPath, [join(root, 'cli/bin/skep.js'), ...args, '--json'], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
    maxBuffer: Infinity,
  });
  return JSON.parse(stdout || '{}');
}

function runnerOf({ runners = ['sim'] }: ScenarioPlan): string {
  return runners.includes('sim') ? 'sim' : runners[0]!;
}

/** Runs a shipped scenario and returns the folder with its results. */
function run(plan: ScenarioPlan, out: string): string {
  const args = ['run', join(root, `scenarios/${plan.name}.yaml`), '--runner', runnerOf(plan), '--out', out];
  const { bundle, folder = bundle } = skep<{ bundle?: string; folder?: string }>(...args);
  if (folder === undefined) throw new Error(`${plan.name} left no results. See the messages above.`);
  return folder;
}

/** Copies the main figure and those that compare clients. Returns their file names. */
function copyFigures(name: string, folder: string, summary: StudySummary, scratch: string): string[] {
  const args = ['study', 'report', folder, '--out', join(scratch, 'report.html'), '--figures', scratch];
  const { figures } = skep<{ figures: string[] }>(...args);
  const metric = summary.keyMetrics[0]?.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  const main =
    figures.find((path) => basename(path, '.svg') === (summary.overview ? 'overview' : metric)) ?? figures[0];
  return figures
    .filter((path) => path === main || basename(path).startsWith('client-'))
    .map((path) => {
      const file = path === main ? `${name}.svg` : `${name}-${basename(path)}`;
      copyFileSync(path, join(pages, file));
      return file;
    });
}

/** Runs on real machines cannot be repeated exactly, so their report and table are kept. Returns the links. */
function copyReport(name: string, folder: string, scratch: string): string {
  copyFileSync(join(scratch, 'report.html'), join(pages, `${name}.html`));
  copyFileSync(join(folder, 'runs.csv'), join(pages, `${name}.csv`));
  return `See the [full report](${name}.html) and the [table of runs](${name}.csv).`;
}

function tableOf({ variants, keyMetrics, overview }: StudySummary): string {
  if (overview !== undefined) return markdownTable(overviewText(overview));
  const headings = ['Variant', 'Runs', ...keyMetrics.map((metric) => metricNamed(metric).label)];
  const rows = variants.map(({ name, runs, metrics }) => [
    name,
    String(runs.planned),
    ...keyMetrics.map((metric) => formatEstimate(metrics[metric]?.median, metricNamed(metric).unit)),
  ]);
  return markdownTable([headings, ...rows]);
}

function markdownTable([headings = [], ...rows]: readonly string[][]): string {
  return [headings, headings.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

function wrap(text: string): string {
  return text.trim().replace(/(?=.{111})(.{1,110}) /g, '$1\n');
}

function writePage(name: string, blocks: readonly string[]): void {
  writeFileSync(join(pages, `${name}.md`), `${[...blocks.filter(Boolean), NOTICE].join('\n\n')}\n`);
}

function publish(folder: string, scratch: string): void {
  const results = readResults(folder);
  const { name } = results.variants[0]!.plan;
  const plan = shipped.get(name);
  if (plan === undefined) throw new Error(`${name} is not a shipped scenario. Add it to scenarios/ first.`);
  const summary = analyse(results);
  const file = `scenarios/${name}.yaml`;
  writePage(name, [
    `# ${summary.question}`,
    wrap(plan.description ?? ''),
    `\`\`\`sh\nnpx ${results.command.replace('scenario.yaml', file)}\n\`\`\``,
    '## Answer',
    wrap(`**${summary.headline}** ${summary.sentence}`),
    tableOf(summary),
    ...summary.warnings.map(wrap),
    ...copyFigures(name, folder, summary, scratch).map((figure) => `![Plot of the results](${figure})`),
    runnerOf(plan) === 'sim' ? '' : copyReport(name, folder, scratch),
    `## Expectations in [${name}.yaml](../../${file})`,
    summary.expectations
      .map(({ expectation, outcome, detail }) => wrap(`- **${outcome}**: ${expectation}; ${detail}`))
      .join('\n'),
  ]);
  console.log(`${name}: ${summary.headline}`);
  if (summary.verdict !== 'passed') process.exitCode = 1;
}

function writeIndex(): void {
  const published = [...shipped.values()].filter(({ name }) => existsSync(join(pages, `${name}.md`)));
  writePage('README', [
    '# Results',
    wrap(
      'Each page answers the question of one file in [scenarios/](../../scenarios). The tables show medians ' +
        'over the runs, with [95 % intervals](../explanation/statistics.md) in brackets.',
    ),
    published.map(({ name, question = name }) => `- [${question}](${name}.md)`).join('\n'),
    wrap(
      '`npm run results` runs the simulated scenarios and writes these pages again. ' +
        `It skips the long studies (${longStudies.join(', ')}). To update one page, ` +
        'add the name of its scenario or the folder of a finished study.',
    ),
  ]);
}

const requested = process.argv.slice(2);
const simulated = [...shipped.values()]
  .filter((plan) => runnerOf(plan) === 'sim' && !longStudies.includes(plan.name))
  .map(({ name }) => name);
mkdirSync(pages, { recursive: true });
for (const source of requested.length > 0 ? requested : simulated) {
  // `skep run` would reuse the runs of older code if the folder were not new.
  const scratch = mkdtempSync(join(tmpdir(), 'skep-results-'));
  try {
    const plan = shipped.get(source);
    publish(plan === undefined ? source : run(plan, scratch), scratch);
    writeIndex();
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
