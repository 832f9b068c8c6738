/** Writes the cost of each file to `.ci/times`, if all of its tests have passed. It needs root. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Reporter, TestModule } from 'vitest/node';
import { root } from '../../tools/current-build.ts';
import { createTestsCgroup, removeIdleCgroups } from './processor-time.ts';
import { readRecord, writeRecord } from './record.ts';

/** Hundreds of unit test files are quicker than this, and their order does not matter. */
const LEAST_UNIT_SECONDS = 3;

export default class RecordReporter implements Reporter {
  onInit(): void {
    process.env.SKEP_TEST_CGROUP = createTestsCgroup();
  }

  /** The record changes only after the tests, because the test of the budgets reads it. */
  onTestRunEnd(files: readonly TestModule[]): void {
    removeIdleCgroups(process.env.SKEP_TEST_CGROUP!);
    const record = new Map([...readRecord()].filter(([path]) => existsSync(join(root, path))));
    for (const file of files) {
      const { cost } = file.meta();
      const isFiltered = file.project.globalConfig.testNamePattern !== undefined;
      if (cost === undefined || file.state() !== 'passed' || isFiltered) continue;
      const isQuickUnitTest = file.project.name === 'unit' && cost.wallSeconds < LEAST_UNIT_SECONDS;
      if (isQuickUnitTest) record.delete(file.relativeModuleId);
      else record.set(file.relativeModuleId, cost);
    }
    writeRecord(record);
  }
}
