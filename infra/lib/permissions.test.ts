/** Evaluates the stack's IAM policies to check that each role has only the permissions it needs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Template } from 'aws-cdk-lib/assertions';
import { MachineImage } from 'aws-cdk-lib/aws-ec2';
import { describe, expect, it } from 'vitest';
import {
  ACCOUNT,
  isAllowed,
  Permissions,
  type Principal,
  REGION,
  type Request,
  STACK_ID,
} from '../testing/policies.ts';
import { resourcesOf, skepStack } from '../testing/synthesis.ts';

const DEPLOYMENT = 'Bees';
const resources = resourcesOf(Template.fromStack(skepStack({ spotGroups: ['peer'] })));
const permissions = new Permissions(resources);

const functionRoles = ['Build', 'Deploy', 'RunTests', 'Teardown', 'Watchdog', 'Reap', 'Lifecycle'].map(
  (name) => `Functions${name}Role`,
);
const MACHINE_ROLE = 'FleetRole';
const CONTROL_ROLE = 'ControlPlaneRole';
const everyRole = [...functionRoles, MACHINE_ROLE, CONTROL_ROLE, 'ImageRole', 'GroupsRole'];

const ec2 = (kind: string, id: string) => `arn:aws:ec2:${REGION}:${ACCOUNT}:${kind}/${id}`;
const instance = ec2('instance', 'i-0123456789abcdef0');
const interfaceArn = ec2('network-interface', 'eni-0123456789abcdef0');
const tags = (values: Record<string, string>) =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [`aws:ResourceTag/${key}`, value]));
const machine = tags({ 'skep:deployment': DEPLOYMENT, 'skep:token': 'a'.repeat(64) });

const terminate = (context: Request['context'] = machine): Request => ({
  action: 'ec2:TerminateInstances',
  resource: instance,
  context,
});

const template = permissions.named('AWS::EC2::LaunchTemplate', 'FleetTemplate');
const fromTemplate = { 'ec2:LaunchTemplate': ec2('launch-template', template) };
const taggedAtLaunch = { 'aws:RequestTag/skep:deployment': DEPLOYMENT };
const run = (resource: string, context: Request['context'] = {}): Request => ({
  action: 'ec2:RunInstances',
  resource,
  context,
});

const rows = (partition: string, action = 'dynamodb:PutItem'): Request => ({
  action,
  resource: permissions.named('AWS::DynamoDB::Table', 'Table'),
  context: { 'dynamodb:LeadingKeys': [partition] },
});
const invoke = (name: string): Request => ({
  action: 'lambda:InvokeFunction',
  resource: permissions.named('AWS::Lambda::Function', `Functions${name}`),
});

const ZONE = `arn:aws:route53:::hostedzone/${permissions.named('AWS::Route53::HostedZone', 'Zone')}`;
const setName = (name: string, type: string, action = 'UPSERT'): Request => ({
  action: 'route53:ChangeResourceRecordSets',
  resource: ZONE,
  context: {
    'route53:ChangeResourceRecordSetsNormalizedRecordNames': [name],
    'route53:ChangeResourceRecordSetsRecordTypes': [type],
    'route53:ChangeResourceRecordSetsActions': [action],
  },
});

async function allowed(principal: Principal, requests: readonly Request[]): Promise<boolean[]> {
  return Promise.all(requests.map((request) => principal.may(request)));
}

/** Returns the roles that may make the request. */
async function allowedRoles(request: Request, roles: readonly string[] = everyRole): Promise<string[]> {
  const answers = await Promise.all(roles.map((role) => permissions.of(role).may(request)));
  return roles.filter((_, index) => answers[index]);
}

