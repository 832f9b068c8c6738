/**
 * An emulated AWS account: a Docker network as the VPC, MiniStack, the front proxy and an AMI. Its Docker
 * resources share one label and are removed by `stop`.
 */
import { randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { EC2Client, RegisterImageCommand } from '@aws-sdk/client-ec2';
import { PutParameterCommand, SSMClient } from '@aws-sdk/client-ssm';
import Docker from 'dockerode';
import { freePort } from '../../../test/setup/free-port.ts';
import type { Emulator } from './emulator.ts';
import type { BuildJob } from './front/builds.ts';
import { type Front, startFront } from './front/front.ts';
import { startMiniStack } from './ministack.ts';
import { createVpcNetwork } from './vpc-network.ts';

export interface AccountOptions {
  /** Container image to register as the AMI. */
  readonly instanceImage: string;
  /** Runs in place of each CodeBuild build. */
  readonly build?: (job: BuildJob) => Promise<void>;
  /** Receives background errors. */
  readonly onError?: (message: string) => void;
}

export interface Account {
  /** Variables that point the SDKs, the CDK and the AWS CLI to this account. */
  readonly environment: Readonly<Record<string, string>>;
  readonly region: string;
  /** The account and region as an argument for `cdk bootstrap`, which otherwise synthesises the whole app. */
  readonly cdkEnvironment: string;
  /** Address range that the deployment must use for its VPC. */
  readonly vpcCidr: string;
  /** The test host's address in the VPC. */
  readonly gateway: string;
  /** AWS endpoint that is reachable from instances. */
  readonly urlForInstances: string;
  /** SSM parameter that holds the AMI. */
  readonly amiParameter: string;
  readonly front: Front;
  /** Label and name prefix of the account's Docker resources. */
  readonly label: string;
  /** Replaces the time limit of all Lambda functions, for each later invocation. */
  limitFunctions(limitMs: number): void;
  /** Stops everything and returns the Docker resources that leaked. */
  stop(): Promise<readonly string[]>;
}

const ACCOUNT_ID = '000000000000';
const AMI_PARAMETER = '/skep-test/ami';

export async function startAccount(options: AccountOptions): Promise<Account> {
  const { instanceImage, build = async () => {}, onError = () => {} } = options;
  const docker = new Docker();
  const label = `skep-aws-${randomBytes(4).toString('hex')}`;
  const network = await createVpcNetwork({ docker }, label);
  const functionLimitFile = join(tmpdir(), `${label}-function-seconds`);
  const stops: (() => unknown)[] = [network.remove, () => rmSync(functionLimitFile, { force: true })];
  const stop = async () => {
    for (const each of stops.splice(0).reverse()) await each();
  };
  try {
    const port = await freePort();
    const ministack = await startMiniStack({
      gateway: network.gateway,
      environment: {
        MINISTACK_HOST: network.gateway,
        // Functions inherit these. NODE_PATH provides the AWS SDK, which the CDK's own functions expect in
        // the runtime.
        AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
        PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
        NODE_PATH: join(import.meta.dirname, '../../../node_modules'),
        SKEP_FUNCTION_LIMIT_FILE: functionLimitFile,
        PYTHONPATH: join(import.meta.dirname, 'cloudformation'),
      },
    });
    stops.push(ministack.stop);
    const region = ministack.environment.AWS_REGION!;
    const front = await startFront(
      { docker },
      {
        upstream: ministack.url,
        port,
        region,
        account: ACCOUNT_ID,
        network: label,
        gateway: network.gateway,
        label,
        image: instanceImage,
        onError,
        build,
      },
    );
    stops.push(front.stop);
    await registerAmi(ministack, region, instanceImage);
    return {
      environment: { ...ministack.environment, AWS_ENDPOINT_URL: `http://127.0.0.1:${port}` },
      region,
      vpcCidr: network.cidr,
      gateway: network.gateway,
      amiParameter: AMI_PARAMETER,
      front,
      label,
      cdkEnvironment: `aws://${ACCOUNT_ID}/${region}`,
      urlForInstances: `http://${network.gateway}:${port}`,
      limitFunctions: (limitMs) => writeFileSync(functionLimitFile, String(limitMs / 1_000)),
      stop: async () => {
        await stop();
        return dockerLeftovers(docker, label);
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Registers the container image as an AMI and stores its id in the SSM parameter. */
async function registerAmi({ url }: Emulator, region: string, image: string): Promise<void> {
  const client = { endpoint: url, region, credentials: { accessKeyId: 'test', secretAccessKey: 'test' } };
  const { ImageId } = await new EC2Client(client).send(
    new RegisterImageCommand({ Name: 'skep-test', Description: image, Architecture: 'x86_64' }),
  );
  await new SSMClient(client).send(
    new PutParameterCommand({ Name: AMI_PARAMETER, Type: 'String', Value: ImageId }),
  );
}

async function dockerLeftovers(docker: Docker, label: string): Promise<string[]> {
  const filters = { label: [label] };
  const containers = await docker.listContainers({ all: true, filters });
  const networks = await docker.listNetworks({ filters });
  const { Volumes } = await docker.listVolumes({ filters });
  return [
    ...containers.map(({ Names }) => `container ${Names[0]}`),
    ...networks.map(({ Name }) => `network ${Name}`),
    ...(Volumes ?? []).map(({ Name }) => `volume ${Name}`),
  ];
}
