import { DEFAULT_STACK } from '../aws/flags.ts';
import type { Context } from '../context.ts';
import { isInstalled } from '../programs.ts';
import type { RunOptions } from '../run/run-options.ts';
import { estimateOnAws, priceOnAws } from './estimates.ts';
import { remoteRuns } from './remote.ts';
import { aptInstall, type Requirement, succeeds } from './requirement.ts';
import type { Runner } from './runner.ts';

const PLUGIN_PACKAGE = 'session-manager-plugin.deb';
const PLUGIN_FOLDER = `session-manager-downloads/plugin/latest/ubuntu_${process.arch === 'arm64' ? 'arm64' : '64bit'}`;

const requirements: readonly Requirement[] = [
  {
    name: 'the CDK',
    fix: isInstalled ? 'npm install aws-cdk path/to/skep-infra-*.tgz' : 'npm ci',
    check: () =>
      import('../aws/cdk.ts')
        .then(({ findCdk }) => findCdk())
        .then(
          () => ({ state: 'ok' }),
          () => ({ state: 'missing' }),
        ),
  },
  { name: 'the AWS CLI', fix: aptInstall('awscli'), check: succeeds('command -v aws') },
  {
    name: 'the Session Manager plugin',
    fix: `curl -fO https://s3.amazonaws.com/${PLUGIN_FOLDER}/${PLUGIN_PACKAGE} && sudo dpkg -i ${PLUGIN_PACKAGE}`,
    check: succeeds('command -v session-manager-plugin'),
  },
  {
    name: 'an AWS profile or access key (not verified with AWS)',
    onlyFor: 'computers without an IAM role',
    fix: 'aws configure',
    check: succeeds(
      '[ -n "$AWS_ACCESS_KEY_ID$AWS_CONFIG_FILE$AWS_SHARED_CREDENTIALS_FILE" ] || ' +
        '[ -s ~/.aws/config ] || [ -s ~/.aws/credentials ]',
    ),
  },
];

export const awsRunner: Runner = {
  name: 'aws',
  nodeIs: 'an EC2 instance',
  requirements: () => requirements,
  estimate: estimateOnAws,
  price: priceOnAws,
  usesStack: true,
  ...remoteRuns(sessionOf),
  demo: async (context, options) => (await import('../demo/aws-stage.ts')).awsStage(context, options),
};

async function sessionOf(context: Context, { flags, note }: Pick<RunOptions, 'flags' | 'note'>) {
  const { AwsSession } = await import('../aws/aws-session.ts');
  const { stack = DEFAULT_STACK } = flags;
  const options = { flags: { ...flags, stack }, cluster: 'run', ownStack: stack, context: {}, note };
  note(`Connecting to the control API of ${stack}.`);
  return new AwsSession(context, options);
}
