/** Entry point of `npm run results`. */
import { rmSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '@skep/contract/unknown-values';
import { currentCommit, readRecord, root, saveData } from './data.ts';
import { runBenchmark, runScenario } from './measure.ts';
import { describeStudy, writeBenchmarkPage, writeResultsPage } from './pages.ts';
import { classes, commandOf, studies } from './studies.ts';

const namesIn = (wanted: string) =>
  Object.keys(studies).filter((name) => name === wanted || studies[name]!.class === wanted);

const USAGE = `Usage: npm run results -- (CLASS | STUDY)... [--fresh] [--repeats N]

Runs studies, and writes their data and pages to docs/results/ and tools/bench/RESULTS.md. It skips the studies
that have passed at this commit, so you can interrupt it and start it again. The runs stay in runs/results/.

  --fresh       Run the studies again, even if they have passed at this commit.
  --repeats N   Try the scenarios with another number of repeats. Do not commit such data.

Only the class "simulated" can run beside other work. The others need an idle computer and root, Docker, the
tools of test/kubernetes, etcd, etcdctl, Go, Mininet, Chromium, aria2, qBittorrent and libtorrent.

${classes.map((name) => `${name}: ${namesIn(name).join(', ')}`).join('\n\n')}`;

const { values, positionals } = parseArgs({
  options: { fresh: { type: 'boolean' }, repeats: { type: 'string' }, help: { type: 'boolean', short: 'h' } },
  allowPositionals: true,
});
if (values.help || positionals.length === 0 || positionals.some((name) => namesIn(name).length === 0)) {
  console.log(USAGE);
  process.exit(values.help ? 0 : 2);
}
const commit = currentCommit();

/** Returns what happened to the study. */
function renew(name: string): string {
  const study = studies[name]!;
  const more = values.repeats === undefined || 'args' in study ? [] : ['--repeats', values.repeats];
  const command = [commandOf(name), ...more].join(' ');
  const old = readRecord(name);
  if (!values.fresh && old?.passed && old.commit === commit && old.command === command) return 'kept';
  // `skep run` reuses the runs that it finds, so each commit needs its own folder.
  const out = join(root, 'runs/results', commit, name);
  if (values.fresh) rmSync(out, { recursive: true, force: true });
  console.error(`\n${command}`);
  const startMs = Date.now();
  const { findings, table, results } =
    'args' in study ? runBenchmark(name, study) : runScenario(study, out, more);
  const record = {
    command,
    commit,
    date: new Date().toISOString().slice(0, 10),
    machine: `${availableParallelism()} cores (${cpus()[0]?.model}) with Node ${process.versions.node}`,
    seconds: Math.round((Date.now() - startMs) / 1_000),
    ...findings,
    ...(results && describeStudy(name, results)),
  };
  saveData(name, record, table);
  writeResultsPage();
  writeBenchmarkPage();
  return findings.passed ? 'passed' : 'DID NOT PASS';
}

const lines = [...new Set(positionals.flatMap(namesIn))].map((name) => {
  const startMs = Date.now();
  let outcome: string;
  try {
    outcome = renew(name);
  } catch (error) {
    outcome = `COULD NOT RUN: ${messageOf(error)}`;
  }
  if (outcome !== 'passed' && outcome !== 'kept') process.exitCode = 1;
  const line = `${name.padEnd(20)} ${((Date.now() - startMs) / 60_000).toFixed(1).padStart(5)} min  ${outcome}`;
  console.error(line);
  return line;
});
console.log(`\nAt commit ${commit}:\n${lines.join('\n')}`);
