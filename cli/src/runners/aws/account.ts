/** Access to one AWS account in one region. The SDK is slow to load, so each client loads on first use. */
import type { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import { parseIgnoringUnknownFields } from '@skep/contract/stored/unknown-fields';
import { jsonOf } from '@skep/contract/unknown-values';
import type * as z from 'zod';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError } from '../../basics/failure.ts';
import { formatDuration } from '../../basics/terminal/format.ts';
import { callAws } from './aws-failure.ts';
import {
  type ControlAccess,
  controlAccessIn,
  logGroupOf,
  type StackOutputs,
  stackOutputs,
} from './stack-outputs.ts';

export interface AccountOptions {
  /** Defaults to the region of the environment or the profile. */
  readonly region?: string | undefined;
  readonly profile?: string | undefined;
  readonly signal: AbortSignal;
}

export interface Identity {
  readonly account: string;
  readonly region: string;
  /** The caller's ARN. */
  readonly caller: string;
}

export interface Stack {
  /** The stack's ARN. Unlike its name, the ARN is never reused. */
  readonly id: string;
  readonly status: string;
  /** The bucket for results. Undefined if the stack was never complete. */
  readonly bucket: string | undefined;
  /** The name of the cluster that the stack declares. */
  readonly cluster: string | undefined;
  /** The name of its deployment, which is usually that of the stack. */
  readonly deployment: string | undefined;
  /** The removal policy of its disks. */
  readonly diskPolicy: string | undefined;
  /** The output `ElasticIps`. */
  readonly elasticIps: string | undefined;
}

/** Warns that the end of a stack's cluster releases its addresses. Empty if it has none. */
export function describeReleasedAddresses({ elasticIps }: Stack): string[] {
  return elasticIps ? [`This releases the Elastic IPs ${elasticIps}. You cannot get them back.`] : [];
}

export interface InvokeOptions<T> {
  /** The stack that the function belongs to. */
  readonly stack: string;
  readonly answer: z.ZodType<T>;
  readonly timeoutMs: number;
}

function noAnswer(functionName: string, timeoutMs: number): CliError {
  return new CliError(
    'unreachable',
    exitCodes.unreachable,
    `The function ${functionName} has not answered within ${formatDuration(timeoutMs)}, and may still be running. Check your network connection, and try again.`,
  );
}

/** All methods reject with CliError. */
export class AwsAccount {
  readonly #options: AccountOptions;
  #cloudFormation: Promise<CloudFormationClient> | undefined;

  constructor(options: AccountOptions) {
    this.#options = options;
  }

  get signal(): AbortSignal {
    return this.#options.signal;
  }

  /** Configuration for SDK clients. */
  get settings() {
    const { region, profile } = this.#options;
    return {
      ...(region === undefined ? {} : { region }),
      ...(profile === undefined ? {} : { profile }),
    };
  }

  region(): Promise<string> {
    return callAws(async () => (await this.cloudFormation()).config.region());
  }

  /** Returns the caller's identity, which also verifies the credentials. */
  async identity(): Promise<Identity> {
    const region = await this.region();
    const { STSClient, GetCallerIdentityCommand } = await import('@aws-sdk/client-sts');
    const { Account, Arn } = await this.ask((abortSignal) =>
      new STSClient(this.settings).send(new GetCallerIdentityCommand({}), { abortSignal }),
    );
    return { account: Account ?? '', region, caller: Arn ?? '' };
  }

  /** Finds a stack by name or id. Returns undefined if it does not exist or was deleted. */
  async stack(name: string): Promise<Stack | undefined> {
    const found = await this.#describe(name);
    if (found === undefined) return undefined;
    const output = (key: string) => found.Outputs?.find(({ OutputKey }) => OutputKey === key)?.OutputValue;
    return {
      id: found.StackId ?? '',
      status: found.StackStatus ?? '',
      bucket: output('BundlesBucket'),
      cluster: output('ClusterName'),
      deployment: output('Deployment'),
      diskPolicy: output('DiskPolicy'),
      elasticIps: output('ElasticIps'),
    };
  }

  async outputs(stack: string): Promise<StackOutputs> {
    const found = await this.#describe(stack);
    if (found === undefined) {
      throw notFoundError(
        `There is no stack ${stack} in ${await this.region()}. Check --stack and --region, or create it with \`skep aws deploy\`.`,
      );
    }
    const outputs = found.Outputs ?? [];
    return stackOutputs(stack, Object.fromEntries(outputs.map((each) => [each.OutputKey, each.OutputValue])));
  }

