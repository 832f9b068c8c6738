/** Writes the scenario file and the bug report of each finding, and reports the result of a hunt. */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import {
  BUNDLE_DATA,
  bundleLog,
  isFallible,
  MERGED_LOG,
  studyFiles,
  timelineCommands,
  type Verdict,
  workloadCommands,
} from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { runWarnings, secretsOfPlan, shellCommand, wasExcused } from '@skep/experiments';
import {
  asSaved,
  crashKey,
  type Finding,
  faultsIn,
  findingInWords,
  findingReport,
  formatNodeLine,
  type Hunt,
  isReleaseToBlame,
  kindsOf,
  listed,
  type NodeLine,
  nameOf,
  passesIn,
  repeats,
  repeatsFor,
  scenarioWith,
  symptomsOf,
  type TrialResult,
  timelineInWords,
  type UsualLines,
} from '@skep/experiments/hunt';
import { recordFinding } from '@skep/experiments/study';
import { problemOf, type TestCase } from '../../basics/junit.ts';
import { writeResultFiles } from '../../basics/result-files.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { Output } from '../../basics/terminal/output.ts';
import { placeOptions } from '../../runners/interface/flags.ts';
import { saving } from '../run/saving.ts';
import { namedFiles } from '../scenario/program-files.ts';
import type { Watch } from '../watch/watch.ts';
import { labelOf } from './hunt-board.ts';
import type { HuntFlags } from './options.ts';

interface Source {
  readonly file: string;
  /** The text as the user wrote it. */
  readonly text: string;
  readonly flags: HuntFlags;
  readonly runner: string;
  readonly usualLines: UsualLines;
  readonly watch: Watch;
}

const BUG_REPORT = 'finding.md';
const MAX_SCRIPT_BYTES = 16 * 1024;

const OVERLOAD =
  'This computer was overloaded during that run, which can cause a failure. Repeat it on an idle one.';

const LOAD_HIDES_BUGS =
  'Load can also hide bugs, because the programs do less work. Hunt again on an idle computer.';

const UNSYNCED =
  'A crash keeps the writes that a program has not synced. To lose them, add `power` to hunt.faults.';
const NO_RESTART =
  'No program restarted, so it could still read from its memory what a full disk had refused. Add `crash` to hunt.faults.';
const MAYBE_FEWER =
  'A fault on one node, such as the leader, may be enough. The hunt tries that if your program prints a metric such as isLeader.';

const UNUSUAL =
  '  These log lines are unusual, because no run without faults had them. They need not be the cause:';

export class HuntReport {
  readonly #hunt: Hunt;
  readonly #source: Source;
  readonly #files = new Map<Finding, string>();

  constructor(hunt: Hunt, source: Source) {
    this.#hunt = hunt;
    this.#source = source;
  }

  get verdict(): Verdict {
    const { findings, results, failedStarts } = this.#hunt;
    if (findings.length > 0) return 'failed';
    return results.length > 1 &&
      faultCounts(results).some(({ happened }) => happened > 0) &&
      failedStarts.length === 0 &&
      results.every(({ record }) => record.verdict === 'passed')
      ? 'passed'
      : 'inconclusive';
  }

