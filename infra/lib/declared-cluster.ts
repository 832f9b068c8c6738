/** Turns the property `cluster` into the spec that the control API gets, with an image for each `build`. */
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import * as contract from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { InstanceType } from 'aws-cdk-lib/aws-ec2';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import { DockerImageAsset, Platform } from 'aws-cdk-lib/aws-ecr-assets';
import type { IGrantable, IRole } from 'aws-cdk-lib/aws-iam';
import { Annotations, Aws, IgnoreMode, IgnoreStrategy, Lazy, Token } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import type * as z from 'zod';
import { type Architecture, checkInstanceType } from './container-host.ts';
import { type SecretSource, secretIdOf } from './secret-grants.ts';

type RestSpec = z.input<typeof contract.ClusterSpec>;

/** An image in ECR. A `DockerImageAsset` has these fields too. */
export interface EcrImage {
  readonly repository: ecr.IRepository;
  /** A tag, or a digest such as `sha256:…`. CloudFormation does not notice a tag that moves, but `skep aws up` does. */
  readonly imageTag: string;
}

/**
 * A group of nodes. The CDK builds the folder in `build`, whose path is absolute or starts at the folder of cdk.json. The values
 * of `env` may be tokens. They are not secret, so use `secrets` for keys and passwords.
 */
export type GroupSpec = Omit<NonNullable<RestSpec['groups']>[string], 'image' | 'secrets' | 'iamRole'> & {
  /** The name of a public image or of one in ECR, or a repository and a tag. The nodes get the right to pull it. */
  image?: string | EcrImage;
  /**
   * Files that the program finds in `SKEP_SECRETS`. With a name such as `'keys/$SKEP_SLOT'`, each node gets its own. The control
   * API gets the right to read them.
   */
  secrets?: Record<string, SecretSource>;
};

/** A cluster in the form of the REST API, such as `{ peers: 5, graceMs: 9000 }`. */
export type ClusterSpec = Partial<Omit<RestSpec, 'groups' | 'securityGroups'>> & {
  groups?: Record<string, GroupSpec>;
};

/** Stands in the spec for a value that CloudFormation fills in. */
const UNRESOLVED = 'unresolved';

/** The constructor throws if the control API would refuse the spec, and names the property. */
export class DeclaredCluster extends Construct {
  readonly properties: Pick<contract.DeclaredCluster, 'Spec' | 'Groups'>;
  /** The repositories from which the nodes pull. */
  readonly #repositories: ecr.IRepository[] = [];
  /** The secrets of all groups. */
  readonly secrets: SecretSource[] = [];
  /** The groups whose nodes have disks. */
  readonly groupsWithDisks: readonly { readonly name: string; readonly count: number }[];
  /** The fields that say which groups there are, and which of them are open. */
  readonly publicSpec: contract.PublicSpec;
  /** The closed groups that have their own security groups. A caller may add some until the synthesis. */
  readonly securityGroups = new Set<string>();
  readonly #architecture: Architecture;
  readonly #groups: Readonly<Record<string, GroupSpec>>;
  /** The fields of each group that CloudFormation resolves. */
  readonly #late: NonNullable<contract.DeclaredCluster['Groups']> = {};

