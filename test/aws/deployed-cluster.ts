/** Test access to a deployed cluster through its control API, Lambda functions and containers. */
import { AutoScalingClient, DescribeAutoScalingGroupsCommand } from '@aws-sdk/client-auto-scaling';
import { CloudFormationClient, DescribeStacksCommand } from '@aws-sdk/client-cloudformation';
import { DynamoDBClient, ListTablesCommand } from '@aws-sdk/client-dynamodb';
import {
  DescribeNetworkInterfacesCommand,
  DescribeSubnetsCommand,
  DescribeVpcsCommand,
  EC2Client,
} from '@aws-sdk/client-ec2';
import {
  GetRolePolicyCommand,
  IAMClient,
  ListRolePoliciesCommand,
  PutRolePolicyCommand,
} from '@aws-sdk/client-iam';
import { GetFunctionConfigurationCommand, InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
import {
  GetResourcesCommand,
  ResourceGroupsTaggingAPIClient,
} from '@aws-sdk/client-resource-groups-tagging-api';
import {
  GetSecretValueCommand,
  PutSecretValueCommand,
  SecretsManagerClient,
} from '@aws-sdk/client-secrets-manager';
import {
  type ApiClient,
  ApiError,
  type ClusterView,
  createApiClient,
  type NodeView,
  parseMachineId,
  tagKeys,
} from '@skep/contract';
import type { NodeHost } from '@skep/host/node';
import Docker from 'dockerode';
import type * as z from 'zod';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { clientOf } from '../../tools/aws-local/account/emulated-user.ts';
import type { Instance } from '../../tools/aws-local/account/front/instances.ts';
import { until } from '../setup/waiting.ts';

const CALL_TIMEOUT_MS = 10_000;
const HEALED_WITHIN_MS = 180_000;
const CONSOLE_TAIL = 1_500;

export interface Machine {
  readonly slot: string;
  readonly generation: number;
}

/** A statement of an IAM policy. */
interface Statement {
  readonly Action: string | readonly string[];
}

export class DeployedCluster {
  readonly api: ApiClient;
  readonly name = 'hive';
  readonly params = { cluster: this.name };
  /** The stack's outputs by name. */
  readonly outputs: Readonly<Record<string, string>>;
  readonly #user: EmulatedUser;
  readonly #docker = new Docker();

  private constructor(user: EmulatedUser, host: NodeHost, outputs: Record<string, string>, token: string) {
    this.#user = user;
    this.outputs = outputs;
    this.api = createApiClient({
      baseUrl: user.controlUrl,
      token,
      fetch: (url, init) => host.http.fetch(url, { timeoutMs: CALL_TIMEOUT_MS, ...init }),
    });
  }

  /** Reads the admin token from Secrets Manager, as a user would. */
  static async of(user: EmulatedUser, host: NodeHost, stack: string): Promise<DeployedCluster> {
    const cloudFormation = new CloudFormationClient(clientOf(user));
    const { Stacks = [] } = await cloudFormation.send(new DescribeStacksCommand({ StackName: stack }));
    const outputs = Object.fromEntries(Stacks[0]!.Outputs!.map((each) => [each.OutputKey, each.OutputValue]));
    const secrets = new SecretsManagerClient(clientOf(user));
    const { SecretString } = await secrets.send(
      new GetSecretValueCommand({ SecretId: outputs.AdminTokenSecret }),
    );
    const { token } = JSON.parse(SecretString!) as { token: string };
    return new DeployedCluster(user, host, outputs, token);
  }

  /** Changes the admin's token in Secrets Manager, as the owner of the stack would. */
  async setAdminSecret(token: string): Promise<void> {
    const input = { SecretId: this.outputs.AdminTokenSecret, SecretString: JSON.stringify({ token }) };
    await new SecretsManagerClient(clientOf(this.#user)).send(new PutSecretValueCommand(input));
  }

  view(): Promise<ClusterView> {
    return this.api.getCluster({ params: this.params });
  }

  /** Returns an empty list while the control API is unavailable. */
  async nodes(): Promise<NodeView[]> {
    try {
      return await this.api.listNodes({ params: this.params });
    } catch (error) {
      if (error instanceof ApiError && error.problem !== undefined && error.status !== 503) throw error;
      return [];
    }
  }

  async node(slot: string): Promise<NodeView | undefined> {
    return (await this.nodes()).find((node) => node.slot === slot);
  }

  /** Invokes a Lambda function and parses its response. Throws if the function fails. */
  async invoke<T>(functionName: string, payload: unknown, answer: z.ZodType<T>): Promise<T> {
    const lambda = new LambdaClient(clientOf(this.#user));
    const { FunctionError, Payload } = await lambda.send(
      new InvokeCommand({ FunctionName: functionName, Payload: JSON.stringify(payload) }),
    );
    const text = Buffer.from(Payload!).toString('utf8');
    if (FunctionError !== undefined) throw new Error(`${functionName}: ${text}`);
    return answer.parse(JSON.parse(text));
  }

  /** Runs `work` while a function's role lacks one action. */
  async withoutPermission<T>(FunctionName: string, action: string, work: () => Promise<T>): Promise<T> {
    const [iam, lambda] = [new IAMClient(clientOf(this.#user)), new LambdaClient(clientOf(this.#user))];
    const { Role } = await lambda.send(new GetFunctionConfigurationCommand({ FunctionName }));
    const RoleName = Role!.split('/').at(-1);
    const { PolicyNames = [] } = await iam.send(new ListRolePoliciesCommand({ RoleName }));
    const policy = { RoleName, PolicyName: PolicyNames[0] };
    const original = decodeURIComponent((await iam.send(new GetRolePolicyCommand(policy))).PolicyDocument!);
    const document = JSON.parse(original);
    const without = (each: Statement) => ({
      ...each,
      Action: [each.Action].flat().filter((name) => name !== action),
    });
    const changed = JSON.stringify({ ...document, Statement: document.Statement.map(without) });
    await iam.send(new PutRolePolicyCommand({ ...policy, PolicyDocument: changed }));
    try {
      return await work();
    } finally {
      await iam.send(new PutRolePolicyCommand({ ...policy, PolicyDocument: original }));
    }
  }

  /** Returns the current lease holder. */
  async leader(): Promise<(Machine & { readonly term: number }) | undefined> {
    const { lease } = await this.view();
    const leader = parseMachineId(lease.holder);
    if (!lease.held || leader === undefined) return undefined;
    return { ...leader, term: lease.term };
  }

  /** The instance that a slot's machine runs on. Earlier clusters had the same slots, so this takes the latest. */
  instanceOf({ slot, generation }: Machine): Instance | undefined {
    return this.#user.account.front.instances.all().findLast(({ launch }) => {
      const tag = (key: string) => launch.instanceTags.find(({ Key }) => Key === key)?.Value;
      return tag('skep:slot') === slot && tag('skep:generation') === String(generation);
    });
  }

  /** The last 64 KiB of the console, with the log of the agent or the control API. It outlives the instance. */
  consoleOf({ instanceId }: Instance): Promise<string> {
    return this.#user.account.front.instances.consoleOutput(instanceId);
  }

  /** Kills the instance without a clean shutdown. */
  async cutPower(instance: Instance): Promise<void> {
    await this.#container(instance).kill();
  }

  /** Kills only the agent's container, not the instance. */
  async crashAgent(instance: Instance): Promise<void> {
    const crash = await this.#container(instance).exec({ Cmd: ['docker', 'rm', '--force', 'skep-agent'] });
    await crash.start({});
  }

  #container({ instanceId }: Instance): Docker.Container {
    return this.#docker.getContainer(`${this.#user.account.label}-${instanceId}`);
  }

  /** Waits until a later generation is serving in the slot. */
  replacement({ slot, generation }: Machine): Promise<NodeView> {
    const check = async () => {
      const node = await this.node(slot);
      return node !== undefined && node.generation > generation && node.state === 'serving' && node;
    };
    return this.until(`${slot}@${generation} to be replaced`, check, HEALED_WITHIN_MS);
  }

  until<T>(
    awaited: string,
    check: () => Promise<T | undefined | false>,
    timeoutMs = HEALED_WITHIN_MS,
  ): Promise<T> {
    return until(awaited, check, { timeoutMs, everyMs: 250, state: () => this.describe() });
  }

  /**
   * Lists the deployment's resources. Gets tables from DynamoDB, because MiniStack keeps the tags of deleted
   * ones.
   */
  async resources(): Promise<string[]> {
    const client = clientOf(this.#user);
    const ec2 = new EC2Client(client);
    const Filters = [{ Name: 'tag-key', Values: [tagKeys.deployment] }];
    const [tagged, tables, groups, vpcs, subnets, interfaces] = await Promise.all([
      new ResourceGroupsTaggingAPIClient(client).send(
        new GetResourcesCommand({ TagFilters: [{ Key: tagKeys.deployment }] }),
      ),
      new DynamoDBClient(client).send(new ListTablesCommand({})),
      new AutoScalingClient(client).send(new DescribeAutoScalingGroupsCommand({})),
      ec2.send(new DescribeVpcsCommand({ Filters })),
      ec2.send(new DescribeSubnetsCommand({ Filters })),
      ec2.send(new DescribeNetworkInterfacesCommand({ Filters })),
    ]);
    return [
      ...(tagged.ResourceTagMappingList ?? [])
        .map(({ ResourceARN = '' }) => ResourceARN)
        .filter((arn) => !arn.startsWith('arn:aws:dynamodb:')),
      ...(tables.TableNames ?? []),
      ...(groups.AutoScalingGroups ?? []).map(({ AutoScalingGroupName }) => AutoScalingGroupName),
      ...(vpcs.Vpcs ?? []).map(({ VpcId }) => VpcId),
      ...(subnets.Subnets ?? []).map(({ SubnetId }) => SubnetId),
      ...(interfaces.NetworkInterfaces ?? []).map(({ NetworkInterfaceId }) => NetworkInterfaceId),
    ].map(String);
  }

  /** Node states and console output, for timeout errors. */
  async describe(): Promise<string> {
    const nodes = await this.nodes().catch(() => []);
    const { instances } = this.#user.account.front;
    const consoles = instances.all().map(async ({ instanceId, state, address }) => {
      const output = await instances.consoleOutput(instanceId).catch((error: Error) => error.message);
      return `${instanceId} ${state} at ${address}:\n${output.slice(-CONSOLE_TAIL)}`;
    });
    const states = nodes.map(({ slot, generation, state }) => `${slot}@${generation} ${state}`);
    return [...states, ...(await Promise.all(consoles))].join('\n');
  }
}
