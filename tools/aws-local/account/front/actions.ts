/**
 * Translates an API call into the IAM actions, resources and condition keys that AWS checks for it.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/reference_policies_actions-resources-contextkeys.html
 *
 * A call that has no translation here needs its own action on the resource `*`. Most roles lack that, so a new call
 * fails the test until it gets a translation.
 */
import { type AutoScalingClient, DescribeAutoScalingGroupsCommand } from '@aws-sdk/client-auto-scaling';
import type { Request } from '../../../../infra/testing/policies.ts';
import type { ElasticIps } from './elastic-ips.ts';
import type { Instances } from './instances.ts';
import { launchOf } from './launch.ts';
import { readForm } from './query-protocol.ts';
import type { Records } from './records.ts';
import { CreateFleet, CreateSnapshot, CreateVolume, DeleteTags, RunInstances, type Tag } from './requests.ts';
import { AWS_MANAGED_KEY, type Volumes } from './volumes.ts';

export interface Call {
  /** The service that the call is signed for, or `registry` for a call of `docker pull`. */
  readonly service: string;
  readonly method: string;
  readonly url: URL;
  /** The operation, if the call uses a JSON protocol. */
  readonly operation: string | undefined;
  readonly body: string;
}

export interface ActionSources {
  readonly instances: Instances;
  readonly volumes: Volumes;
  readonly elasticIps: ElasticIps;
  readonly records: Records;
  readonly autoScaling: AutoScalingClient;
  /** Returns the ARN of the role in an instance profile. */
  roleOfProfile(profile: string): Promise<string>;
}

// biome-ignore lint/suspicious/noExplicitAny: each operation has its own JSON body.
type Json = any;

const transactionActions: Record<string, string> = {
  Put: 'PutItem',
  Update: 'UpdateItem',
  Delete: 'DeleteItem',
  ConditionCheck: 'ConditionCheckItem',
};
const s3Actions: Record<string, string> = {
  GET: 'GetObject',
  HEAD: 'GetObject',
  PUT: 'PutObject',
  // CreateMultipartUpload and CompleteMultipartUpload have no actions of their own.
  POST: 'PutObject',
  DELETE: 'DeleteObject',
};

export class Actions {
  readonly #sources: ActionSources;
  readonly #region: string;
  readonly #account: string;

  constructor(sources: ActionSources, { region, account }: { region: string; account: string }) {
    this.#sources = sources;
    this.#region = region;
    this.#account = account;
  }

  /** The caller needs all of the returned permissions. */
  async of(call: Call): Promise<Request[]> {
    const { service, operation, body } = call;
    if (operation !== undefined) return this.#ofJson(service, operation, JSON.parse(body));
    if (['registry', 'lambda', 'route53', 's3'].includes(service)) return [this.#ofRest(call)];
    return this.#ofForm(service, body);
  }

  arn(service: string, resource: string): string {
    return `arn:aws:${service}:${this.#region}:${this.#account}:${resource}`;
  }

  /** The ARN of a secret ends with a dash and six random characters. A grant by name must allow for those. */
  secretArn(id: string): string {
    return id.startsWith('arn:') ? id : this.arn('secretsmanager', `secret:${id}-AbCdEf`);
  }

  #ofJson(service: string, operation: string, input: Json): Request[] {
    const action = `${service}:${operation}`;
    const on = (resource: string) => ({ action, resource: this.arn(service, resource) });
    switch (service) {
      case 'dynamodb':
        return this.#ofDynamoDb(operation, input);
      case 'sqs':
        return [{ ...on(input.QueueUrl.split('/').at(-1)), action: action.replace(/Batch$/, '') }];
      case 'secretsmanager':
        return [{ action, resource: this.secretArn(input.SecretId) }];
      case 'ssm':
        return [operation === 'GetParameter' ? on(`parameter/${input.Name.replace(/^\//, '')}`) : { action }];
      case 'codebuild':
        return (input.ids ?? [input.id ?? input.projectName]).map((id: string) =>
          on(`project/${id.split(':')[0]}`),
        );
      case 'ecr':
        return [input.repositoryName === undefined ? { action } : on(`repository/${input.repositoryName}`)];
      case 'logs': {
        const stream = input.logStreamName === undefined ? '' : `:log-stream:${input.logStreamName}`;
        const request = on(`log-group:${input.logGroupName}${stream}`);
        if (input.tags === undefined) return [request];
        const tags = Object.entries<string>(input.tags).map(([Key, Value]) => ({ Key, Value }));
        const tagged = { ...request, context: tagKeys('RequestTag', tags) };
        return [tagged, { ...tagged, action: 'logs:TagResource' }];
      }
      default:
        return [{ action }];
    }
  }