describe('launching', () => {
  const deploy = permissions.of('FunctionsDeployRole');

  it('is allowed for deploy on every resource that a launch needs', async () => {
    const launch = [
      run(instance, { ...taggedAtLaunch, ...fromTemplate }),
      run(ec2('volume', '*'), taggedAtLaunch),
      run(ec2('network-interface', '*'), taggedAtLaunch),
      run(ec2('launch-template', template)),
      run(ec2('subnet', permissions.named('AWS::EC2::Subnet', 'NodesSubnet1Subnet'))),
      run(ec2('security-group', permissions.named('AWS::EC2::SecurityGroup', 'FleetSecurityGroup'))),
      run(`arn:aws:ec2:${REGION}::image/ami-0123456789abcdef0`),
      { action: 'ec2:CreateTags', resource: instance, context: { 'ec2:CreateAction': 'RunInstances' } },
      {
        action: 'iam:PassRole',
        resource: permissions.named('AWS::IAM::Role', MACHINE_ROLE),
        context: { 'iam:PassedToService': 'ec2.amazonaws.com' },
      },
    ];
    expect(await allowed(deploy, launch)).toEqual(launch.map(() => true));
  });

  it('is allowed for deploy through EC2 Fleet, with tagged instances in its own subnets', async () => {
    const fleet = (resource: string, context: Request['context'] = {}) => ({
      action: 'ec2:CreateFleet',
      resource,
      context,
    });
    const subnet = ec2('subnet', permissions.named('AWS::EC2::Subnet', 'PeersSubnet1Subnet'));
    const needed = [
      fleet(ec2('fleet', '*')),
      fleet(instance, taggedAtLaunch),
      fleet(ec2('volume', '*'), taggedAtLaunch),
      fleet(ec2('launch-template', template)),
      fleet(`arn:aws:ec2:${REGION}::image/ami-0123456789abcdef0`),
      fleet(subnet),
      run(subnet),
      // AWS does not document that a fleet supplies the key ec2:LaunchTemplate.
      run(instance, taggedAtLaunch),
      run(ec2('spot-instances-request', '*')),
      { action: 'ec2:CreateTags', resource: instance, context: { 'ec2:CreateAction': 'CreateFleet' } },
    ];
    expect(await allowed(deploy, needed)).toEqual(needed.map(() => true));
    const foreign = [fleet(instance), fleet(ec2('subnet', 'subnet-0123456789abcdef0'))];
    expect(await allowed(deploy, foreign)).toEqual([false, false]);
  });

  it.each([
    ['without the tag', run(instance, fromTemplate)],
    [
      'with another deployment’s tag',
      run(instance, { 'aws:RequestTag/skep:deployment': 'Wasps', ...fromTemplate }),
    ],
    ['with another template as its resource', run(ec2('launch-template', 'lt-0123456789abcdef0'))],
    [
      'from another template',
      run(instance, {
        ...taggedAtLaunch,
        'ec2:LaunchTemplate': ec2('launch-template', 'lt-0123456789abcdef0'),
      }),
    ],
    ['into another subnet', run(ec2('subnet', 'subnet-0123456789abcdef0'))],
    [
      'into the control API’s subnet',
      run(ec2('subnet', permissions.named('AWS::EC2::Subnet', 'ControlSubnet1Subnet'))),
    ],
    ['in another security group', run(ec2('security-group', 'sg-0123456789abcdef0'))],
    [
      'when it tags an existing instance',
      {
        action: 'ec2:CreateTags',
        resource: instance,
        context: { 'aws:RequestTag/skep:deployment': DEPLOYMENT },
      },
    ],
    [
      'with another role',
      {
        action: 'iam:PassRole',
        resource: permissions.named('AWS::IAM::Role', CONTROL_ROLE),
        context: { 'iam:PassedToService': 'ec2.amazonaws.com' },
      },
    ],
  ])('is denied for deploy %s', async (_, request) => {
    expect(await deploy.may(request)).toBe(false);
  });

  it('is denied for all other roles', async () => {
    expect(await allowedRoles(run(instance, { ...taggedAtLaunch, ...fromTemplate }))).toEqual([
      'FunctionsDeployRole',
    ]);
  });

  it('includes reading console output, for this deployment only', async () => {
    const console = (context: Request['context']) => ({
      action: 'ec2:GetConsoleOutput',
      resource: instance,
      context,
    });
    expect(await deploy.may(console(tags({ 'skep:deployment': DEPLOYMENT })))).toBe(true);
    expect(await deploy.may(console(tags({ 'skep:deployment': 'Wasps' })))).toBe(false);
  });
});

