import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as codebuild from 'aws-cdk-lib/aws-codebuild';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import { DockerImageAsset, Platform } from 'aws-cdk-lib/aws-ecr-assets';
import type * as iam from 'aws-cdk-lib/aws-iam';
import type * as logs from 'aws-cdk-lib/aws-logs';
import { Asset } from 'aws-cdk-lib/aws-s3-assets';
import { type CopyOptions, Duration, IgnoreMode } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import { buildProject, grantBuild, imageRepository, readBuildSpec } from './build-project.ts';
import { type Architecture, DEFAULT_ARCHITECTURE } from './container-host.ts';
import { isPackaged } from './packaged.ts';

/** Properties of an `ImageBuilder`. */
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
  /** @default x86_64 */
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
const defaultSource = join(import.meta.dirname, isPackaged ? '../image-source' : '../..');
const buildTimeout = Duration.minutes(14);
const UNTAGGED_IMAGES_KEPT_DAYS = 1;
const DEFAULT_KEPT_IMAGES = 20;

/**
 * An ECR repository and a CodeBuild project for Skep's container image. The source is uploaded as a CDK
 * asset. This construct starts no builds: the `build` function does, with the permissions from `grantBuild`.
 */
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

    this.repository = imageRepository(this, {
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

    this.project = buildProject(this, {
      description: 'Builds the image of a Skep cluster',
      buildSpec: readBuildSpec(),
      architecture,
      repository: this.repository,
      logGroup: props.logGroup,
      logPrefix: 'build',
      source: codebuild.Source.s3({ bucket: asset.bucket, path: asset.s3ObjectKey }),
      sourceArn: asset.bucket.arnForObjects(asset.s3ObjectKey),
      timeout: buildTimeout,
      environmentVariables: {
        SKEP_REPOSITORY: { value: this.repository.repositoryUri },
        SKEP_IMAGE_TAG: { value: this.sourceHash },
        SKEP_BASE_IMAGE: { value: baseImage },
        SKEP_CLIENTS: { value: '1' },
        SKEP_VERSION: { value: packageVersion() },
      },
    });
  }

  /** Allows starting builds, reading their status and listing images. */
  grantBuild(grantee: iam.IGrantable): void {
    grantBuild(grantee, this);
  }
}

/** Lets the CDK build Skep's image with the user's own Docker engine. */
export function localImage(
  scope: Construct,
  architecture: Architecture,
  baseImage = DEFAULT_BASE_IMAGE,
): DockerImageAsset {
  return new DockerImageAsset(scope, 'LocalImage', {
    directory: defaultSource,
    ignoreMode: IgnoreMode.DOCKER,
    buildArgs: { BASE_IMAGE: baseImage, CLIENTS: '1', VERSION: packageVersion() },
    platform: architecture === 'arm64' ? Platform.LINUX_ARM64 : Platform.LINUX_AMD64,
  });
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
