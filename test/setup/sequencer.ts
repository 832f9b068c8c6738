/** Starts the slowest files first. Otherwise one of them could start last, and keep all other workers idle. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** In a fresh clone, vitest knows no durations and sorts by size. These files take much longer than their size suggests. */
const slowFiles =
  /test\/(aws\/(builds|end-to-end|rolling-update)|packages\/python|api\/schemathesis|architecture\/imports)\.test\.ts$/;

export class SlowFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isSlow = ({ moduleId }: TestSpecification) => slowFiles.test(moduleId);
    return [...sorted.filter(isSlow), ...sorted.filter((file) => !isSlow(file))];
  }
}
