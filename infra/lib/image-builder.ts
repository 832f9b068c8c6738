/**
 * An ECR repository and a CodeBuild project for Skep's container image. The source is uploaded as a CDK
 * asset. This construct starts no builds: the `build` function does, with the permissions from `grantBuild`.
 */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CopyOptions, Duration, IgnoreMode, RemovalPolicy, Validations } from 'aws-cdk-lib';
import * as codebuild from 'aws-cdk-lib/aws-codebuild';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as logs from 'aws-cdk-lib/aws-logs';
import { Asset } from 'aws-cdk-lib/aws-s3-assets';
import { Construct } from 'constructs';
import { parse } from 'yaml';
import { acknowledgeWildcard } from './acknowledgements.ts';
import { type Architecture, DEFAULT_ARCHITECTURE } from './container-host.ts';
import { grantLogs } from './deployment-logs.ts';

export interface ImageBuilderProps {
  /** Receives the build logs. */
  readonly logGroup: logs.ILogGroup;
  /**
   * Directory with a `Dockerfile` and a `.dockerignore`, which also selects the files to upload.
   * @default - the source that comes with this package
   */
  readonly source?: string;
  /**
   * Docker base image. It must be Debian with Node 24.
   * @default - node:24-slim from Amazon ECR Public
   */
  readonly baseImage?: string;
  /** @default arm64 */
  readonly architecture?: Architecture;
  /**
   * Number of recent images to keep.
   * @default 20
   */
  readonly keptImages?: number;
}

/** A mirror of Docker Hub's `node` image, which avoids Docker Hub's rate limits. */
const DEFAULT_BASE_IMAGE = 'public.ecr.aws/docker/library/node:24-slim';
/** The repository, or in an installed package the copy that tools/pack.ts adds. */
const defaultSource = join(
  import.meta.dirname,
  import.meta.url.endsWith('.js') ? '../image-source' : '../..',
);
const buildTimeout = Duration.minutes(14);
const UNTAGGED_IMAGES_KEPT_DAYS = 1;
const DEFAULT_KEPT_IMAGES = 20;

export class ImageBuilder extends Construct {
  readonly repository: ecr.Repository;
  readonly project: codebuild.Project;
  /** Hash of the source and the build's settings, used as the image tag. */
  readonly sourceHash: string;

  constructor(scope: Construct, id: string, props: ImageBuilderProps) {
    super(scope, id);
    const {
      source = defaultSource,
      architecture = DEFAULT_ARCHITECTURE,
      baseImage = DEFAULT_BASE_IMAGE,
    } = props;

    this.repository = new ecr.Repository(this, 'Repository', {
      imageScanOnPush: true,
      imageTagMutability: ecr.TagMutability.IMMUTABLE,
      removalPolicy: RemovalPolicy.DESTROY,
      emptyOnDelete: true,
      lifecycleRules: [
        {
          tagStatus: ecr.TagStatus.UNTAGGED,
          maxImageAge: Duration.days(UNTAGGED_IMAGES_KEPT_DAYS),
          rulePriority: 1,
        },
        {
          tagStatus: ecr.TagStatus.ANY,
          maxImageCount: props.keptImages ?? DEFAULT_KEPT_IMAGES,
          rulePriority: 2,
        },
      ],
    });

    const asset = new Asset(this, 'Source', { path: source, ...sourceFilter(source) });
    // An image with this hash is never built again, so the hash must cover every input of the build.
    const inputs = [asset.assetHash, architecture, baseImage, readBuildSpec(), packageVersion()];
    this.sourceHash = hash('sha256', JSON.stringify(inputs));

    const isArm = architecture === 'arm64';
    const role = this.#buildRole(asset);
    grantLogs(role, props.logGroup, 'build/*');
    this.project = new codebuild.Project(this, 'Project', {
      role: role.withoutPolicyUpdates(),
      description: 'Builds the image of a Skep cluster',
      source: codebuild.Source.s3({ bucket: asset.bucket, path: asset.s3ObjectKey }),
      buildSpec: codebuild.BuildSpec.fromObjectToYaml(readBuildSpec()),
      timeout: buildTimeout,
      environment: {
        buildImage: isArm
          ? codebuild.LinuxArmBuildImage.AMAZON_LINUX_2023_STANDARD_3_0
          : codebuild.LinuxBuildImage.AMAZON_LINUX_2023_5,
        computeType: codebuild.ComputeType.SMALL,
        privileged: true,
      },
      environmentVariables: {
        SKEP_REPOSITORY: { value: this.repository.repositoryUri },
        SKEP_IMAGE_TAG: { value: this.sourceHash },
        SKEP_BASE_IMAGE: { value: baseImage },
        SKEP_CLIENTS: { value: '1' },
        SKEP_VERSION: { value: packageVersion() },
      },
      logging: { cloudWatch: { logGroup: props.logGroup, prefix: 'build' } },
    });
    Validations.of(this.project).acknowledge(
      { id: 'AwsSolutions-CB3', reason: 'The Docker daemon needs privileged mode to build the image.' },
      {
        id: 'AwsSolutions-CB4',
        reason: 'The build has no artifacts: the image goes to ECR, which encrypts it.',
      },
    );
  }

  /** Creates a role that may read the source, and pull from and push to the repository. */
  #buildRole(source: Asset): iam.Role {
    const role = new iam.Role(this, 'Role', {
      assumedBy: new iam.ServicePrincipal('codebuild.amazonaws.com'),
      description: 'Builds the image of a Skep cluster',
    });
    role.addToPolicy(
      new iam.PolicyStatement({
        sid: 'ReadTheSource',
        actions: ['s3:GetObject', 's3:GetObjectVersion'],
        resources: [source.bucket.arnForObjects(source.s3ObjectKey)],
      }),
    );
    this.repository.grantPullPush(role);
    acknowledgeWildcard(role, '*', 'ecr:GetAuthorizationToken does not support resource-level permissions.');
    return role;
  }

  /** Allows starting builds, reading their status and listing images. */
  grantBuild(grantee: iam.IGrantable): void {
    grantee.grantPrincipal.addToPrincipalPolicy(
      new iam.PolicyStatement({
        sid: 'StartAndReadBuilds',
        actions: ['codebuild:StartBuild', 'codebuild:BatchGetBuilds', 'codebuild:ListBuildsForProject'],
        resources: [this.project.projectArn],
      }),
    );
    this.repository.grant(grantee, 'ecr:DescribeImages');
  }
}

export function readBuildSpec(): Record<string, unknown> {
  return parse(readFileSync(join(import.meta.dirname, 'buildspec.yml'), 'utf8'));
}

/** Selects the files in `source` that the image build needs. */
export function sourceFilter(source: string): CopyOptions {
  return {
    ignoreMode: IgnoreMode.DOCKER,
    exclude: [...ignoredByDocker(source), '!Dockerfile', '!.dockerignore'],
  };
}

function ignoredByDocker(source: string): string[] {
  const path = join(source, '.dockerignore');
  try {
    return readFileSync(path, 'utf8').split('\n');
  } catch (error) {
    throw new Error(`${path} cannot be read. Add this file to select the sources of the image.`, {
      cause: error,
    });
  }
}

function packageVersion(): string {
  return JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8')).version;
}
