/** Starts the slowest files first. Otherwise one of them could start last, and keep all other workers idle. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** In a fresh clone, vitest knows no durations and sorts by size. These files take much longer than their size suggests. */
const slowFiles = [
  'aws/disks',
  'aws/open-cluster',
  'aws/kept-disks',
  'aws/restores',
  'aws/declared-program',
  'aws/rolling-update',
  'aws/end-to-end',
  'aws/builds',
  'cli/program-examples',
  'cli/own-faults',
  'aws/new-account',
  'containers/builds',
  'aws/changed-stack',
  'aws/operating',
  'aws/cdk-project',
  'containers/changed-spec',
  'cli/messages',
  'kernel/cluster',
  'aws/secrets',
  'aws/small-deployment',
  'packages/python',
  'architecture/imports',
];

export class SlowFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isSlow = ({ moduleId }: TestSpecification) =>
      slowFiles.some((name) => moduleId.endsWith(`/test/${name}.test.ts`));
    return [...sorted.filter(isSlow), ...sorted.filter((file) => !isSlow(file))];
  }
}
