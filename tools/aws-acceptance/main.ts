/**
 * `npm run aws:acceptance` tries Skep on an AWS account once, from the deployment to its removal. It writes one report
 * with timings and logs. acceptance.test.ts and upgrade.test.ts in test/aws run it against the emulator.
 */
import { requireSessionManager } from 'skep/runners/aws/session-manager';
import { flags } from './options.ts';
import { ring } from './ring.ts';
import type { Part } from './stack.ts';
import { account, ask, isInterrupted, report, step } from './steps.ts';
import { store } from './store.ts';

const allParts = { ring, store };
const parts = Object.entries(allParts).flatMap(([name, part]) => ((flags.only ?? name) === name ? part : []));

async function getApproval(): Promise<void> {
  for (const part of parts) {
    await part.prepare();
    await part.stack.showCost();
  }
  const identity = await account().identity();
  report.hide(identity.caller, identity.account);
  requireSessionManager(process.env.PATH ?? '');
  const names = parts.map(({ stack }) => stack.name);
  for (const name of names) {
    if ((await account().stack(name)) !== undefined)
      throw new Error(`The stack ${name} exists. Choose another --stack.`);
  }
  const question = `Deploy and destroy ${names.join(' and then ')} in ${identity.region}, in account ${identity.account}? [y/N]`;
  if (!flags.yes && !/^y(es)?$/i.test((await ask(question)).trim()))
    throw new Error('Cancelled. Nothing was deployed.');
}

/**
 * Resolves with whether the next part can run. After a failed first deployment, that part would fail for the same
 * reason. After a failed removal, the remaining instances could exceed the quota of a new account.
 */
async function runAndDestroy({ stack, run }: Part): Promise<boolean> {
  let wasDeployed: boolean;
  let isGone: boolean;
  try {
    wasDeployed = await run();
    if (wasDeployed && flags.pause && !isInterrupted()) await ask(`Press Enter to destroy ${stack.name}.`);
  } finally {
    isGone = await stack.destroy();
  }
  return wasDeployed && isGone && !isInterrupted();
}

try {
  if (await step('Show the cost and get approval', getApproval)) {
    for (const part of parts) if (!(await runAndDestroy(part))) break;
  }
} finally {
  for (const { stack } of Object.values(allParts)) await stack.close();
}
console.log(`\n${report.table()}\nThe report is ${report.path}`);
process.exit(report.passed && !isInterrupted() ? 0 : 1);
