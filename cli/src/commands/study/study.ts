import { Command } from 'commander';
import type { Perform } from '../../context.ts';
import { compareCommand } from './compare.ts';
import { diffCommand } from './diff.ts';
import { fidelityCommand } from './fidelity.ts';
import { mergeCommand } from './merge.ts';
import { reportCommand } from './report.ts';

export function studyCommand(perform: Perform): Command {
  return new Command('study')
    .description('Report, compare and merge the results of runs')
    .addCommand(reportCommand(perform))
    .addCommand(compareCommand(perform))
    .addCommand(mergeCommand(perform))
    .addCommand(diffCommand(perform))
    .addCommand(fidelityCommand(perform));
}
