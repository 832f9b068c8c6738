/** The parts that the builders of Skep's image and of the groups' images have in common. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as codebuild from 'aws-cdk-lib/aws-codebuild';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as logs from 'aws-cdk-lib/aws-logs';
import { RemovalPolicy, Validations } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';
import { parse } from 'yaml';
import { acknowledgeWildcard } from './acknowledgements.ts';
import type { Architecture } from './container-host.ts';
import { grantLogs } from './deployment-logs.ts';

export interface BuildProjectProps
  extends Pick<codebuild.ProjectProps, 'source' | 'timeout' | 'queuedTimeout' | 'environmentVariables'> {
  readonly description: string;
  readonly buildSpec: Record<string, unknown>;
  readonly architecture: Architecture;
  readonly repository: ecr.IRepository;
  readonly logGroup: logs.ILogGroup;
  /** The start of the names of the builds' log streams. */
  readonly logPrefix: string;
  /** The ARN of the objects in S3 that a build may read. */
  readonly sourceArn: string;
}

/** Creates a repository that the stack's deletion removes with all its images. */
export function imageRepository(scope: Construct, props: ecr.RepositoryProps): ecr.Repository {
  return new ecr.Repository(scope, 'Repository', {
    imageScanOnPush: true,
    imageTagMutability: ecr.TagMutability.IMMUTABLE,
    removalPolicy: RemovalPolicy.DESTROY,
    emptyOnDelete: true,
    ...props,
  });
}

/** Creates a project that can run Docker. Its role may only read the source, write its log and use the repository. */
export function buildProject(
  scope: Construct,
  { buildSpec, architecture, repository, logGroup, logPrefix, sourceArn, ...props }: BuildProjectProps,
): codebuild.Project {
  const role = new iam.Role(scope, 'Role', {
    assumedBy: new iam.ServicePrincipal('codebuild.amazonaws.com'),
    description: props.description,
  });
  role.addToPrincipalPolicy(
    new iam.PolicyStatement({
      sid: 'ReadTheSource',
      actions: ['s3:GetObject', 's3:GetObjectVersion'],
      resources: [sourceArn],
    }),
  );
  repository.grantPullPush(role);
  acknowledgeWildcard(role, '*', 'ecr:GetAuthorizationToken does not support resource-level permissions.');
  grantLogs(role, logGroup, `${logPrefix}/*`);
  const project = new codebuild.Project(scope, 'Project', {
    ...props,
    role: role.withoutPolicyUpdates(),
    buildSpec: codebuild.BuildSpec.fromObjectToYaml(buildSpec),
    environment: {
      buildImage:
        architecture === 'arm64'
          ? codebuild.LinuxArmBuildImage.AMAZON_LINUX_2023_STANDARD_3_0
          : codebuild.LinuxBuildImage.AMAZON_LINUX_2023_5,
      computeType: codebuild.ComputeType.SMALL,
      privileged: true,
    },
    logging: { cloudWatch: { logGroup, prefix: logPrefix } },
  });
  Validations.of(project).acknowledge(
    { id: 'AwsSolutions-CB3', reason: 'The Docker daemon needs privileged mode to build the image.' },
    {
      id: 'AwsSolutions-CB4',
      reason: 'The build has no artifacts: the image goes to ECR, which encrypts it.',
    },
  );
  return project;
}

/** Allows starting builds, reading their status and listing images. */
export function grantBuild(
  grantee: iam.IGrantable,
  { project, repository }: { project: codebuild.IProject; repository: ecr.IRepository },
  moreActions: readonly string[] = [],
): void {
  grantee.grantPrincipal.addToPrincipalPolicy(
    new iam.PolicyStatement({
      actions: [
        'codebuild:StartBuild',
        'codebuild:BatchGetBuilds',
        'codebuild:ListBuildsForProject',
        ...moreActions,
      ],
      resources: [project.projectArn],
    }),
  );
  repository.grant(grantee, 'ecr:DescribeImages');
}

export function readBuildSpec(file = 'buildspec.yml'): Record<string, unknown> {
  return parse(readFileSync(join(import.meta.dirname, file), 'utf8'));
}