describe('terminating', () => {
  it('is allowed only for teardown and reap', async () => {
    expect(await allowedRoles(terminate())).toEqual(['FunctionsTeardownRole', 'FunctionsReapRole']);
  });

  it.each([
    ['without tags', {}],
    ['of another deployment', tags({ 'skep:deployment': 'Wasps', 'skep:token': 'a'.repeat(64) })],
    ['without a machine tag, such as the control API’s', tags({ 'skep:deployment': DEPLOYMENT })],
  ])('is denied for an instance %s', async (_, context) => {
    expect(await allowedRoles(terminate(context))).toEqual([]);
  });

  it('follows the same rules for network interfaces', async () => {
    const remove = (context: Request['context']) => ({
      action: 'ec2:DeleteNetworkInterface',
      resource: interfaceArn,
      context,
    });
    expect(await allowedRoles(remove(machine))).toEqual(['FunctionsTeardownRole', 'FunctionsReapRole']);
    expect(await allowedRoles(remove(tags({ 'skep:deployment': 'Wasps' })))).toEqual([]);
  });
});

describe('a machine', () => {
  const principal = permissions.of(MACHINE_ROLE);

  it('may pull its image and accept Session Manager sessions', async () => {
    const repository = permissions.named('AWS::ECR::Repository', 'ImageRepository');
    const needed = [
      { action: 'ecr:GetAuthorizationToken' },
      { action: 'ecr:BatchGetImage', resource: repository },
      { action: 'ecr:GetDownloadUrlForLayer', resource: repository },
      {
        action: 'ecr:BatchGetImage',
        resource: `arn:aws:ecr:${REGION}:${ACCOUNT}:repository/skep-groups/etcd`,
      },
      { action: 'ssmmessages:OpenDataChannel' },
    ];
    expect(await allowed(principal, needed)).toEqual(needed.map(() => true));
  });

  it('has no access to EC2, storage, functions or parameters', () => {
    expect(new Set(principal.actions.map((action) => action.split(':')[0]))).toEqual(
      new Set(['ecr', 'logs', 'ssm', 'ssmmessages']),
    );
    expect(
      principal.actions.filter((action) => /Put|Upload|Delete|Get(Document|Parameter)|\*/.test(action)),
    ).toEqual(['logs:PutLogEvents']);
  });

  it('may not pull from other repositories', async () => {
    const resource = `arn:aws:ecr:${REGION}:${ACCOUNT}:repository/other`;
    expect(await principal.may({ action: 'ecr:BatchGetImage', resource })).toBe(false);
  });
});

