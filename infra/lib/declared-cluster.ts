/** Turns the property `cluster` into the spec that the control API gets, with an image for each `build`. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import * as contract from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { Annotations, Aws, IgnoreMode, Token } from 'aws-cdk-lib';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import { DockerImageAsset, Platform } from 'aws-cdk-lib/aws-ecr-assets';
import { Construct } from 'constructs';
import type * as z from 'zod';
import type { Architecture } from './container-host.ts';

type RestSpec = z.input<typeof contract.ClusterSpec>;

/** An image in ECR. A `DockerImageAsset` has these fields too. */
export interface EcrImage {
  readonly repository: ecr.IRepository;
  /** A tag, or a digest such as `sha256:…`. Skep does not notice a tag that moves, so give each version its own. */
  readonly imageTag: string;
}

/**
 * A group of nodes. The CDK builds the folder in `build`, whose path is absolute or starts at the folder of cdk.json. The values
 * of `env` may be tokens. They are not secret.
 */
export type GroupSpec = Omit<NonNullable<RestSpec['groups']>[string], 'image'> & {
  /** The name of a public image or of one in ECR, or a repository and a tag. The nodes get the right to pull it. */
  image?: string | EcrImage;
};

/** A cluster in the form of the REST API, such as `{ peers: 5, graceMs: 9000 }`. */
export type ClusterSpec = Partial<Omit<RestSpec, 'groups'>> & { groups?: Record<string, GroupSpec> };

/** Stands in the spec for a value that CloudFormation fills in. */
const UNRESOLVED = 'unresolved';

/** The constructor throws if the control API would refuse the spec, and names the property. */
export class DeclaredCluster extends Construct {
  readonly properties: Pick<contract.DeclaredCluster, 'Spec' | 'Groups'>;
  /** The repositories from which the nodes pull. */
  readonly repositories: ecr.IRepository[] = [];
  /** The groups whose nodes have disks. */
  readonly groupsWithDisks: readonly { readonly name: string; readonly count: number }[];
  readonly #architecture: Architecture;

  constructor(scope: Construct, id: string, props: { spec: ClusterSpec; architecture: Architecture }) {
    super(scope, id);
    this.#architecture = props.architecture;
    const groups: NonNullable<RestSpec['groups']> = {};
    const late: NonNullable<contract.DeclaredCluster['Groups']> = {};
    for (const [name, group] of Object.entries(props.spec.groups ?? {})) {
      const image = this.#imageOf(name, group);
      const tokens = Object.entries(group.env ?? {}).filter(([, value]) => Token.isUnresolved(value));
      const env = group.env && {
        ...group.env,
        ...Object.fromEntries(tokens.map(([key]) => [key, UNRESOLVED])),
      };
      groups[name] = defined({
        ...group,
        build: undefined,
        env,
        image: Token.isUnresolved(image) ? UNRESOLVED : image,
      });
      const lateEnv = Object.fromEntries(tokens.map(([key, value]) => [key, Token.asString(value)]));
      late[name] = defined({ image, env: tokens.length > 0 ? lateEnv : undefined });
    }
    const spec = defined({ ...props.spec, groups: props.spec.groups && groups });
    const checked = checkSpec(spec);
    this.groupsWithDisks = checked ? contract.groupsWithDisks(checked) : [];
    this.properties = { Spec: JSON.stringify(spec), ...(props.spec.groups && { Groups: late }) };
  }

  #imageOf(name: string, { build, image }: GroupSpec): string | undefined {
    if (build !== undefined) {
      if (image !== undefined)
        throw new Error(`cluster.groups.${name} has both build and image. Remove one of them.`);
      const asset = this.#asset(name, build);
      this.repositories.push(asset.repository);
      return asset.imageUri;
    }
    if (typeof image === 'object') {
      this.repositories.push(image.repository);
      return image.repository.repositoryUriForTagOrDigest(image.imageTag);
    }
    if (Token.isUnresolved(image))
      throw new Error(
        `cluster.groups.${name}.image is a token, so Skep cannot grant its pull. Pass { repository, imageTag }.`,
      );
    const repository = image && importRepository(this, name, image);
    if (repository) this.repositories.push(repository);
    return image;
  }

  #asset(name: string, build: contract.BuildPlan): DockerImageAsset {
    const { context, ...options } = contract.buildFields(build);
    const [issue] =
      contract.NewBuild.omit({ pack: true, rebuild: true }).safeParse(options).error?.issues ?? [];
    const property = `cluster.groups.${name}.build`;
    if (issue) throw new Error(`${[property, ...issue.path].join('.')}: ${issue.message}`);
    const { dockerfile, target, args = {} } = options;
    const file = resolve(context, dockerfile);
    if (!existsSync(file))
      throw new Error(`${property}: There is no file ${file}. Name a folder with a Dockerfile.`);
    const isArm = this.#architecture === 'arm64';
    if (isArm !== (process.arch === 'arm64'))
      Annotations.of(this).addInfoV2(
        'skep:crossBuild',
        `Docker builds ${name} for ${this.#architecture}. ${contract.CROSS_BUILD_ADVICE}`,
      );
    const pairs = Array.isArray(args) ? args.map((each) => each.split(/=(.*)/s)) : Object.entries(args);
    return new DockerImageAsset(this, name, {
      directory: resolve(context),
      file: dockerfile,
      target,
      buildArgs: Object.fromEntries(pairs.map(([key, value]) => [key, String(value)])),
      platform: isArm ? Platform.LINUX_ARM64 : Platform.LINUX_AMD64,
      ignoreMode: IgnoreMode.DOCKER,
    });
  }
}

/** Returns undefined if the spec has a token that only the deployment can check. */
function checkSpec(spec: object): contract.ClusterSpec | undefined {
  const { data, error } = contract.ClusterSpec.safeParse(contract.withProgramDefaults(spec), {
    reportInput: true,
  });
  // Only the deployment can check the value of a token.
  const issue = error?.issues.find(({ input }) => !Token.isUnresolved(input));
  if (issue) throw new Error(`${['cluster', ...issue.path].join('.')}: ${issue.message}`);
  const refusal =
    data && (contract.deploymentRefusal(data) ?? contract.clusterRefusal(data, contract.runnerAbilities.aws));
  if (refusal) throw new Error(`cluster.${refusal}`);
  return data;
}

/** Returns the repository of an image, or undefined if it is not in a private registry of ECR. */
export function importRepository(scope: Construct, id: string, image: string): ecr.IRepository | undefined {
  const [, account, region, repositoryName] =
    /^(\d{12})\.dkr[.-]ecr(?:-fips)?\.([a-z0-9-]+)\.[^/]+\/([^:@]+)/.exec(image) ?? [];
  if (repositoryName === undefined) return undefined;
  const repositoryArn = `arn:${Aws.PARTITION}:ecr:${region}:${account}:repository/${repositoryName}`;
  return ecr.Repository.fromRepositoryAttributes(scope, id, { repositoryArn, repositoryName });
}
