import { Command } from 'commander';
import type { Perform } from '../../basics/context.ts';
import { buildCommand } from './build.ts';
import { connectCommand } from './connect.ts';
import { costCommand } from './cost.ts';
import { deployCommand } from './deploy.ts';
import { destroyCommand } from './destroy.ts';
import { migrateCommand } from './migrate.ts';
import { awsUpCommand } from './up.ts';

export function awsCommand(perform: Perform): Command {
  return new Command('aws')
    .addCommand(costCommand(perform))
    .addCommand(deployCommand(perform))
    .addCommand(connectCommand(perform))
    .addCommand(awsUpCommand(perform))
    .addCommand(buildCommand(perform))
    .addCommand(migrateCommand(perform))
    .addCommand(destroyCommand(perform));
}