describe('the control API', () => {
  const principal = permissions.of(CONTROL_ROLE);
  const bucket = permissions.named('AWS::S3::Bucket', 'Bundles');
  it('may use its table, secrets, queue and DNS record, and invoke deploy, teardown and build', async () => {
    const queue = permissions.named('AWS::SQS::Queue', 'Queue');
    const needed: Request[] = [
      rows('cluster/0123/'),
      rows('order/', 'dynamodb:Query'),
      { action: 's3:GetObject', resource: `${bucket}/studies/jobs/a.json` },
      { action: 's3:PutObject', resource: `${bucket}/studies/results/a/study.json` },
      { action: 's3:DeleteObject', resource: `${bucket}/studies/jobs/a.json` },
      { action: 's3:ListBucket', resource: bucket, context: { 's3:prefix': 'studies/jobs/' } },
      { action: 's3:GetObject', resource: `${bucket}/uploads/0123` },
      { action: 's3:PutObject', resource: `${bucket}/uploads/0123` },
      { action: 's3:DeleteObject', resource: `${bucket}/uploads/0123` },
      { action: 's3:ListBucket', resource: bucket, context: { 's3:prefix': 'uploads/0123' } },
      {
        action: 'secretsmanager:GetSecretValue',
        resource: permissions.named('AWS::SecretsManager::Secret', 'AdminToken'),
      },
      {
        action: 'secretsmanager:GetSecretValue',
        resource: permissions.named('AWS::SecretsManager::Secret', 'Identity'),
      },
      { action: 'sqs:ReceiveMessage', resource: queue },
      { action: 'sqs:DeleteMessage', resource: queue },
      setName('control.bees.internal', 'A'),
      invoke('Deploy'),
      invoke('Teardown'),
      invoke('Build'),
    ];
    expect(await allowed(principal, needed)).toEqual(needed.map(() => true));
  });

  it.each([
    ['invoke reap', invoke('Reap')],
    [
      'start a build itself',
      {
        action: 'codebuild:StartBuild',
        resource: permissions.named('AWS::CodeBuild::Project', 'GroupsProject'),
      },
    ],
    ['delete other files', { action: 's3:DeleteObject', resource: `${bucket}/run/bundle.json` }],
    ['list other files', { action: 's3:ListBucket', resource: bucket, context: { 's3:prefix': 'demo/' } }],
    ['read other files', { action: 's3:GetObject', resource: `${bucket}/run/bundle.json` }],
    ['set another name in its zone', setName('other.bees.internal', 'A')],
    ['set another record type', setName('control.bees.internal', 'TXT')],
    ['delete its DNS record', setName('control.bees.internal', 'A', 'DELETE')],
    [
      'scan the table',
      { action: 'dynamodb:Scan', resource: permissions.named('AWS::DynamoDB::Table', 'Table') },
    ],
    [
      'read another table',
      { action: 'dynamodb:GetItem', resource: `arn:aws:dynamodb:${REGION}:${ACCOUNT}:table/other` },
    ],
    [
      'change a secret',
      {
        action: 'secretsmanager:PutSecretValue',
        resource: permissions.named('AWS::SecretsManager::Secret', 'Identity'),
      },
    ],
  ])('may not %s', async (_, request) => {
    expect(await principal.may(request)).toBe(false);
  });

  it('has no EC2, Auto Scaling or IAM permissions', () => {
    expect(principal.actions.filter((action) => /^(ec2|autoscaling|iam):/.test(action))).toEqual([]);
  });
});

