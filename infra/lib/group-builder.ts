import type * as codebuild from 'aws-cdk-lib/aws-codebuild';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import type * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import type * as logs from 'aws-cdk-lib/aws-logs';
import type * as s3 from 'aws-cdk-lib/aws-s3';
import { Duration, Stack } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import { acknowledgeWildcard } from './acknowledgements.ts';
import { buildProject, grantBuild, imageRepository, readBuildSpec } from './build-project.ts';
import { type Architecture, DEFAULT_ARCHITECTURE } from './container-host.ts';
import { grantLogs } from './deployment-logs.ts';

/** Properties of a `GroupBuilder`. */
export interface GroupBuilderProps {
  /** The bucket in which the control API stores packs. */
  readonly bucket: s3.IBucket;
  /** Receives the build logs. */
  readonly logGroup: logs.ILogGroup;
  /** The `build` function, which starts, follows and stops the builds. */
  readonly build: lambda.Function;
  /** @default x86_64 */
  readonly architecture?: Architecture;
}

/** Must match the paths in server/src/packs.ts and server/src/s3-archive.ts. */
const PACKS_FOLDER = 'studies/packs';
const LOG_PREFIX = 'group-build';
/** Applies to the wait in CodeBuild's queue, and again to the build. */
const timeLimit = Duration.minutes(30);

/**
 * An ECR repository and a CodeBuild project for the images of groups with `build`. A user's Dockerfile may get the
 * credentials of its build. So these builds share no role and no repository with the build of Skep's own image.
 */
export class GroupBuilder extends Construct {
  /** Its images do not expire, because a running cluster needs its image for each new machine. */
  readonly repository: ecr.Repository;
  readonly project: codebuild.Project;

  constructor(scope: Construct, id: string, props: GroupBuilderProps) {
    super(scope, id);
    const { bucket, logGroup, build, architecture = DEFAULT_ARCHITECTURE } = props;
    // A rebuild moves a tag. Nodes pull their image by its digest, so it does not change under a cluster.
    const repository = imageRepository(this, { imageTagMutability: ecr.TagMutability.MUTABLE });
    const sourceArn = bucket.arnForObjects(`${PACKS_FOLDER}/*`);
    this.repository = repository;
    this.project = buildProject(this, {
      description: 'Builds the images of the groups of a Skep cluster',
      buildSpec: readBuildSpec('group-buildspec.yml'),
      architecture,
      repository,
      logGroup,
      logPrefix: LOG_PREFIX,
      sourceArn,
      timeout: timeLimit,
      queuedTimeout: timeLimit,
      environmentVariables: {
        SKEP_PACKS: { value: bucket.s3UrlForObject(PACKS_FOLDER) },
        SKEP_MIRROR: { value: 'public.ecr.aws/docker/library' },
        SKEP_REPOSITORY: { value: repository.repositoryUri },
      },
    });
    const role = this.node.findChild('Role') as iam.Role;
    acknowledgeWildcard(
      role,
      sourceArn,
      'The name of a pack is its SHA-256, and the role cannot list names.',
    );

    const settings = {
      project: this.project.projectName,
      repository: repository.repositoryUri,
      architecture,
    };
    build.addEnvironment('SKEP_GROUP_BUILDS', Stack.of(this).toJsonString(settings));
    grantBuild(build, this, ['codebuild:StopBuild']);
    grantLogs(build, logGroup, `${LOG_PREFIX}/*`, ['logs:GetLogEvents']);
  }
}
