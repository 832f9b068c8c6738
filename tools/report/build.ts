/** Computes the report's numbers from its data, and gives them to Typst, which lays out docs/report/report.typ. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NodeCompiler } from '@myriaddreamin/typst-ts-node-compiler';
import { ClusterSpec, isRunMetric, metricNamed } from '@skep/contract';
import { estimate, formatEstimate, formatValue } from '@skep/experiments';
import { readOrigins, readTable, reportFolder, resultOf, root } from './data.ts';
import { studies } from './studies.ts';

/** A number that the report prints, as the document itself records it. */
export interface PrintedNumber {
  readonly study: string;
  readonly variant: string;
  readonly metric: string;
  readonly text: string;
}

export interface Report {
  readonly pdf: Buffer;
  readonly pages: number;
  readonly numbers: readonly PrintedNumber[];
}

/** The numbers of peers in the table of AWS costs. */
const costedPeers = [5, 50, 1_000];

/**
 * Throws with Typst's messages if the text names a missing number, or makes a claim that the data contradict.
 * `tableOf` returns a study's runs.
 */
export function buildReport(tableOf = readTable): Report {
  const origins = readOrigins();
  const data = {
    studies: mapValues(studies, (_, name) => ({ ...origins[name]!, ...summarise(tableOf(name)) })),
    settings: ClusterSpec.parse({ name: 'report' }),
    costs: costedPeers.map(costOf),
  };
  // JSON has no infinity, so an unfinished time becomes `null`.
  const compiler = NodeCompiler.create({ workspace: root, inputs: { data: JSON.stringify(data) } });
  const compiled = compiler.compile({ mainFilePath: join(reportFolder, 'report.typ') });
  const document = compiled.result;
  if (document === null) {
    const problems = compiler.fetchDiagnostics(compiled.takeDiagnostics()!);
    throw new Error(
      problems.map(({ path, range, message }) => `${path}:${range?.start.line + 1}: ${message}`).join('\n'),
    );
  }
  const newestMs = Math.max(...Object.values(origins).map(({ date }) => Date.parse(date)));
  return {
    pdf: compiler.pdf(document, { creationTimestamp: newestMs / 1_000 }),
    pages: document.numOfPages,
    numbers: compiler.query(document, { selector: '<number>', field: 'value' }),
  };
}

function mapValues<From, To>(object: Record<string, From>, map: (value: From, key: string) => To) {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
}

function summarise(rows: readonly Record<string, string>[]) {
  const metrics = Object.keys(rows[0]!).filter(isRunMetric);
  const byVariant = Object.groupBy(rows, ({ variant }) => variant!);
  const variants = mapValues(byVariant, (runs = []) =>
    Object.fromEntries(
      metrics.flatMap((metric) => {
        const values = runs.filter((run) => run[metric] !== '').map((run) => Number(run[metric]));
        if (values.length === 0) return [];
        const [median, { unit }] = [estimate(values), metricNamed(metric)];
        const texts = { short: formatValue(median.value, unit), long: formatEstimate(median, unit) };
        return [[metric, { ...median, ...texts, values }]];
      }),
    ),
  );
  return { runs: rows.length, passed: rows.filter(({ verdict }) => verdict === 'passed').length, variants };
}

function costOf(peers: number) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-report-'));
  try {
    const spec = join(folder, 'spec.yaml');
    writeFileSync(spec, `peers: ${peers}\n`);
    return { peers, ...resultOf<object>('cli/bin/skep.js', ['aws', 'cost', spec, '--region', 'us-east-1']) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
