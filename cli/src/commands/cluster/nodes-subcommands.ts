import { addNodeCommand, removeNodeCommand, startNodeCommand, stopNodeCommand } from './nodes-changes.ts';
import { redeployCommand } from './redeploy.ts';
import { redeploymentsCommand } from './redeployments.ts';
import { reputationCommand } from './reputation.ts';
import { restartCommand } from './restart.ts';
import { moveCommand, restoreCommand } from './restore.ts';
import { testCommand } from './test.ts';

/** In the order of the help text. */
export const nodesSubcommands = [
  stopNodeCommand,
  startNodeCommand,
  restartCommand,
  addNodeCommand,
  removeNodeCommand,
  redeployCommand,
  restoreCommand,
  moveCommand,
  redeploymentsCommand,
  reputationCommand,
  testCommand,
];
