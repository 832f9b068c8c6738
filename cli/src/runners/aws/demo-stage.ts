import { ClusterSpec } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Context } from '../../basics/context.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import type { DemoStage, StageFlags, StageOptions } from '../interface/demo-stage.ts';
import { requireAccount } from './account-advice.ts';
import { costSettings } from './app-context.ts';
import { AwsSession, TEMPORARY_STACK_HOURS } from './aws-session.ts';
import { printCost } from './cost/cost-table.ts';
import { deploymentSize } from './cost/deployment-size.ts';
import { resolveDeployment } from './deployment.ts';

/** Instances take minutes to start. */
const INSTANCE_MS = 600_000;
/** The stack that Skep advises if the account cannot hold the demo's own one. */
const DEMO_STACK = 'SkepDemo';

/** Rejects with CliError if the user declines the cost, or if the account cannot hold the demo. */
export async function awsStage(context: Context, { flags, note }: StageOptions): Promise<DemoStage> {
  const tail = Buffer.from(context.host.random.bytes(3)).toString('hex');
  // The random suffix lets several demos share a deployment.
  const cluster = `demo-${tail}`;
  const session = new AwsSession(context, {
    flags,
    cluster,
    ownStack: `SkepDemo-${tail}`,
    context: flags.set ?? {},
    note,
  });
  if (flags.stack === undefined) await agreeToCost(context, flags);
  return {
    session,
    cluster,
    nodeIs: 'an instance',
    howKilled: 'by terminating its instance',
    servingMs: INSTANCE_MS,
    healingMs: INSTANCE_MS,
    orphanMs: 60_000,
    reachesNodes: false,
    offer: (content) => session.upload(content),
  };
}

async function agreeToCost(context: Context, flags: StageFlags): Promise<void> {
  const { bootstrap, index, peers } = flags;
  const spec = ClusterSpec.parse({ name: 'demo', bootstrap, index, peers });
  const deployment = await resolveDeployment(context, { ...flags, stack: '' });
  const { account, stack, region, profile } = deployment;
  const { set: appContext = {} } = flags;
  const size = deploymentSize(spec, { region, hours: TEMPORARY_STACK_HOURS, ...costSettings(appContext) });
  printCost(context.output, size);
  context.output.note(`Signed in as ${(await account.identity()).caller}`);
  await requireAccount(context, deployment, {
    stack,
    size,
    context: appContext,
    options: {
      ...defined({ region, profile }),
      stack: DEMO_STACK,
      ttl: TEMPORARY_STACK_HOURS,
      context: { ...appContext, cluster: 'false' },
    },
    nextStep: `Then repeat the demo with --stack ${DEMO_STACK} and without --set. Destroy that stack at the end.`,
  });
  await confirm(context, {
    text: `Deploy these resources to ${region} for the demo, and destroy them afterwards?`,
    yes: flags.yes === true,
  });
}