describe('the build of a group’s image', () => {
  const principal = permissions.of('GroupsRole');
  const bucket = permissions.named('AWS::S3::Bucket', 'Bundles');
  const own = permissions.named('AWS::ECR::Repository', 'GroupsRepository');
  const ofSkep = permissions.named('AWS::ECR::Repository', 'ImageRepository');
  const pack = `${bucket}/studies/packs/${'a'.repeat(64)}/files.tgz`;
  const stream = (name: string) =>
    `arn:aws:logs:${REGION}:${ACCOUNT}:log-group:/skep/${DEPLOYMENT}:log-stream:${name}`;
  const push = [
    'BatchCheckLayerAvailability',
    'InitiateLayerUpload',
    'UploadLayerPart',
    'CompleteLayerUpload',
    'PutImage',
  ];

  it('may read a pack, push to its own repository and write its log', async () => {
    const needed = [
      { action: 's3:GetObject', resource: pack },
      { action: 'ecr:GetAuthorizationToken' },
      ...push.map((action) => ({ action: `ecr:${action}`, resource: own })),
      { action: 'logs:CreateLogStream', resource: stream('group-build/1') },
      { action: 'logs:PutLogEvents', resource: stream('group-build/1') },
    ];
    expect(await allowed(principal, needed)).toEqual(needed.map(() => true));
  });

  it.each([
    ['ecr:PutImage', ofSkep],
    ['ecr:BatchDeleteImage', ofSkep],
    ['ecr:PutImage', `arn:aws:ecr:${REGION}:${ACCOUNT}:repository/skep-groups/etcd`],
    ['secretsmanager:GetSecretValue', permissions.named('AWS::SecretsManager::Secret', 'AdminToken')],
    ['secretsmanager:GetSecretValue', permissions.named('AWS::SecretsManager::Secret', 'Identity')],
    ['dynamodb:GetItem', permissions.named('AWS::DynamoDB::Table', 'Table')],
    ['s3:ListBucket', bucket],
    ['s3:PutObject', pack],
    ['s3:GetObject', `${bucket}/studies/jobs/a.json`],
    ['s3:GetObject', `${bucket}/demo/a`],
    ['logs:PutLogEvents', stream('build/1')],
    ['logs:GetLogEvents', stream('control-api')],
  ])('may not %s on %s', async (action, resource) => {
    expect(await principal.may({ action, resource })).toBe(false);
  });

  it('has no access to other services', () => {
    expect(new Set(principal.actions.map((action) => action.split(':')[0]))).toEqual(
      new Set(['ecr', 'logs', 's3']),
    );
  });

  it('makes images that only the nodes may pull, and only the build function may start or stop it', async () => {
    expect(await allowedRoles({ action: 'ecr:BatchGetImage', resource: own })).toEqual([
      MACHINE_ROLE,
      'GroupsRole',
    ]);
    const resource = permissions.named('AWS::CodeBuild::Project', 'GroupsProject');
    for (const action of ['codebuild:StartBuild', 'codebuild:StopBuild'])
      expect(await allowedRoles({ action, resource })).toEqual(['FunctionsBuildRole']);
  });
});

