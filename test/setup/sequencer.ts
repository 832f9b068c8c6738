/** Starts the slowest files first. Otherwise one of them could start last, and keep all other workers idle. */
import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { root } from '../../tools/current-build.ts';
import { readRecord } from './record.ts';

export class ByRecordedTime extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const record = readRecord();
    const secondsOf = (file: TestSpecification) =>
      record.get(relative(root, file.moduleId))?.wallSeconds ?? 0;
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project.name);
    return [...projects.values()].flatMap((own) => own.toSorted((a, b) => secondsOf(b) - secondsOf(a)));
  }
}