  #ofDynamoDb(operation: string, input: Json): Request[] {
    const on = (action: string, table: string, keys: Json[]): Request => ({
      action: `dynamodb:${action}`,
      resource: this.arn('dynamodb', `table/${table}`),
      context: keys.length === 0 ? {} : { 'dynamodb:LeadingKeys': keys.map(({ S }) => S) },
    });
    const keysOf = (part: Json) =>
      (part.Item ?? part.Key)?.pk ?? part.ExpressionAttributeValues?.[':pk'] ?? [];
    const partsOf = (list: Json[]) => list.flatMap((each) => Object.entries<Json>(each));
    if (operation === 'TransactWriteItems') {
      return partsOf(input.TransactItems).map(([kind, part]) =>
        on(transactionActions[kind]!, part.TableName, [keysOf(part)].flat()),
      );
    }
    if (operation === 'BatchWriteItem') {
      return Object.entries<Json[]>(input.RequestItems).map(([table, writes]) => {
        const keys = partsOf(writes).flatMap(([, part]) => keysOf(part));
        return on(operation, table, keys);
      });
    }
    return [on(operation, input.TableName, [keysOf(input)].flat())];
  }

  #ofRest({ service, method, url, body }: Call): Request {
    const path = decodeURIComponent(url.pathname);
    const [, repository, part] = /^\/v2\/(.+)\/(manifests|blobs)\//.exec(path) ?? [];
    if (service === 'registry') {
      const action = part === 'manifests' ? 'ecr:BatchGetImage' : 'ecr:GetDownloadUrlForLayer';
      return { action, resource: this.arn('ecr', `repository/${repository}`) };
    }
    const [, invoked] = /\/functions\/(?:arn:[^/]+:function:)?([^/]+)\/invocations$/.exec(path) ?? [];
    if (service === 'lambda' && invoked !== undefined)
      return { action: 'lambda:InvokeFunction', resource: this.arn('lambda', `function:${invoked}`) };
    const [, zone] = /\/(hostedzone\/\w+)\/rrset\/?$/.exec(path) ?? [];
    if (service === 'route53' && zone !== undefined) return recordsRequest(method, zone, body);
    const [, bucket, key] = /^\/([^/]+)\/?(.*)$/.exec(path) ?? [];
    if (service === 's3' && key)
      return { action: `s3:${s3Actions[method]}`, resource: `arn:aws:s3:::${bucket}/${key}` };
    if (service === 's3' && url.searchParams.has('list-type')) {
      const context = { 's3:prefix': url.searchParams.get('prefix') ?? '' };
      return { action: 's3:ListBucket', resource: `arn:aws:s3:::${bucket}`, context };
    }
    // DeleteObjects needs the right for each key, and a role that empties a bucket needs it for all.
    if (service === 's3' && url.searchParams.has('delete'))
      return { action: 's3:DeleteObject', resource: `arn:aws:s3:::${bucket}/*` };
    if (service === 's3' && method === 'DELETE')
      return { action: 's3:DeleteBucket', resource: `arn:aws:s3:::${bucket}` };
    throw new Error(`actions.ts cannot translate ${method} ${path} of ${service}`);
  }

  async #ofForm(service: string, body: string): Promise<Request[]> {
    const input: Json = readForm(body);
    const action = `${service}:${input.Action}`;
    switch (action) {
      case 'ec2:RunInstances':
        return this.#ofLaunch('RunInstances', RunInstances.parse(input));
      case 'ec2:CreateFleet':
        return this.#ofFleet(CreateFleet.parse(input));
      case 'ec2:TerminateInstances':
      case 'ec2:GetConsoleOutput':
        return [input.InstanceId].flat().map((id) => this.#onInstance(action, id));
      case 'ec2:CreateVolume':
        return this.#ofNewVolume(CreateVolume.parse(input));
      case 'ec2:CreateSnapshot': {
        const { TagSpecification, VolumeId } = CreateSnapshot.parse(input);
        const source = this.#onVolume(action, VolumeId);
        return [...toCreate('CreateSnapshot', this.#snapshotArn('*'), TagSpecification), ...source];
      }
      case 'ec2:DeleteSnapshot':
        return this.#onSnapshot(action, input.SnapshotId);
      case 'ec2:CreateTags':
      case 'ec2:DeleteTags': {
        const { ResourceId, Tag = [] } = DeleteTags.parse(input);
        const tagged = ResourceId.flatMap((id) => [
          ...this.#onVolume(action, id),
          ...this.#onSnapshot(action, id),
        ]);
        return tagged.map((each) => ({ ...each, context: { ...each.context, ...requestedTags(Tag) } }));
      }
      case 'ec2:AttachVolume': {
        const volume = this.#sources.volumes.all().find(({ volumeId }) => volumeId === input.VolumeId);
        const onKey = this.#onKey(['CreateGrant'], volume?.keyArn);
        return [
          ...this.#onVolume(action, input.VolumeId),
          this.#onInstance(action, input.InstanceId),
          ...onKey,
        ];
      }
      case 'ec2:ModifyVolume':
      case 'ec2:DeleteVolume':
        return this.#onVolume(action, input.VolumeId);
      case 'ec2:DeleteNetworkInterface':
        return [this.#onInterface(action, input.NetworkInterfaceId)];
      case 'ec2:AssociateAddress': {
        const { elasticIps, instances } = this.#sources;
        const context = tagKeys('ResourceTag', elasticIps.get(input.AllocationId).tags);
        return [
          { action, resource: this.arn('ec2', `elastic-ip/${input.AllocationId}`), context },
          this.#onInstance(action, input.InstanceId),
          this.#onInterface(action, instances.get(input.InstanceId).networkInterfaceId),
        ];
      }
      case 'autoscaling:UpdateAutoScalingGroup': {
        const name = input.AutoScalingGroupName;
        const describe = new DescribeAutoScalingGroupsCommand({ AutoScalingGroupNames: [name] });
        const [group] = (await this.#sources.autoScaling.send(describe)).AutoScalingGroups ?? [];
        const context = tagKeys('ResourceTag', group?.Tags ?? []);
        return [{ action, resource: group!.AutoScalingGroupARN!, context }];
      }
      case 'sts:AssumeRole':
        return [{ action, resource: input.RoleArn }];
      case 'cloudformation:DescribeStacks':
        return [{ action, resource: input.StackName }];
      case 'iam:CreateServiceLinkedRole': {
        const name = input.AWSServiceName;
        const role = `aws-service-role/${name}/${serviceLinkedRoles[name]}`;
        const resource = `arn:aws:iam::${this.#account}:role/${role}`;
        return [{ action, resource, context: { 'iam:AWSServiceName': name } }];
      }
      default:
        return [{ action }];
    }
  }

  #ofNewVolume(request: CreateVolume): Request[] {
    const { volumes } = this.#sources;
    const { TagSpecification, SnapshotId } = request;
    const creation = toCreate('CreateVolume', this.arn('ec2', 'volume/*'), TagSpecification);
    const snapshot = volumes.snapshots.all().find(({ snapshotId }) => snapshotId === SnapshotId);
    if (SnapshotId !== undefined && snapshot === undefined) return creation;
    const key = volumes.keyArnOf(request);
    const onKey = this.#onKey(['DescribeKey', 'CreateGrant', 'GenerateDataKeyWithoutPlaintext'], key);
    if (snapshot === undefined) return [...creation, ...onKey];
    return [
      ...creation,
      ...this.#onSnapshot('ec2:CreateVolume', snapshot.snapshotId),
      ...onKey,
      ...this.#onKey(['DescribeKey', 'CreateGrant', 'ReEncryptFrom'], snapshot.keyArn),
      ...this.#onKey(['ReEncryptTo'], key),
    ];
  }

  /**
   * EC2 calls KMS with the rights of its own caller. The policy of the AWS managed key allows that to every role.
   * https://docs.aws.amazon.com/ebs/latest/userguide/how-ebs-encryption-works.html
   * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-encryption-requirements.html
   */
  #onKey(operations: string[], keyArn: string | undefined): Request[] {
    if (keyArn === undefined || keyArn.endsWith(AWS_MANAGED_KEY)) return [];
    return operations.map((operation) => ({
      action: `kms:${operation}`,
      resource: keyArn,
      context: {
        'kms:ViaService': `ec2.${this.#region}.amazonaws.com`,
        ...(operation === 'CreateGrant' && { 'kms:GrantIsForAWSResource': 'true' }),
      },
    }));
  }

  #onInstance(action: string, id: string): Request {
    const context = tagKeys('ResourceTag', this.#sources.instances.get(id).launch.instanceTags);
    return { action, resource: this.arn('ec2', `instance/${id}`), context };
  }

  #onInterface(action: string, id: string): Request {
    const owner = this.#sources.instances.all().find((each) => each.networkInterfaceId === id);
    const context = tagKeys('ResourceTag', owner?.launch.interfaceTags ?? []);
    return { action, resource: this.arn('ec2', `network-interface/${id}`), context };
  }

  /** A call for a missing volume gets the error `NotFound` instead. */
  #onVolume(action: string, id: string): Request[] {
    const volume = this.#sources.volumes.all().find(({ volumeId }) => volumeId === id);
    if (volume === undefined) return [];
    return [
      { action, resource: this.arn('ec2', `volume/${id}`), context: tagKeys('ResourceTag', volume.tags) },
    ];
  }

  /** A call for a missing snapshot gets the error `NotFound` instead. */
  #onSnapshot(action: string, id: string): Request[] {
    const snapshot = this.#sources.volumes.snapshots.all().find(({ snapshotId }) => snapshotId === id);
    if (snapshot === undefined) return [];
    return [{ action, resource: this.#snapshotArn(id), context: tagKeys('ResourceTag', snapshot.tags) }];
  }

  /** The ARN of a snapshot has no account. */
  #snapshotArn(id: string): string {
    return `arn:aws:ec2:${this.#region}::snapshot/${id}`;
  }

  /** A fleet needs its own permissions, and then launches with the caller's permissions for RunInstances. */
  async #ofFleet({ LaunchTemplateConfigs: [config], TagSpecification }: CreateFleet): Promise<Request[]> {
    const requests: Request[] = [{ action: 'ec2:CreateFleet', resource: this.arn('ec2', 'fleet/*') }];
    for (const { SubnetId } of config.Overrides) {
      const LaunchTemplate = config.LaunchTemplateSpecification;
      const launch = { MinCount: '1', MaxCount: '1', LaunchTemplate, SubnetId, TagSpecification } as const;
      const ofLaunch = await this.#ofLaunch('CreateFleet', launch);
      const ofFleet = ofLaunch
        .filter(({ action }) => action === 'ec2:RunInstances')
        .filter(({ resource }) => /:(instance|volume|image|subnet|launch-template)\//.test(resource!))
        .map((each) => ({ ...each, action: 'ec2:CreateFleet' }));
      requests.push(...ofLaunch, ...ofFleet);
    }
    return requests;
  }

  async #ofLaunch(operation: 'RunInstances' | 'CreateFleet', request: RunInstances): Promise<Request[]> {
    const { records, roleOfProfile } = this.#sources;
    const launch = launchOf(request, await records.template(request.LaunchTemplate!));
    const template = this.arn('ec2', `launch-template/${request.LaunchTemplate!.LaunchTemplateId}`);
    const action = 'ec2:RunInstances';
    const used = [
      template,
      `arn:aws:ec2:${this.#region}::image/${launch.imageId}`,
      this.arn('ec2', `subnet/${launch.subnetId}`),
    ];
    const stored = await records.securityGroups();
    const onGroups = launch.securityGroupIds.map((id) => ({
      action,
      resource: this.arn('ec2', `security-group/${id}`),
      context: tagKeys('ResourceTag', stored.find(({ GroupId }) => GroupId === id)?.Tags ?? []),
    }));
    // AWS does not document that a fleet supplies this key.
    const fromTemplate = operation === 'RunInstances' ? { 'ec2:LaunchTemplate': template } : {};
    const created = ['instance', 'volume', 'network-interface'].flatMap((kind) => {
      const resource = this.arn('ec2', `${kind}/*`);
      const tags = request.TagSpecification.find(({ ResourceType }) => ResourceType === kind)?.Tag ?? [];
      const creation = { action, resource, context: { ...tagKeys('RequestTag', tags), ...fromTemplate } };
      const tagging = { action: 'ec2:CreateTags', resource, context: { 'ec2:CreateAction': operation } };
      return tags.length === 0 ? [creation] : [creation, tagging];
    });
    const passRole = {
      action: 'iam:PassRole',
      resource: await roleOfProfile(launch.instanceProfile!),
      context: { 'iam:PassedToService': 'ec2.amazonaws.com' },
    };
    return [...used.map((resource) => ({ action, resource })), ...onGroups, ...created, passRole];
  }
}