describe('function roles', () => {
  it.each([
    [
      'run-tests may write orders but not clusters',
      'FunctionsRunTestsRole',
      rows('order/'),
      rows('cluster/0123/'),
    ],
    [
      'deploy may write launches but not clusters',
      'FunctionsDeployRole',
      rows('launch/'),
      rows('cluster/0123/'),
    ],
    [
      'teardown may write closed/ rows but not orders',
      'FunctionsTeardownRole',
      rows('closed/'),
      rows('order/'),
    ],
    [
      'the watchdog Lambda may write clusters but not launch instances',
      'FunctionsWatchdogRole',
      rows('cluster/0123/'),
      run(instance),
    ],
    [
      'the watchdog Lambda may invoke teardown but not terminate instances',
      'FunctionsWatchdogRole',
      invoke('Teardown'),
      terminate(),
    ],
    [
      'lifecycle may invoke build but not write orders',
      'FunctionsLifecycleRole',
      invoke('Build'),
      rows('order/'),
    ],
    [
      'lifecycle may invoke teardown but not terminate instances',
      'FunctionsLifecycleRole',
      invoke('Teardown'),
      terminate(),
    ],
    [
      'lifecycle may delete the DNS record but not set it',
      'FunctionsLifecycleRole',
      setName('control.bees.internal', 'A', 'DELETE'),
      setName('control.bees.internal', 'A'),
    ],
    [
      'build may start its own project but no other',
      'FunctionsBuildRole',
      {
        action: 'codebuild:StartBuild',
        resource: permissions.named('AWS::CodeBuild::Project', 'ImageProject'),
      },
      { action: 'codebuild:StartBuild', resource: `arn:aws:codebuild:${REGION}:${ACCOUNT}:project/other` },
    ],
    [
      'build may list images but not delete them',
      'FunctionsBuildRole',
      {
        action: 'ecr:DescribeImages',
        resource: permissions.named('AWS::ECR::Repository', 'ImageRepository'),
      },
      {
        action: 'ecr:BatchDeleteImage',
        resource: permissions.named('AWS::ECR::Repository', 'ImageRepository'),
      },
    ],
    [
      'reap may describe its stack but not delete it',
      'FunctionsReapRole',
      { action: 'cloudformation:DescribeStacks', resource: STACK_ID },
      { action: 'cloudformation:DeleteStack', resource: STACK_ID },
    ],
  ])('%s', async (_, role, may, mayNot) => {
    expect(await allowed(permissions.of(role), [may, mayNot])).toEqual([true, false]);
  });

  it('only reap and lifecycle may resize the Auto Scaling group, and only reap may delete the load balancer', async () => {
    const group = `arn:aws:autoscaling:${REGION}:${ACCOUNT}:autoScalingGroup:0123:autoScalingGroupName/Bees`;
    const empty = (name: string): Request => ({
      action: 'autoscaling:UpdateAutoScalingGroup',
      resource: group,
      context: tags({ 'skep:deployment': name }),
    });
    expect(await allowedRoles(empty(DEPLOYMENT))).toEqual(['FunctionsReapRole', 'FunctionsLifecycleRole']);
    expect(await allowedRoles(empty('Wasps'))).toEqual([]);
    const balancer = `arn:aws:elasticloadbalancing:${REGION}:${ACCOUNT}:loadbalancer/app/Bees/0123`;
    const remove = (name: string): Request => ({
      action: 'elasticloadbalancing:DeleteLoadBalancer',
      resource: balancer,
      context: tags({ 'skep:deployment': name }),
    });
    expect(await allowedRoles(remove(DEPLOYMENT))).toEqual(['FunctionsReapRole']);
    expect(await allowedRoles(remove('Wasps'))).toEqual([]);
  });

  it('the roles that use a launch template may read the parameter that names its AMI', async () => {
    const read = (name: string): Request => ({
      action: 'ssm:GetParameters',
      resource: `arn:aws:ssm:${REGION}:${ACCOUNT}:parameter/${name}`,
    });
    const ami = 'aws/service/ecs/optimized-ami/amazon-linux-2023/recommended/image_id';
    // The simulator cannot evaluate the ARN of a public parameter, which has no account.
    const readers = Object.entries(resources).filter(([, each]) =>
      JSON.stringify(each).includes(`"::parameter/${ami}"`),
    );
    expect(readers.map(([id]) => /Functions(\w+?)Role/.exec(id)?.[1]).sort()).toEqual(['Lifecycle', 'Reap']);
    expect(await allowedRoles(read('own/ami'))).toEqual([]);

    const machineImage = MachineImage.resolveSsmParameterAtLaunch('/own/ami', { parameterVersion: '3' });
    const own = new Permissions(resourcesOf(Template.fromStack(skepStack({ machineImage }))));
    for (const name of ['Deploy', 'Reap', 'Lifecycle'])
      expect(await own.of(`Functions${name}Role`).may(read('own/ami')), name).toBe(true);
  });

  it('instances may write only their own kind of log, and Lambda cannot create a deleted group again', async () => {
    const group = `arn:aws:logs:${REGION}:${ACCOUNT}:log-group:/skep/${DEPLOYMENT}`;
    const write = (stream: string) => ({
      action: 'logs:PutLogEvents',
      resource: `${group}:log-stream:${stream}`,
    });
    const instances = [MACHINE_ROLE, CONTROL_ROLE];
    expect(await allowedRoles(write('nodes/peer-1@1/attempt-1/c'), instances)).toEqual([MACHINE_ROLE]);
    expect(await allowedRoles(write('control-api'), instances)).toEqual([CONTROL_ROLE]);
    expect(await allowedRoles(write('2027/01/31/function'))).toEqual(functionRoles);
    const create = { action: 'logs:CreateLogGroup', resource: group };
    expect(await allowedRoles({ ...create, context: taggedAtLaunch })).toEqual(['FunctionsLifecycleRole']);
    expect(await allowedRoles(create)).toEqual([]);
  });

  it('no role may extend its own permissions', async () => {
    const expected: Record<string, string[]> = {
      FunctionsDeployRole: ['iam:PassRole', 'iam:CreateServiceLinkedRole'],
      FunctionsLifecycleRole: ['iam:CreateServiceLinkedRole'],
    };
    for (const role of everyRole) {
      const iam = permissions
        .of(role)
        .actions.filter((action) => /^(iam|sts):/.test(action) || action === '*');
      expect(iam).toEqual(expected[role] ?? []);
    }
  });
});