  constructor(
    scope: Construct,
    id: string,
    props: { spec: ClusterSpec; architecture: Architecture; spotGroups?: readonly string[] },
  ) {
    super(scope, id);
    this.#architecture = props.architecture;
    this.#groups = props.spec.groups ?? {};
    const groups: NonNullable<RestSpec['groups']> = {};
    for (const [name, group] of Object.entries(props.spec.groups ?? {})) {
      if ('iamRole' in group)
        throw new Error(`cluster.groups.${name} has iamRole. Remove it, and call \`roleOf\` instead.`);
      const image = this.#imageOf(name, group);
      const tokens = Object.entries(group.env ?? {}).filter(([, value]) => Token.isUnresolved(value));
      const env = group.env && {
        ...group.env,
        ...Object.fromEntries(tokens.map(([key]) => [key, UNRESOLVED])),
      };
      const sources = Object.entries(group.secrets ?? {});
      this.secrets.push(...sources.map(([, source]) => source));
      const secretsAs = (textOf: (id: string) => string) =>
        group.secrets &&
        Object.fromEntries(sources.map(([file, source]) => [file, textOf(secretIdOf(source))]));
      groups[name] = defined({
        ...group,
        build: undefined,
        env,
        secrets: secretsAs((id) => (Token.isUnresolved(id) ? UNRESOLVED : id)),
        image: Token.isUnresolved(image) ? UNRESOLVED : image,
      });
      const lateEnv = Object.fromEntries(tokens.map(([key, value]) => [key, Token.asString(value)]));
      this.#late[name] = defined({
        image,
        secrets: secretsAs(String),
        env: tokens.length > 0 ? lateEnv : undefined,
      });
    }
    const spec = defined({ ...props.spec, groups: props.spec.groups && groups });
    for (const name of contract.instanceTypesOf(spec))
      checkInstanceType(new InstanceType(name), props.architecture);
    const checked = checkSpec(spec);
    if (checked) checkSpot(checked, props.spotGroups);
    this.groupsWithDisks = checked ? contract.groupsWithDisks(checked) : [];
    // A token hides the parsed spec. The fields of `public` decide which resources exist, so they can have none.
    this.publicSpec = checked ?? (spec as contract.PublicSpec);
    if (Token.isUnresolved(JSON.stringify([spec.public, Object.values(groups).map((each) => each.public)])))
      throw new Error('cluster: `public` cannot have a token. To admit such a source, use `connectionsOf`.');
    const produce = () => {
      const securityGroups = this.securityGroups.size > 0 ? [...this.securityGroups].sort() : undefined;
      return JSON.stringify({ ...spec, securityGroups });
    };
    this.properties = { Spec: Lazy.string({ produce }), ...(props.spec.groups && { Groups: this.#late }) };
  }

  /** The names of the groups that run programs. */
  get programGroups(): string[] {
    return Object.keys(this.#groups).filter((name) => contract.isProgram(this.#groups[name]!));
  }

  /** A caller may do this until the synthesis. */
  setRole(group: string, role: IRole): void {
    this.#late[group]!.iamRole = { arn: role.roleArn, region: Aws.REGION };
  }

  /** The nodes pull the images, and the control API looks up the digests of their tags. */
  grantImages({ nodes, controlApi }: { nodes: IGrantable; controlApi: IGrantable }): void {
    for (const repository of this.#repositories) {
      repository.grantPull(nodes);
      repository.grant(controlApi, 'ecr:BatchGetImage');
    }
  }

  #imageOf(name: string, { build, image }: GroupSpec): string | undefined {
    if (build !== undefined) {
      if (image !== undefined)
        throw new Error(`cluster.groups.${name} has both build and image. Remove one of them.`);
      const asset = this.#asset(name, build);
      this.#repositories.push(asset.repository);
      return asset.imageUri;
    }
    if (typeof image === 'object') {
      this.#repositories.push(image.repository);
      return image.repository.repositoryUriForTagOrDigest(image.imageTag);
    }
    if (Token.isUnresolved(image))
      throw new Error(
        `cluster.groups.${name}.image is a token, so Skep cannot grant its pull. Pass { repository, imageTag }.`,
      );
    const repository = image && importRepository(this, name, image);
    if (repository) this.#repositories.push(repository);
    return image;
  }

  /** Throws if the image could get the file from which the user has made a secret. Such a file usually has the secret's name. */
  #requireNoSecrets(context: string, property: string): void {
    const ignoreFile = join(context, '.dockerignore');
    const rules = IgnoreStrategy.docker(
      context,
      existsSync(ignoreFile) ? readFileSync(ignoreFile, 'utf8').split(/\r?\n/) : [],
    );
    for (const [group, { secrets = {} }] of Object.entries(this.#groups)) {
      const names = Object.values(secrets)
        .map(secretIdOf)
        .filter((id) => !Token.isUnresolved(id));
      const patterns = names.flatMap((id) =>
        ['.', context, dirname(context)].map((base) => resolve(base, contract.sourceFor(id, `${group}-*`))),
      );
      const exposed = globSync(patterns).find(
        (path) => path.startsWith(`${context}/`) && statSync(path).isFile() && !rules.ignores(path),
      );
      if (exposed) throw new Error(`${property}: ${contract.describeExposedSecret(exposed, 'build')}`);
    }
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
    this.#requireNoSecrets(resolve(context), property);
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
  const { data, error } = contract.ClusterSpec.safeParse(spec, {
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

function checkSpot(spec: contract.ClusterSpec, spotGroups: readonly string[] = []): void {
  const known = [...new Set([...contract.resolveGroups(spec).keys(), ...contract.Role.options])];
  const unknown = spotGroups.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`There is no group ${unknown} to run on Spot. Choose from ${known.join(', ')}.`);
  const refusal = contract.spotRefusal(spotGroups, spec);
  if (refusal) throw new Error(`cluster.${refusal}`);
}

/** Returns the repository of an image, or undefined if it is not in a private registry of ECR. */
export function importRepository(scope: Construct, id: string, image: string): ecr.IRepository | undefined {
  const [, account, region, repositoryName] =
    /^(\d{12})\.dkr[.-]ecr(?:-fips)?\.([a-z0-9-]+)\.[^/]+\/([^:@]+)/.exec(image) ?? [];
  if (repositoryName === undefined) return undefined;
  const repositoryArn = `arn:${Aws.PARTITION}:ecr:${region}:${account}:repository/${repositoryName}`;
  return ecr.Repository.fromRepositoryAttributes(scope, id, { repositoryArn, repositoryName });
}