  /** A stack has no outputs until its first deployment is complete. Until then, this looks at its resources. */
  async controlAccess(stack: string): Promise<ControlAccess> {
    if ((await this.#describe(stack))?.StackStatus !== 'CREATE_IN_PROGRESS') return this.outputs(stack);
    const { paginateListStackResources } = await import('@aws-sdk/client-cloudformation');
    const client = await this.cloudFormation();
    const pages = await this.ask((abortSignal) =>
      Array.fromAsync(paginateListStackResources({ client }, { StackName: stack }, { abortSignal })),
    );
    const access = controlAccessIn(pages.flatMap((page) => page.StackResourceSummaries ?? []));
    if (access !== undefined) return access;
    throw new CliError(
      'not-created',
      exitCodes.unreachable,
      `The first deployment of ${stack} has not created the control API yet. Try again in a few minutes.`,
    );
  }

  /** The name of a stack's log group, also after a failed deployment. */
  async logGroup(stack: string): Promise<string> {
    const outputs = (await this.#describe(stack))?.Outputs;
    return outputs?.find(({ OutputKey }) => OutputKey === 'LogGroup')?.OutputValue ?? logGroupOf(stack);
  }

  /** Invokes a Lambda function and validates its response. */
  async invoke<T>(
    functionName: string,
    request: unknown,
    { stack, answer, timeoutMs }: InvokeOptions<T>,
  ): Promise<T> {
    const { LambdaClient, InvokeCommand } = await import('@aws-sdk/client-lambda');
    const command = new InvokeCommand({ FunctionName: functionName, Payload: JSON.stringify(request) });
    // After its own timeout, the SDK would call the function again, and a user's script would run twice.
    const late = AbortSignal.timeout(Math.ceil(timeoutMs));
    const { FunctionError, Payload } = await this.ask((signal) =>
      new LambdaClient(this.settings)
        .send(command, { abortSignal: AbortSignal.any([signal, late]) })
        .catch((error) => Promise.reject(late.aborted ? noAnswer(functionName, timeoutMs) : error)),
    );
    const value = jsonOf(new TextDecoder().decode(Payload));
    if (FunctionError !== undefined) {
      const reason = (value as { errorMessage?: unknown } | undefined)?.errorMessage ?? FunctionError;
      throw new CliError(
        'function-failed',
        exitCodes.failed,
        `The function ${functionName} failed: ${reason}. Read its log with \`aws logs tail ${await this.logGroup(stack)}\`.`,
      );
    }
    const checked = parseIgnoringUnknownFields(answer, value);
    if (checked.success) return checked.data;
    throw new CliError(
      'bad-answer',
      exitCodes.failed,
      `The function ${functionName} returned a response that this version of Skep cannot read. Deploy the stack again.`,
    );
  }

  /** Reads a secret. Never print it, and store it only in files that other users cannot read. */
  async secret(id: string): Promise<string> {
    const { SecretsManagerClient, GetSecretValueCommand } = await import('@aws-sdk/client-secrets-manager');
    const { SecretString } = await this.ask((abortSignal) =>
      new SecretsManagerClient(this.settings).send(new GetSecretValueCommand({ SecretId: id }), {
        abortSignal,
      }),
    );
    return SecretString ?? '';
  }

  /** The instances of an Auto Scaling group. */
  async instancesOf(group: string, { onlyInService = true } = {}): Promise<string[]> {
    const { AutoScalingClient, DescribeAutoScalingGroupsCommand } = await import(
      '@aws-sdk/client-auto-scaling'
    );
    const { AutoScalingGroups = [] } = await this.ask((abortSignal) =>
      new AutoScalingClient(this.settings).send(
        new DescribeAutoScalingGroupsCommand({ AutoScalingGroupNames: [group] }),
        { abortSignal },
      ),
    );
    return AutoScalingGroups.flatMap(({ Instances = [] }) => Instances)
      .filter((instance) => !onlyInService || instance.LifecycleState === 'InService')
      .flatMap((instance) => instance.InstanceId ?? []);
  }

  /** Runs an AWS call with the command's abort signal, and converts SDK errors to `CliError`. */
  ask<T>(work: (abortSignal: AbortSignal) => Promise<T>): Promise<T> {
    const { signal } = this.#options;
    return callAws(() => work(signal), signal);
  }

  cloudFormation(): Promise<CloudFormationClient> {
    this.#cloudFormation ??= import('@aws-sdk/client-cloudformation').then(
      ({ CloudFormationClient }) => new CloudFormationClient(this.settings),
    );
    return this.#cloudFormation;
  }

  async #describe(stack: string) {
    const { DescribeStacksCommand } = await import('@aws-sdk/client-cloudformation');
    const client = await this.cloudFormation();
    return this.ask(async (abortSignal) => {
      try {
        const { Stacks = [] } = await client.send(new DescribeStacksCommand({ StackName: stack }), {
          abortSignal,
        });
        return Stacks.find(({ StackStatus }) => StackStatus !== 'DELETE_COMPLETE');
      } catch (error) {
        if (error instanceof Error && /does not exist/.test(error.message)) return undefined;
        throw error;
      }
    });
  }
}
