/** Computes the report's numbers from the saved results, and gives them to Typst, which lays out report.typ. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NodeCompiler } from '@myriaddreamin/typst-ts-node-compiler';
import { ClusterSpec, isRunMetric, metricNamed } from '@skep/contract';
import { estimate, formatEstimate, formatValue } from '@skep/experiments';
import { readRecord, readTable, root } from '../results/data.ts';
import { studies } from '../results/studies.ts';

export const reportFolder = join(root, 'docs/report');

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
  /** The claims that the data contradict. The PDF marks them in red. */
  readonly contradicted: readonly string[];
}

/** The numbers of peers for which the report gives AWS costs. */
const costedPeers = [5, 1_000];

/** Throws with Typst's messages if the text names a missing number. `tableOf` returns a study's runs. */
export function buildReport(tableOf = readTable): Report {
  const records = Object.keys(studies).flatMap((name) => {
    const record = readRecord(name);
    return record
      ? [[name, { ...record, class: studies[name]!.class, ...summarise(tableOf(name)) }] as const]
      : [];
  });
  const data = {
    studies: Object.fromEntries(records),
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
  const newestMs = Math.max(...records.map(([, { date }]) => Date.parse(date)));
  return {
    pdf: compiler.pdf(document, { creationTimestamp: newestMs / 1_000 }),
    pages: document.numOfPages,
    numbers: compiler.query(document, { selector: '<number>', field: 'value' }),
    contradicted: compiler.query(document, { selector: '<contradicted>', field: 'value' }),
  };
}

function summarise(rows: readonly Record<string, string>[]) {
  const metrics = Object.keys(rows[0] ?? {}).filter(isRunMetric);
  const variants = [...Map.groupBy(rows, ({ variant }) => variant!)].map(([variant, runs]) => [
    variant,
    Object.fromEntries(
      metrics.flatMap((metric) => {
        const values = runs.filter((run) => run[metric] !== '').map((run) => Number(run[metric]));
        if (values.length === 0) return [];
        const [median, { unit }] = [estimate(values), metricNamed(metric)];
        const texts = { short: formatValue(median.value, unit), long: formatEstimate(median, unit) };
        return [[metric, { ...median, ...texts, values }]];
      }),
    ),
  ]);
  return { runs: rows.length, variants: Object.fromEntries(variants) };
}

function costOf(peers: number) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-report-'));
  try {
    const spec = join(folder, 'spec.yaml');
    writeFileSync(spec, `peers: ${peers}\n`);
    const args = [join(root, 'cli/bin/skep.js'), 'aws', 'cost', spec, '--region', 'us-east-1', '--json'];
    return { peers, ...JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