describe('the user policy in docs/how-to/deploy-on-aws.md', () => {
  const text = readFileSync(join(import.meta.dirname, '../../docs/how-to/deploy-on-aws.md'), 'utf8');
  const policy = JSON.parse(/```json\n(\{\s+"Version".+?)```/s.exec(text)![1]!);
  const may = (request: Request) =>
    isAllowed(`arn:aws:iam::${ACCOUNT}:user/ada`, [{ name: 'people', policy }], request);
  const startSession = (resource: string, context = {}) =>
    may({ action: 'ssm:StartSession', resource, context });

  it('allows tunnels only to the deployment’s instances', async () => {
    expect(await startSession(instance, { 'ssm:resourceTag/skep:deployment': 'Skep' })).toBe(true);
    expect(await startSession(instance, { 'ssm:resourceTag/skep:deployment': 'Wasps' })).toBe(false);
    expect(await startSession(instance)).toBe(false);
  });
});

describe('the volume of a program', () => {
  const volume = ec2('volume', 'vol-0123456789abcdef0');
  const disk = tags({ 'skep:deployment': DEPLOYMENT, 'skep:disk': 'b'.repeat(32) });

  it.each([
    ['ec2:AttachVolume', ['FunctionsDeployRole']],
    ['ec2:ModifyVolume', ['FunctionsDeployRole']],
    ['ec2:DeleteVolume', ['FunctionsTeardownRole']],
    ['ec2:DetachVolume', []],
  ])('allows %s only to %j, and no other volume does', async (action, roles) => {
    expect(await allowedRoles({ action, resource: volume, context: disk })).toEqual(roles);
    for (const context of [machine, { ...disk, ...tags({ 'skep:deployment': 'Wasps' }) }])
      expect(await allowedRoles({ action, resource: volume, context })).toEqual([]);
  });

  it('can also be deleted by reap, if it belongs to a rehearsal', async () => {
    const context = { ...disk, ...tags({ 'skep:ends-with-run': 'c'.repeat(32) }) };
    const roles = await allowedRoles({ action: 'ec2:DeleteVolume', resource: volume, context });
    expect(roles).toEqual(['FunctionsTeardownRole', 'FunctionsReapRole']);
  });
});

describe('the resources of an open group', () => {
  const ofGroup = tags({ 'skep:deployment': DEPLOYMENT, 'skep:group': 'boot' });

  it.each([
    ['ec2:AssociateAddress', ec2('elastic-ip', 'eipalloc-0123456789abcdef0')],
    ['ec2:RunInstances', ec2('security-group', 'sg-0123456789abcdef0')],
  ])('allow %s only to the deploy function, and no others do', async (action, resource) => {
    expect(await allowedRoles({ action, resource, context: ofGroup })).toEqual(['FunctionsDeployRole']);
    for (const context of [
      tags({ 'skep:deployment': DEPLOYMENT }),
      { ...ofGroup, ...tags({ 'skep:deployment': 'Wasps' }) },
    ])
      expect(await allowedRoles({ action, resource, context })).toEqual([]);
  });

  it('cannot be released by any role', async () => {
    const resource = ec2('elastic-ip', 'eipalloc-0123456789abcdef0');
    expect(await allowedRoles({ action: 'ec2:ReleaseAddress', resource, context: ofGroup })).toEqual([]);
  });
});
