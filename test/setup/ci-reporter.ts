/**
 * Writes the results for `.ci/run` to the file that `--outputFile` names. It has a line `PASSED NAME` for each passed
 * test, a line `FAILED NAME` with the indented errors for each failure, and a line `TIME SECONDS PROJECT PATH` for each
 * file. Unlike vitest's JSON, it has the errors outside of tests, and an interrupted run keeps its finished files.
 */
import { appendFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import type { Reporter, SerializedError, TestModule, Vitest } from 'vitest/node';

const KEPT_LENGTH = 1_000;

/** Keeps both ends, because the output of a command often ends with the cause. */
function shortened(text: string): string {
  if (text.length <= 2 * KEPT_LENGTH) return text;
  return `${text.slice(0, KEPT_LENGTH)}\n…\n${text.slice(-KEPT_LENGTH)}`;
}

function textOf({ message, diff = '', stacks = [] }: SerializedError): string {
  const places = stacks.slice(0, 3).map(({ file, line }) => `at ${file}:${line}`);
  return [message, stripVTControlCharacters(String(diff)), ...places]
    .filter(Boolean)
    .map(shortened)
    .join('\n');
}

function failure(name: string, errors: readonly SerializedError[]): string[] {
  const texts = errors.map(textOf);
  return texts.length === 0 ? [] : [`FAILED ${name}`, texts.join('\n').replace(/^/gm, '  ')];
}

/** The time of a file with its imports and hooks, but without its wait in the queue for the cores. */
function secondsOf(file: TestModule): string {
  const { collectDuration, duration } = file.diagnostic();
  return ((collectDuration + duration) / 1000).toFixed(2);
}

export default class CiReporter implements Reporter {
  #path = '';

  onInit({ config }: Vitest): void {
    this.#path = String(config.outputFile);
  }

  onTestModuleEnd(file: TestModule): void {
    const path = file.relativeModuleId;
    this.#write([
      `TIME ${secondsOf(file)} ${file.project.name} ${path}`,
      ...[file, ...file.children.allSuites()].flatMap((suite) => failure(path, suite.errors())),
      ...[...file.children.allTests('passed')].map(
        (test) => `PASSED ${path} > ${test.fullName.replace(/[\s\p{C}]+/gu, ' ')}`,
      ),
      ...[...file.children.allTests('failed')].flatMap((test) =>
        failure(`${path} > ${test.fullName}`, test.result().errors ?? []),
      ),
    ]);
  }

  onTestRunEnd(_files: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    this.#write(failure('an error outside of the tests', unhandled));
  }

  #write(lines: readonly string[]): void {
    appendFileSync(this.#path, lines.map((line) => `${line}\n`).join(''));
  }
}
