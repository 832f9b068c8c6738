/**
 * `skep aws migrate` prepares a stack of format 1 for a deployment of this version. The new control API
 * migrates the table itself.
 */
import { countOf } from '@skep/contract/words';
import { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { notFoundError } from '../../basics/failure.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import { until } from '../../basics/timing.ts';
import { resolveDeployment } from '../../runners/aws/deployment.ts';
import { withStackOptions } from '../../runners/aws/flags.ts';
import { hasFormat1, oldResourcesOf } from '../../runners/aws/format-1.ts';
import type { StackFlags } from '../../runners/interface/flags.ts';

const HELP = `
Run it when a deployment asks for it, and then deploy again. The nodes are down from this command until that deployment ends.
It is safe to repeat. See docs/how-to/upgrade-skep.md.
`;

/** The limit of one call of TerminateInstances. */
const MAX_IDS = 1_000;

interface Flags extends StackFlags {
  readonly yes?: true;
  /** Milliseconds. */
  readonly timeout: number;
}

export function migrateCommand(perform: Perform): Command {
  return withStackOptions(new Command('migrate'))
    .description('Stop the nodes of a stack from an earlier Skep, and prepare their disks for this version')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(timeOption('--timeout', 'maximum time to wait for the instances to end', { byDefault: '30m' }))
    .addHelpText('after', HELP)
    .action((flags: Flags) => perform(flags, (context) => migrate(context, flags)));
}

async function migrate(context: Context, flags: Flags): Promise<void> {
  const { host, output, interrupts } = context;
  const target = await resolveDeployment(context, flags);
  const { account, stack, region } = target;
  const found = await account.stack(stack);
  if (found === undefined)
    throw notFoundError(`There is no stack ${stack} in ${region}. Check --stack, --region and --profile.`);
  if (!hasFormat1(found)) {
    output.result({ stack, region, isMigrated: false });
    output.line(`The stack ${stack} needs no migration. Nothing was changed.`);
    return;
  }
  const { ControlGroup, Table, Architecture } = await account.outputs(stack);
  const { deployment } = found;
  const old = await oldResourcesOf(target, deployment);
  output.note(
    `This stops the control API and ${countOf(old.instances.length, 'node')} of ${stack} until your next deployment. ` +
      `It keeps ${countOf(old.volumes.length, 'disk')}. All data outside \`SKEP_DATA\` ends with its instance.`,
  );
  await confirm(context, { text: `Stop the stack ${stack} in ${region}?`, yes: flags.yes === true });

  const [
    { AutoScalingClient, UpdateAutoScalingGroupCommand },
    { EC2Client, TerminateInstancesCommand },
    stores,
    steps,
  ] = await Promise.all([
    import('@aws-sdk/client-auto-scaling'),
    import('@aws-sdk/client-ec2'),
    import('@skep/control-api/stores'),
    import('@skep/control-api/migrations/format-1/aws'),
  ]);
  const ec2 = new EC2Client(account.settings);
  const store = new stores.DynamoDbStore(
    { host, client: stores.createDynamoDbClient(account.settings) },
    { table: Table! },
  );
  const timing = { clock: host.clock, signal: interrupts.signal, timeoutMs: flags.timeout, everyMs: 2_000 };

  output.note('Stopping the control API.');
  const empty = { AutoScalingGroupName: ControlGroup, MinSize: 0, DesiredCapacity: 0 };
  await account.ask(() =>
    new AutoScalingClient(account.settings).send(new UpdateAutoScalingGroupCommand(empty)),
  );
  await until({ ...timing, awaited: () => 'the control API to stop' }, async () => {
    const isGone = (await account.instancesOf(ControlGroup, { onlyInService: false })).length === 0;
    return (isGone && (await account.ask(() => steps.silenceWatchdog(store)))) || undefined;
  });

  output.note('Stopping the nodes.');
  const volumes = await until({ ...timing, awaited: () => 'the instances to end' }, async () => {
    // A launch that was under way may add an instance.
    const left = await oldResourcesOf(target, deployment);
    const InstanceIds = left.instances.slice(0, MAX_IDS);
    if (InstanceIds.length === 0) return left.volumes;
    await account.ask(() => ec2.send(new TerminateInstancesCommand({ InstanceIds })));
    return undefined;
  });
  await account.ask(() => steps.adoptVolumes({ ec2, store }, deployment, volumes));

  output.result({
    stack,
    region,
    isMigrated: true,
    stoppedInstances: old.instances,
    disks: volumes.map(({ id }) => id),
  });
  output.line(
    `The stack ${stack} is stopped, and ready for this version. Deploy it now, with the same spec and options as before.`,
  );
  if (Architecture === 'arm64')
    output.line(
      "Its instances have the architecture arm64, which is no longer the default. Add --set architecture=arm64, or the property `architecture: 'arm64'`.",
    );
}
