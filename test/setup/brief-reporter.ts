/** The reporter of `npm test`. It prints a few lines of progress, all failures, and the reasons for skipped tests. */
import {
  MinimalReporter,
  type SerializedError,
  type TestCase,
  type TestModule,
  type TestRunEndReason,
  type TestSpecification,
} from 'vitest/node';

const FILES_PER_PROGRESS_LINE = 40;

function skipReasonOf(test: TestCase): string {
  const result = test.result();
  if (result.state === 'skipped' && result.note) return result.note;
  if (test.tags.includes('slow'))
    return 'Slow. Run them with `npx vitest run --project unit --tags-filter slow`.';
  return 'Left out by a filter, a `skip` or a failed hook.';
}

export default class BriefReporter extends MinimalReporter {
  #total = 0;
  #finished = 0;

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files);
    this.#total = files.length;
    this.#finished = 0;
  }

  override onTestModuleEnd(file: TestModule): void {
    super.onTestModuleEnd(file);
    this.#finished++;
    if (this.#finished % FILES_PER_PROGRESS_LINE === 0)
      this.log(` ${this.#finished} of ${this.#total} files done`);
  }

  override onTestRunEnd(
    files: readonly TestModule[],
    unhandled: readonly SerializedError[],
    ending: TestRunEndReason,
  ): void {
    super.onTestRunEnd(files, unhandled, ending);
    const reasons = files.flatMap((file) => [...file.children.allTests('skipped')]).map(skipReasonOf);
    for (const reason of new Set(reasons.sort())) {
      const count = reasons.filter((each) => each === reason).length;
      this.log(`${String(count).padStart(4)} skipped: ${reason}`);
    }
  }
}
