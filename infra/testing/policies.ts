/**
 * Evaluates a template's IAM policies with `@cloud-copilot/iam-simulate`, after replacing references with
 * realistic ARNs. The simulator is licensed under the AGPL; only tests use it, and it is not shipped.
 */
import { runSimulation } from '@cloud-copilot/iam-simulate';
import type { Resource } from './synthesis.ts';

export const ACCOUNT = '123456789012';
export const REGION = 'eu-central-1';
export const STACK_ID = `arn:aws:cloudformation:${REGION}:${ACCOUNT}:stack/Bees/00000000-0000-0000-0000-000000000000`;

export interface Request {
  readonly action: string;
  /** @default * */
  readonly resource?: string;
  /** Condition keys and their values. */
  readonly context?: Readonly<Record<string, string | string[]>>;
}

/** The permissions of one role. */
export interface Principal {
  /** Rejects if the action, resource or condition key is unknown, so that a typo cannot pass as a denial. */
  may(request: Request): Promise<boolean>;
  /** All actions in the role's policy statements. */
  readonly actions: readonly string[];
}

const pseudoParameters: Record<string, string> = {
  'AWS::AccountId': ACCOUNT,
  'AWS::Region': REGION,
  'AWS::Partition': 'aws',
  'AWS::URLSuffix': 'amazonaws.com',
  'AWS::StackId': STACK_ID,
  'AWS::StackName': 'Bees',
};

const arnOf: Record<string, (id: string) => string> = {
  'AWS::DynamoDB::Table': (id) => `arn:aws:dynamodb:${REGION}:${ACCOUNT}:table/${id}`,
  'AWS::Lambda::Function': (id) => `arn:aws:lambda:${REGION}:${ACCOUNT}:function:${id}`,
  'AWS::S3::Bucket': (id) => `arn:aws:s3:::${id.toLowerCase()}`,
  'AWS::SQS::Queue': (id) => `arn:aws:sqs:${REGION}:${ACCOUNT}:${id}`,
  'AWS::ECR::Repository': (id) => `arn:aws:ecr:${REGION}:${ACCOUNT}:repository/${id.toLowerCase()}`,
  'AWS::IAM::Role': (id) => `arn:aws:iam::${ACCOUNT}:role/${id}`,
  'AWS::CodeBuild::Project': (id) => `arn:aws:codebuild:${REGION}:${ACCOUNT}:project/${id}`,
};
const references: Record<string, (id: string) => string> = {
  'AWS::SecretsManager::Secret': (id) => `arn:aws:secretsmanager:${REGION}:${ACCOUNT}:secret:${id}-AbCdEf`,
  'AWS::Route53::HostedZone': () => 'Z0123456789',
  'AWS::EC2::Subnet': (id) => physicalId('subnet', id),
  'AWS::EC2::SecurityGroup': (id) => physicalId('sg', id),
  'AWS::EC2::LaunchTemplate': (id) => physicalId('lt', id),
};

/** Derives an EC2-style ID from a logical ID. */
function physicalId(prefix: string, id: string): string {
  return `${prefix}-${Buffer.from(id).toString('hex').slice(-17)}`;
}

/** Returns whether the policies allow a request by `principal`, an ARN. Rejects like `Principal.may`. */
export async function isAllowed(
  principal: string,
  identityPolicies: { name: string; policy: unknown }[],
  { action, resource = '*', context = {} }: Request,
): Promise<boolean> {
  const accountId = principal.split(':')[4]!;
  const answer = await runSimulation(
    {
      request: {
        principal,
        action,
        resource: { resource, accountId },
        contextVariables: context as Record<string, string | string[]>,
      },
      identityPolicies,
      ...(action.startsWith('kms:') && { resourcePolicy: defaultKeyPolicy(accountId) }),
      serviceControlPolicies: [],
      resourceControlPolicies: [],
    },
    {},
  );
  if (answer.resultType === 'error') throw new Error(`${action}: ${JSON.stringify(answer.errors)}`);
  if (answer.resultType === 'single' && (answer.result.ignoredContextKeys ?? []).length > 0) {
    throw new Error(`${action} does not support the condition keys ${answer.result.ignoredContextKeys}`);
  }
  return answer.overallResult === 'Allowed';
}