const serviceLinkedRoles: Record<string, string> = {
  'autoscaling.amazonaws.com': 'AWSServiceRoleForAutoScaling',
  'elasticloadbalancing.amazonaws.com': 'AWSServiceRoleForElasticLoadBalancing',
};

function tagKeys(kind: 'RequestTag' | 'ResourceTag', tags: readonly Partial<Tag>[]): Record<string, string> {
  return Object.fromEntries(tags.map(({ Key, Value = '' }) => [`aws:${kind}/${Key}`, Value]));
}

/** A call without tags has no `aws:TagKeys`, and so meets every condition with `ForAllValues`. */
function requestedTags(tags: NonNullable<DeleteTags['Tag']>): NonNullable<Request['context']> {
  if (tags.length === 0) return {};
  return { ...tagKeys('RequestTag', tags), 'aws:TagKeys': tags.map(({ Key }) => Key) };
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/supported-iam-actions-tagging.html */
function toCreate(operation: string, resource: string, specifications: readonly { Tag: Tag[] }[]): Request[] {
  const context = requestedTags(specifications.flatMap(({ Tag }) => Tag));
  const creation = { action: `ec2:${operation}`, resource, context };
  const tagging = {
    action: 'ec2:CreateTags',
    resource,
    context: { ...context, 'ec2:CreateAction': operation },
  };
  return specifications.length === 0 ? [creation] : [creation, tagging];
}

function recordsRequest(method: string, zone: string, xml: string): Request {
  const resource = `arn:aws:route53:::${zone}`;
  if (method === 'GET') return { action: 'route53:ListResourceRecordSets', resource };
  const all = (element: string) =>
    [...xml.matchAll(new RegExp(`<${element}>([^<]+)<`, 'g'))].map(([, text]) => text!);
  const names = all('Name').map((name) => name.toLowerCase().replace(/\.$/, ''));
  const context = {
    'route53:ChangeResourceRecordSetsNormalizedRecordNames': names,
    'route53:ChangeResourceRecordSetsRecordTypes': all('Type'),
    'route53:ChangeResourceRecordSetsActions': all('Action'),
  };
  return { action: 'route53:ChangeResourceRecordSets', resource, context };
}
