/** Writes the scenario file of each finding, and reports the result of a hunt. */
import { existsSync, writeFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { cutsPower, MERGED_LOG, studyFiles, type Verdict } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { runWarnings, shellCommand } from '@skep/experiments';
import {
  type Finding,
  faultsIn,
  type Hunt,
  scenarioWith,
  symptomsOf,
  type TrialResult,
  timelineInWords,
} from '@skep/experiments/hunt';
import { problemOf, type TestCase, writeJunit } from '../../basics/junit.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { Output } from '../../basics/terminal/output.ts';
import { placeOptions } from '../../runners/interface/flags.ts';
import { saving } from '../run/saving.ts';
import type { HuntFlags } from './options.ts';

interface Source {
  readonly file: string;
  /** The text as the user wrote it. */
  readonly text: string;
  readonly flags: HuntFlags;
  readonly runner: string;
}

const OVERLOAD =
  'This computer was overloaded during that run, which can cause a failure. Repeat it on an idle one.';

const UNSYNCED = 'Unsynced writes survived every crash. To lose them, add `power` to hunt.faults.';

export class HuntReport {
  readonly #hunt: Hunt;
  readonly #source: Source;
  readonly #files = new Map<Finding, string>();

  constructor(hunt: Hunt, source: Source) {
    this.#hunt = hunt;
    this.#source = source;
  }

  get verdict(): Verdict {
    const { findings, results } = this.#hunt;
    if (findings.length > 0) return 'failed';
    return results.length > 1 && results.every(({ record }) => record.verdict === 'passed')
      ? 'passed'
      : 'inconclusive';
  }

  /** Writes a finding beside the user's file, because its commands start in that folder. Never replaces another file. */
  save(finding: Finding, note: (line: string) => void): void {
    const { file, text } = this.#source;
    const { reruns } = finding;
    if (reruns && reruns.failed <= reruns.of / 2)
      note(
        `It failed in only ${reruns.failed} of ${countOf(reruns.of, 'rerun')}. The hunt keeps it, and looks for a better one.`,
      );
    for (let number = 1; !this.#files.has(finding); number++) {
      const path = `${file.replace(/\.(ya?ml|json)$/, '')}.found-${number}.yaml`;
      if (existsSync(path)) continue;
      this.#files.set(finding, path);
      note(printable(`Found a failure: ${finding.symptom.text}. Repeating and shrinking it.`));
    }
    const path = this.#files.get(finding)!;
    const header = `# ${this.#sentence(finding)}\n# ${this.#command(basename(path))}\n`;
    saving(() => writeFileSync(path, header + scenarioWith(text, this.#hunt.targets.plan, finding.run)));
  }

  /** `isComplete` is false if an interrupt or an error has ended the hunt. */
  print(output: Output, isComplete: boolean): void {
    const { findings, results, dismissed, targets } = this.#hunt;
    const broken = results.filter(({ phase, record }) => phase === 'baseline' && record.verdict !== 'passed');
    const { name } = targets.plan;
    const verdict = isComplete || findings.length > 0 ? this.verdict : 'inconclusive';
    const unfinished = results.filter(
      (each) => each.record.verdict === 'inconclusive' && !broken.includes(each),
    );
    const found = findings.map((finding) => {
      const file = this.#files.get(finding)!;
      const { foundInRun, alarms, reruns, needsNoFault, run } = finding;
      const command = this.#command(relative('', file));
      const { bundle, wasOverloaded } = run;
      const timeline = run.timeline.map(({ id: _, ...entry }) => entry);
      return {
        summary: this.#sentence(finding),
        foundInRun,
        alarms,
        reruns,
        needsNoFault,
        timeline,
        file,
        command,
        bundle,
        wasOverloaded,
      };
    });
    const problems = [
      ...broken.slice(0, 1).map((result) => ({ result, text: this.#whyBroken(result) })),
      ...dismissed.map((result) => ({
        result,
        text: `Run ${result.number} is inconclusive. It failed ${result.wasOverloaded ? 'on an overloaded computer' : 'beside other runs'}, but not when it ran alone.`,
      })),
      ...unfinished.slice(0, 1).map((result) => ({
        result,
        text: `${countOf(unfinished.length, 'run')} could not be completed. Run ${result.number}: ${result.record.problem}`,
      })),
    ];
    const blocks: (TestCase & { lines: string[] })[] = [
      ...found.map(({ summary, file, command }, index) => ({
        group: name,
        name: basename(file),
        problem: problemOf('failed'),
        lines: [
          summary,
          `  scenario      ${file}`,
          `  run it        ${command}`,
          ...placesOf(findings[index]!.run),
        ],
      })),
      ...problems.map(({ result, text }) => ({
        group: name,
        name: `run ${result.number}`,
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
    const warnings = runWarnings(results.map(({ record }) => record));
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
    const { junit } = this.#source.flags;
    const cases = blocks.map(({ lines, ...rest }) => ({
      ...rest,
      message: lines[0],
      details: lines.join('\n'),
    }));
    if (junit) saving(() => writeJunit(junit, 'skep hunt', cases));
  }

  #sentence({ run, symptom, reruns, needsNoFault }: Finding): string {
    const count = reruns ? `${reruns.failed} of ${countOf(reruns.of, 'rerun')}` : 'not confirmed';
    const cause = needsNoFault
      ? `This failure needs no fault. In a run of ${run.forMs! / 1_000} s without faults`
      : `After ${timelineInWords(run.timeline, this.#hunt.targets)}`;
    return printable(`${cause}, ${symptom.text} (${count}).`);
  }

  #command(file: string): string {
    const { runner, flags } = this.#source;
    const options = [...(flags.image ? ['--image', flags.image] : []), ...placeOptions(flags)];
    return shellCommand(['skep', 'run', file, '--runner', runner, ...options]);
  }

  #whyBroken({ record }: TrialResult): string {
    const reason = symptomsOf(record, this.#hunt.targets)[0]?.text ?? record.problem!;
    return record.verdict === 'inconclusive'
      ? `The run without faults could not be completed, so the hunt did not start.\n  ${reason}`
      : `The test is broken, because it does not pass without faults. Correct it with \`skep run\`.\n  ${reason}`;
  }

  #tried(): string[] {
    const { findings, results } = this.#hunt;
    const count = (phase: string) => results.filter((each) => each.phase === phase).length;
    const kinds = Map.groupBy(
      results.flatMap(({ record, timeline }) =>
        record.verdict === 'inconclusive' ? [] : faultsIn(timeline),
      ),
      ({ fault }) => (cutsPower(fault) ? 'power' : fault.kind),
    );
    const faults = [...kinds].map(([kind, { length }]) => `${length} ${kind}`).join(', ');
    const runs = `1 without faults, ${count('series')} with a series of short faults, ${count('long')} with a long fault and ${count('random')} with random timelines`;
    const withActions = results
      .filter(({ phase, record }) => phase !== 'baseline' && record.verdict !== 'inconclusive')
      .filter(({ timeline }) => timeline.some((each) => 'action' in each));
    const actions = `  actions       among the faults of ${countOf(withActions.length, 'run')}`;
    const outcome = findings.length > 0 ? countOf(findings.length, 'finding') : 'No finding';
    const advice = results.every(({ record }) => record.verdict === 'passed')
      ? ['Other faults may still break the system. Hunt longer with --for, or use another --seed.']
      : [];
    const sparesWrites = this.#hunt.targets.arePrograms && kinds.has('crash') && !kinds.has('power');
    return [
      `${outcome} in ${countOf(results.length, 'run')}: ${runs}.`,
      ...(faults ? [`  faults        ${faults}`] : []),
      ...(this.#hunt.targets.plan.hunt.actions ? [actions] : []),
      ...(sparesWrites ? [UNSYNCED] : []),
      ...advice,
    ];
  }
}

function placesOf({ bundle, record, wasOverloaded }: TrialResult): string[] {
  return [
    `  report        ${join(bundle!, studyFiles.report)}`,
    ...(record.logs ? [`  log           ${join(bundle!, MERGED_LOG)}`] : []),
    ...(wasOverloaded ? [`  ! ${OVERLOAD}`] : []),
  ];
}