/**
 * IAM policies apply to a KMS key only if its own policy admits the account.
 * https://docs.aws.amazon.com/kms/latest/developerguide/key-policy-default.html
 */
function defaultKeyPolicy(account: string) {
  const Principal = { AWS: `arn:aws:iam::${account}:root` };
  return {
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' }],
  };
}

export class Permissions {
  readonly #resources: Readonly<Record<string, Resource>>;

  constructor(resources: Readonly<Record<string, Resource>>) {
    this.#resources = resources;
  }

  /** Returns the logical ID that contains `part`. Throws unless exactly one resource of this type matches. */
  idOf(type: string, part: string): string {
    const ids = Object.entries(this.#resources).filter(
      ([id, { Type }]) => Type === type && id.includes(part),
    );
    if (ids.length !== 1) throw new Error(`${ids.length} resources of ${type} have ${part} in their id`);
    return ids[0]![0];
  }

  /** Like `idOf`, but returns the ARN or physical ID that policies use. */
  named(type: string, part: string): string {
    const id = this.idOf(type, part);
    return (arnOf[type] ?? references[type] ?? ((same) => same))(id);
  }

  /** Returns the role whose logical ID contains `part`. */
  of(part: string): Principal {
    const role = this.idOf('AWS::IAM::Role', part);
    const inline = (this.#resources[role]!.Properties.Policies ?? []) as { PolicyDocument: unknown }[];
    const attached = Object.values(this.#resources).filter(
      ({ Type, Properties }) =>
        Type === 'AWS::IAM::Policy' && JSON.stringify(Properties.Roles).includes(`"${role}"`),
    );
    if (this.#resources[role]!.Properties.ManagedPolicyArns !== undefined) {
      throw new Error(`${role} has managed policies, which this helper cannot evaluate`);
    }
    const documents = [
      ...inline,
      ...attached.map(({ Properties }) => Properties as { PolicyDocument: unknown }),
    ].map(
      ({ PolicyDocument }) => this.#resolve(PolicyDocument) as { Statement: { Action: string | string[] }[] },
    );
    const identityPolicies = documents.map((policy, index) => ({ name: `${role}${index}`, policy }));
    return {
      actions: documents.flatMap(({ Statement }) => Statement.flatMap(({ Action }) => Action)),
      may: (request) => isAllowed(`arn:aws:iam::${ACCOUNT}:role/${role}`, identityPolicies, request),
    };
  }

  #resolve(value: unknown): unknown {
    if (Array.isArray(value)) return value.map((each) => this.#resolve(each));
    if (typeof value !== 'object' || value === null) return value;
    const [[key, argument] = ['', undefined]] = Object.entries(value);
    if (key === 'Ref') return this.#reference(argument as string);
    if (key === 'Fn::GetAtt') return this.#attribute(argument as [string, string]);
    if (key === 'Fn::Join') {
      const [separator, parts] = argument as [string, unknown[]];
      return parts.map((part) => this.#resolve(part)).join(separator);
    }
    if (key === 'Fn::Sub') {
      return (argument as string).replace(/\$\{([^}]+)\}/g, (_, name: string) => this.#reference(name));
    }
    return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, this.#resolve(each)]));
  }

  #reference(name: string): string {
    const known = pseudoParameters[name];
    if (known !== undefined) return known;
    const type = this.#resources[name]?.Type;
    return (references[type ?? ''] ?? ((id) => id))(name);
  }

  #attribute([id, attribute]: [string, string]): string {
    const type = this.#resources[id]?.Type ?? '';
    if (attribute === 'Arn' && arnOf[type] !== undefined) return arnOf[type](id);
    if (attribute === 'GroupId') return this.#reference(id);
    throw new Error(`Cannot resolve ${id}.${attribute} of type ${type}`);
  }
}