  /**
   * Writes a finding's scenario beside the user's file, because its commands start in that folder. Never replaces another
   * file. The bug report goes into the finding's bundle, whose report then leads with the same sentence.
   */
  save(finding: Finding, note: (line: string) => void): void {
    const { file, text } = this.#source;
    const { targets } = this.#hunt;
    const { reruns, run, isInProgress } = finding;
    if (reruns && !isInProgress && !repeats(finding))
      note(
        `It failed in only ${reruns.failed} of ${countOf(reruns.of, 'rerun')}. The hunt keeps it, and looks for a better one.`,
      );
    const isNew = !this.#files.has(finding);
    for (let number = 1; !this.#files.has(finding); number++) {
      const path = `${file.replace(/\.(ya?ml|json)$/, '')}.found-${number}.yaml`;
      if (!existsSync(path)) this.#files.set(finding, path);
    }
    const path = this.#files.get(finding)!;
    const command = this.#command(finding, basename(path));
    const header = [this.#sentence(finding), ...luckWarning(finding), command]
      .map((line) => `# ${line}\n`)
      .join('');
    const bugReport = join(run.bundle!, BUG_REPORT);
    saving(() => {
      recordFinding(run.bundle!, this.#sentence(finding));
      writeFileSync(
        path,
        header + scenarioWith(text, targets.plan, { ...run, timeline: asSaved(run.timeline) }),
      );
      writeFileSync(
        bugReport,
        findingReport(finding, {
          targets,
          command,
          unusualLines: this.#unusualLines(run),
          scripts: this.#scripts(),
        }),
      );
    });
    this.#showFindings();
    if (isNew) note(`  bug report    ${bugReport}`);
  }

  /** Only scripts go into a bug report. Other files that a command names may be keys or hold passwords. */
  #scripts(): Map<string, string> {
    const { plan } = this.#hunt.targets;
    const folder = dirname(this.#source.file);
    const commands = [
      ...Object.values(plan.cluster.groups ?? {}),
      ...timelineCommands(plan),
      ...workloadCommands(plan),
    ];
    const paths = namedFiles(folder, commands).filter(
      (path) =>
        /\.(sh|py|[cm]?js|ts|rb|pl|lua)$/.test(path) && statSync(join(folder, path)).size <= MAX_SCRIPT_BYTES,
    );
    return new Map(paths.map((path) => [path, readFileSync(join(folder, path), 'utf8')]));
  }

  #unusualLines({ bundle, record }: TrialResult): NodeLine[] {
    const logs = (record.logs ?? [])
      .values()
      .map((slot) => [slot, readFileSync(join(bundle!, bundleLog(slot)), 'utf8')] as const);
    const env = secretsOfPlan(this.#hunt.targets.plan);
    return this.#source.usualLines.unusualIn(logs).map((line) => ({ ...line, text: env.hide(line.text) }));
  }

  /** `isComplete` is false if an interrupt or an error has ended the hunt. */
  print(output: Output, isComplete: boolean): void {
    const { findings, results, doubts, targets, failedStarts } = this.#hunt;
    const broken = results.filter(({ phase, record }) => phase === 'baseline' && record.verdict !== 'passed');
    const { name } = targets.plan;
    const verdict = isComplete || findings.length > 0 ? this.verdict : 'inconclusive';
    const unfinished = results.filter(
      (each) =>
        each.record.verdict === 'inconclusive' &&
        !wasExcused(each.record) &&
        !broken.includes(each) &&
        !failedStarts.includes(each),
    );
    const found = findings.map((finding) => {
      const file = this.#files.get(finding)!;
      const { foundInRun, alarms, reruns, run } = finding;
      const command = this.#command(finding, relative('', file));
      const { bundle, wasOverloaded } = run;
      const timeline = run.timeline.map(({ id: _, ...entry }) => entry);
      return {
        summary: this.#sentence(finding),
        foundInRun,
        alarms,
        reruns,
        needsNoFault: timeline.length === 0,
        timeline,
        stages: run.stages,
        isReleaseToBlame: isReleaseToBlame(finding),
        file,
        command,
        bundle,
        bugReport: join(bundle!, BUG_REPORT),
        unusualLines: this.#unusualLines(run),
        wasOverloaded,
      };
    });
    const problems = [
      ...broken.slice(0, 1).map((result) => ({ result, text: this.#whyBroken(result) })),
      ...doubts.map((doubt) => ({ result: doubt.run, text: doubtInWords(doubt) })),
      ...Map.groupBy(failedStarts, ({ record }) => crashKey(record.failedStart!))
        .values()
        .map((runs) => ({
          result: runs[0]!,
          text: `A program failed at its start in ${countOf(runs.length, 'run')}, before any fault had happened. ${runs[0]!.record.problem}`,
        })),
      ...unfinished.slice(0, 1).map((result) => ({
        result,
        text: `${countOf(unfinished.length, 'run')} could not be completed. Run ${result.number}: ${result.record.problem}`,
      })),
    ];
    const blocks: (TestCase & { lines: string[] })[] = [
      ...found.map(({ summary, file, command, bugReport, unusualLines }, index) => ({
        group: name,
        name: basename(file),
        problem: problemOf('failed'),
        lines: [
          summary,
          ...outputOfCheck(findings[index]!),
          ...this.#smallestFault(findings[index]!),
          ...luckWarning(findings[index]!).map((line) => `  ! ${line}`),
          `  scenario      ${file}`,
          `  run it        ${command}`,
          `  bug report    ${bugReport}`,
          ...placesOf(findings[index]!.run),
          ...(unusualLines.length > 0
            ? [UNUSUAL, ...unusualLines.map((line) => `  ${formatNodeLine(line)}`)]
            : []),
        ],
      })),
      ...problems.map(({ result, text }) => ({
        group: name,
        name: labelOf(result),
        problem: problemOf('inconclusive'),
        lines: [...text.split('\n'), ...placesOf(result)],
      })),
      {
        group: name,
        name: 'hunt',
        problem: problemOf(found.length > 0 ? 'passed' : verdict),
        lines: this.#tried(),
      },
    ];
    // A hunt that has ended at its first run has tried nothing.
    if (results.length === 1 && problems.length > 0) blocks.pop();
    for (const { lines } of blocks) for (const line of ['', ...lines]) output.line(printable(line));
    const [problem] = found.length > 0 ? [] : problems;
    const reason = `${isComplete ? '' : 'It ended early. '}${problem?.text ?? this.#tried()[0]}`;
    this.#showFindings();
    this.#source.watch.conclude({ verdict, reason, folder: found[0]?.bundle ?? problem?.result.bundle });
    // The summary already counts the faults that did not happen.
    const missed = new Set(results.flatMap(({ record }) => record.faults.map(({ problem }) => problem)));
    const warnings = runWarnings(
      results.map(({ record }) => ({
        ...record,
        warnings: record.warnings?.filter((text) => !missed.has(text)),
      })),
    );
    if (this.#hunt.isBudgetSpent)
      warnings.push('The hunt ended early, because its next run could have exceeded --instance-hours.');
    for (const warning of warnings) output.line(printable(`  ! ${warning}`));
    output.result({
      verdict,
      isComplete,
      runs: results.length,
      findings: found,
      warnings,
      problems: problems.map(({ result, text }) => ({ message: text, bundle: result.bundle })),
    });
    const cases = blocks.map(({ lines, ...rest }) => ({
      ...rest,
      message: lines[0],
      details: lines.join('\n'),
    }));
    const summary = [...blocks.map(({ lines }) => lines[0]!), ...warnings];
    const lines = blocks.flatMap((block) => [...block.lines, '']);
    saving(() =>
      writeResultFiles(this.#source.flags, { command: 'skep hunt', name, verdict, summary, lines, cases }),
    );
  }

  /** The saved timeline may hit more nodes than the failure needs. A maintainer should know that. */
  #smallestFault({ smallest, run }: Finding): string[] {
    if (smallest === undefined) return [];
    if (smallest !== run.timeline)
      return [`  smallest      It also failed after ${timelineInWords(smallest, this.#hunt.targets)}.`];
    const hitsSeveral = smallest.some((each) => 'fault' in each && each.fault.nodes.length > 1);
    return hitsSeveral && !run.roles?.metrics.length ? [`  smallest      ${MAYBE_FEWER}`] : [];
  }

  #showFindings(): void {
    this.#source.watch.setFindings(this.#hunt.findings.map((finding) => this.#sentence(finding)));
  }

  #sentence(finding: Finding): string {
    return printable(
      secretsOfPlan(this.#hunt.targets.plan).hide(findingInWords(finding, this.#hunt.targets)),
    );
  }

  #command(finding: Finding, file: string): string {
    const { runner, flags } = this.#source;
    const options = [...(flags.image ? ['--image', flags.image] : []), ...placeOptions(flags)];
    if (repeatsFor(finding) > 1) options.push('--repeats', String(repeatsFor(finding)));
    return shellCommand(['skep', 'run', file, '--runner', runner, ...options]);
  }

  #whyBroken({ record }: TrialResult): string {
    const reason = record.problem ?? symptomsOf(record, this.#hunt.targets)[0]!.text;
    if (record.verdict === 'inconclusive')
      return `The run without faults could not be completed, so the hunt did not start.\n  ${reason}`;
    return record.stages
      ? `The rehearsal fails even without faults, so the hunt did not start. \`skep run\` shows its stages.\n  ${reason}`
      : `The test is broken, because it does not pass without faults. Correct it with \`skep run\`.\n  ${reason}`;
  }

  #tried(): string[] {
    const { findings, results, targets, failedStarts, otherRuns, doubts } = this.#hunt;
    const started = results.filter((each) => !failedStarts.includes(each));
    const count = (phase: string) => started.filter((each) => each.phase === phase).length;
    const completed = results.filter(({ record }) => record.verdict !== 'inconclusive');
    const counts = faultCounts(completed);
    const kinds = counts.filter(({ happened }) => happened > 0);
    const untried = kindsOf(targets)
      .map(nameOf)
      .filter((name) => !kinds.some((each) => each.name === name));
    const reasons = counts.flatMap(({ happened, problem }) =>
      happened === 0 && problem ? `                ${problem}` : [],
    );
    const adds = completed.reduce((sum, { record }) => sum + (record.metrics.acknowledged ?? 0), 0);
    const faults = kinds
      .map(({ name, happened, tries }) => `${happened}${happened < tries ? ` of ${tries}` : ''} ${name}`)
      .join(', ');
    const runs = [
      '1 without faults',
      `${count('series')} with a series of short faults`,
      `${count('long')} with a long fault`,
      `${count('random')} with random timelines`,
      ...(count('update') > 0 ? [`${count('update')} with faults during an update`] : []),
      ...(failedStarts.length > 0 ? [`${failedStarts.length} that did not start`] : []),
      ...(otherRuns > 0 ? [`${otherRuns} to examine failures`] : []),
    ];
    const withActions = completed.filter(
      ({ phase, timeline }) => phase !== 'baseline' && timeline.some((each) => 'action' in each),
    );
    const actions = `  actions       among the faults of ${countOf(withActions.length, 'run')}`;
    const possible = new Set(doubts.map(({ symptom }) => symptom.key)).size;
    const outcomes = [
      ...(findings.length > 0 ? [countOf(findings.length, 'finding')] : []),
      ...(possible > 0 ? [countOf(possible, 'possible failure')] : []),
    ];
    const outcome = listed(outcomes) || 'No finding';
    const { length: overloaded } = results.filter(({ wasOverloaded }) => wasOverloaded);
    const mayHideBugs = findings.length === 0 && overloaded > results.length / 2;
    const advice = results.every(({ record }) => record.verdict === 'passed')
      ? ['Other faults may still break the system. Hunt longer with --for, or use another --seed.']
      : [];
    const hasHitPrograms = (kind: string) => targets.arePrograms && kinds.some(({ name }) => name === kind);
    const listsAny = (...names: string[]) => kindsOf(targets).some((kind) => names.includes(nameOf(kind)));
    const sparesWrites = hasHitPrograms('crash') && !listsAny('power');
    const sparesMemory = hasHitPrograms('disk') && !listsAny('crash', 'stop', 'power');
    return [
      `${outcome} in ${countOf(started.length + failedStarts.length + otherRuns, 'run')}: ${listed(runs)}.`,
      ...(faults ? [`  faults        ${faults}`] : []),
      ...(untried.length > 0 ? [`  not tried     ${listed(untried)}`, ...reasons] : []),
      ...(targets.plan.hunt.actions ? [actions] : []),
      ...(targets.plan.workload ? [`  adds          ${adds} acknowledged`] : []),
      ...(sparesWrites ? [UNSYNCED] : []),
      ...(sparesMemory ? [NO_RESTART] : []),
      ...(mayHideBugs ? [`${overloaded} of ${results.length} runs were overloaded. ${LOAD_HIDES_BUGS}`] : []),
      ...advice,
    ];
  }
}

/** How often each kind of fault was tried in these runs, and how often it happened. `problem` explains one that did not. */
function faultCounts(results: readonly TrialResult[]) {
  const all = results.flatMap(({ record, timeline }) => [
    // A run can end at its failure, before its later faults.
    ...faultsIn(timeline)
      .filter(({ atMs, fault }) => !isFallible(fault) && atMs <= (record.durationMs ?? Infinity))
      .map(({ kind }) => ({ name: kind, hasHappened: true, problem: undefined })),
    ...record.faults
      .filter(({ hasHappened, problem }) => hasHappened || problem)
      .map(({ kind, name = kind, hasHappened, problem }) => ({ name, hasHappened, problem })),
  ]);
  return [...Map.groupBy(all, ({ name }) => name)].map(([name, tries]) => ({
    name,
    tries: tries.length,
    happened: tries.filter(({ hasHappened }) => hasHappened).length,
    problem: tries.find(({ problem }) => problem)?.problem,
  }));
}

/** The sentence of a finding has only the last line of a check's output, and the cause may be above it. */
function outputOfCheck({ symptom: { outcome } }: Finding): string[] {
  const [, ...lines] = outcome.expectation === 'check' ? outcome.detail.split('\n') : [];
  return lines.map((line) => `  | ${line}`);
}

function luckWarning({ reruns }: Finding): string[] {
  if (reruns === undefined || passesIn(reruns) === 0) return [];
  return [
    `This scenario did not fail in ${passesIn(reruns)} of ${countOf(reruns.of, 'rerun')}, so one pass does not show that the bug is fixed. Use --repeats.`,
  ];
}

function doubtInWords({ run, symptom, runsAlone, excusedAlone }: Hunt['doubts'][number]): string {
  const place = run.wasOverloaded ? 'on an overloaded computer' : 'beside other runs';
  const retries = [
    ...(runsAlone > 0 ? [`That did not happen in ${countOf(runsAlone, 'run')} alone.`] : []),
    ...(excusedAlone > 0
      ? [`${countOf(excusedAlone, 'run')} alone failed too, but the computer was too busy then as well.`]
      : []),
  ];
  const alone = retries.join(' ') || 'The hunt ended before it ran alone.';
  return `The result of ${labelOf(run)} is inconclusive. It failed ${place}: ${symptom.text}. ${alone}`;
}

function placesOf({ bundle, record, wasOverloaded }: TrialResult): string[] {
  const isProven = record.expectations.some(({ holdsUnderLoad }) => holdsUnderLoad);
  return [
    `  report        ${join(bundle!, studyFiles.report)}`,
    ...(record.logs ? [`  log           ${join(bundle!, MERGED_LOG)}`] : []),
    ...(record.keptData ? [`  data          ${join(bundle!, BUNDLE_DATA)}`] : []),
    ...(wasOverloaded && !isProven ? [`  ! ${OVERLOAD}`] : []),
  ];
}
