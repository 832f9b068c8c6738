/**
 * Writes the results for `.ci/run` to the file that `--outputFile` names. It has a line `PASSED NAME` for each passed
 * test, a line `FAILED NAME` with the indented errors for each failure, and a line `TIME SECONDS PATH` for each file.
 * Unlike vitest's JSON, it has the errors outside of tests.
 */
import { writeFileSync } from 'node:fs';
import type { Reporter, SerializedError, TestModule, Vitest } from 'vitest/node';

const MAX_ERROR_LENGTH = 1_500;

function failure(name: string, errors: readonly SerializedError[]): string[] {
  const texts = errors.map(({ stack, message }) => (stack || message).slice(0, MAX_ERROR_LENGTH));
  return texts.length === 0 ? [] : [`FAILED ${name}`, texts.join('\n').replace(/^/gm, '  ')];
}

/** The time for which a file occupied its worker, with imports and hooks. */
function secondsOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic();
  return Math.round((collectDuration + duration) / 1000);
}

export default class CiReporter implements Reporter {
  #path = '';

  onInit({ config }: Vitest): void {
    this.#path = String(config.outputFile);
  }

  onTestRunEnd(files: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const lines = files.flatMap((file) => [
      `TIME ${secondsOf(file)} ${file.relativeModuleId}`,
      ...[file, ...file.children.allSuites()].flatMap((suite) =>
        failure(file.relativeModuleId, suite.errors()),
      ),
      ...[...file.children.allTests('passed')].map(
        (test) => `PASSED ${file.relativeModuleId} > ${test.fullName.replace(/[\s\p{C}]+/gu, ' ')}`,
      ),
      ...[...file.children.allTests('failed')].flatMap((test) =>
        failure(`${file.relativeModuleId} > ${test.fullName}`, test.result().errors ?? []),
      ),
    ]);
    lines.push(...failure('an error outside of the tests', unhandled));
    writeFileSync(this.#path, lines.map((line) => `${line}\n`).join(''));
  }
}
