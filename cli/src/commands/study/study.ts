import { Command } from 'commander';
import type { Perform } from '../../basics/context.ts';
import { cancelCommand } from './cancel.ts';
import { checkCommand, schemaCommand } from './check.ts';
import { compareCommand } from './compare.ts';
import { diffCommand } from './diff.ts';
import { fidelityCommand } from './fidelity.ts';
import { mergeCommand } from './merge.ts';
import { reportCommand } from './report.ts';

export function studyCommand(perform: Perform): Command {
  return new Command('study')
    .addCommand(checkCommand(perform))
    .addCommand(schemaCommand(perform))
    .addCommand(cancelCommand(perform))
    .addCommand(reportCommand(perform))
    .addCommand(compareCommand(perform))
    .addCommand(mergeCommand(perform))
    .addCommand(diffCommand(perform))
    .addCommand(fidelityCommand(perform));
}
