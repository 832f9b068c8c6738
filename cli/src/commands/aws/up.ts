/** `skep aws up` starts the cluster that a stack declares. An unchanged `cdk deploy` would do nothing. */
import { Declaration, declarationKey, parseStored } from '@skep/contract';
import { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { notFoundError } from '../../basics/failure.ts';
import { applyAndReport, type UpFlags } from '../../operations/cluster/up.ts';
import type { AwsAccount } from '../../runners/aws/account.ts';
import { resolveDeployment } from '../../runners/aws/deployment.ts';
import { withStackOptions } from '../../runners/aws/flags.ts';
import { awsRunner } from '../../runners/aws/runner.ts';
import type { StackFlags } from '../../runners/interface/flags.ts';

const HELP = `
Use it after \`skep down\`, or if the table has lost the cluster. Each node gets its disk again.
It applies the spec of the last deployment. Requires the AWS CLI and its Session Manager plugin.
`;

type Flags = StackFlags & Pick<UpFlags, 'dryRun' | 'yes' | 'timeout'>;

export function awsUpCommand(perform: Perform): Command {
  return withStackOptions(new Command('up'))
    .description('Start the cluster that a stack declares, and take back its unknown machines')
    .option('--dry-run', 'show the plan, and change nothing')
    .option('-y, --yes', 'accept the plan without asking')
    .addOption(
      timeOption('--timeout', 'maximum time to wait for all nodes to start (default: as for `skep up`)'),
    )
    .addHelpText('after', HELP)
    .action((flags: Flags) => perform(flags, (context) => up(context, flags)));
}

async function up(context: Context, flags: Flags): Promise<void> {
  const { account, stack } = await resolveDeployment(context, flags);
  const { ClusterName, BundlesBucket } = await account.outputs(stack);
  if (ClusterName === undefined)
    throw notFoundError(
      `The stack ${stack} declares no cluster. Run \`skep aws connect\`, and then \`skep up FILE --api URL\`.`,
    );
  const { spec, rollingUpdate = true } = await readDeclaration(account, BundlesBucket, ClusterName);
  const session = await awsRunner.connect!(context, { flags, note: (text) => context.output.note(text) });
  try {
    await session.start();
    const { api, url } = session;
    const target = {
      connection: { api, url, token: undefined },
      cleanupApi: api,
      abandon: async () => undefined,
    };
    const query = { owner: 'stack', rollingUpdate: `${rollingUpdate}` } as const;
    await applyAndReport(context, target, {
      spec,
      flags,
      query,
      runner: 'aws',
      hasFile: true,
      isTunnel: true,
    });
  } finally {
    await session.end(context.interrupts.hurry);
  }
}

async function readDeclaration(account: AwsAccount, Bucket: string, cluster: string): Promise<Declaration> {
  const { GetObjectCommand, S3Client } = await import('@aws-sdk/client-s3');
  const request = new GetObjectCommand({ Bucket, Key: declarationKey(cluster) });
  const { Body } = await account.ask((abortSignal) =>
    new S3Client(account.settings).send(request, { abortSignal }),
  );
  const format = { schema: Declaration, remedy: 'Deploy a change of the spec, which writes it again.' };
  return parseStored(format, await Body!.transformToString(), `s3://${Bucket}/${declarationKey(cluster)}`);
}
