/**
 * Asks EC2 what the account's policies allow. A dry run launches nothing. AWS's project accounts deny EC2 Fleet, Spot and
 * most regions: https://docs.aws.amazon.com/accounts/latest/reference/scps-and-rcps-for-projects.html
 */
import type { RunInstancesCommandInput } from '@aws-sdk/client-ec2';
import type { Finding } from '../interface/requirement.ts';
import type { AwsAccount } from './account.ts';

const ANY_IMAGE = 'resolve:ssm:/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64';

/** Resolves with EC2's answer to the launch of a small instance. A dry run always ends with an error. */
export async function tryLaunch(
  { settings, signal }: AwsAccount,
  more: Partial<RunInstancesCommandInput> = {},
) {
  const { EC2Client, RunInstancesCommand } = await import('@aws-sdk/client-ec2');
  const request = {
    DryRun: true,
    ImageId: ANY_IMAGE,
    InstanceType: 't3.micro',
    MinCount: 1,
    MaxCount: 1,
    ...more,
  } as const;
  return errorOf(new EC2Client(settings).send(new RunInstancesCommand(request), { abortSignal: signal }));
}

const errorOf = (call: Promise<unknown>): Promise<Error> =>
  call.then(
    () => new Error('EC2 has ignored the dry run.'),
    (error) => error,
  );

/** Only a service control policy also binds Skep's roles. The user's own rights say nothing about those. */
function findingOf({ name, message }: Error, advice: string): Finding {
  if (name === 'DryRunOperation') return { state: 'ok' };
  if (name === 'UnauthorizedOperation' && /service control policy/i.test(message))
    return { state: 'missing', note: `A service control policy denies that. ${advice}` };
  return { state: 'unknown', note: `EC2 answered a dry run with ${name}.` };
}

export async function checkLaunch(account: AwsAccount): Promise<Finding> {
  const advice =
    'A project account allows only its own region, and no launch near its spend limit. Check --region.';
  return findingOf(await tryLaunch(account), advice);
}

export async function checkSpot(account: AwsAccount): Promise<Finding> {
  const answer = await tryLaunch(account, { InstanceMarketOptions: { MarketType: 'spot' } });
  return findingOf(answer, 'Deploy without --set spot.');
}

export async function checkFleet({ settings, signal }: AwsAccount): Promise<Finding> {
  const { EC2Client, CreateFleetCommand } = await import('@aws-sdk/client-ec2');
  const request = new CreateFleetCommand({
    DryRun: true,
    Type: 'instant',
    TargetCapacitySpecification: { TotalTargetCapacity: 1, DefaultTargetCapacityType: 'on-demand' },
    LaunchTemplateConfigs: [
      { LaunchTemplateSpecification: { LaunchTemplateName: 'skep-dry-run', Version: '1' } },
    ],
  });
  const answer = await errorOf(new EC2Client(settings).send(request, { abortSignal: signal }));
  return findingOf(answer, 'Skep uses RunInstances instead, and you need not do anything.');
}
