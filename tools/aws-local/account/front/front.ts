/**
 * The front proxy sits between clients and MiniStack. It adds missing features of EC2, Auto Scaling, instance
 * metadata, EventBridge, CodeBuild, private DNS, IAM, security groups and public addresses.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { AutoScalingClient } from '@aws-sdk/client-auto-scaling';
import { CloudWatchLogsClient } from '@aws-sdk/client-cloudwatch-logs';
import { EC2Client } from '@aws-sdk/client-ec2';
import { EventBridgeClient } from '@aws-sdk/client-eventbridge';
import { IAMClient } from '@aws-sdk/client-iam';
import { Route53Client } from '@aws-sdk/client-route-53';
import { SQSClient } from '@aws-sdk/client-sqs';
import type Docker from 'dockerode';
import { type BuildJob, Builds } from './builds.ts';
import { Ec2 } from './ec2.ts';
import { ElasticIps } from './elastic-ips.ts';
import { GuestImages } from './guest-images.ts';
import { DockerGuests } from './guests.ts';
import { holdsItsAddress, Instances, SERVER_ERROR } from './instances.ts';
import { type Internet, internetRanges, startInternet } from './internet.ts';
import { LinkLocal } from './link-local.ts';
import { Metadata } from './metadata.ts';
import { Permissions } from './permissions.ts';
import { PrivateNames } from './private-names.ts';
import { MiniStackProxy } from './proxy.ts';
import { MiniStackRecords } from './records.ts';
import { ScalingGroups } from './scaling-groups.ts';
import { SecurityGroups } from './security-groups.ts';
import { StateChanges } from './state-changes.ts';
import { Volumes } from './volumes.ts';

export interface FrontOptions {
  /** MiniStack's URL. */
  readonly upstream: string;
  /** Port to listen on, at both 127.0.0.1 and `gateway`. */
  readonly port: number;
  readonly region: string;
  readonly account: string;
  /** Name of the Docker network that acts as the VPC. */
  readonly network: string;
  /** The test host's address in that network. */
  readonly gateway: string;
  /** Docker label for the instances' containers. */
  readonly label: string;
  /** The container image of the AMI. */
  readonly image: string;
  /** Runs in place of each CodeBuild build. */
  readonly build: (job: BuildJob) => Promise<void>;
  /** Receives background errors. */
  readonly onError: (message: string) => void;
}

export interface Front {
  readonly instances: Instances;
  readonly volumes: Volumes;
  readonly elasticIps: ElasticIps;
  readonly internet: Internet;
  readonly permissions: Permissions;
  readonly builds: Builds;
  /** Terminates all instances and closes the servers. */
  stop(): Promise<void>;
}

const LOOPBACK = '127.0.0.1';
const RECONCILE_INTERVAL_MS = 1_000;

/** MiniStack must be running and the network must exist. */
export async function startFront({ docker }: { docker: Docker }, options: FrontOptions): Promise<Front> {
  const { upstream, port, region, account, network, gateway, label, onError } = options;
  const client = {
    endpoint: upstream,
    region,
    credentials: { accessKeyId: 'front', secretAccessKey: 'front' },
  };
  const changes = new StateChanges(
    { eventBridge: new EventBridgeClient(client), sqs: new SQSClient(client) },
    { region, account, onError },
  );
  const guestEnvironment: Record<string, string> = {};
  const records = new MiniStackRecords({ ec2: new EC2Client(client) });
  const images = new GuestImages({ upstream });
  const folder = mkdtempSync(join(tmpdir(), 'skep-volumes-'));
  const imageVolume = `${label}-images`;
  await docker.createVolume({ Name: imageVolume, Labels: { [label]: 'images' } });
  const instances = new Instances(
    {
      records,
      guests: new DockerGuests(
        { docker, images },
        { network, label, volumes: folder, imageVolume, environment: guestEnvironment },
      ),
    },
    {
      onChange: (instance) => {
        changes.publish(instance);
        if (instance.reason?.code === SERVER_ERROR && instance.state === 'terminated') {
          onError(`${instance.instanceId} did not boot: ${instance.reason.message}`);
        }
      },
    },
  );
  const volumes = new Volumes({ instances }, { folder, region, account, onError });
  const elasticIps = new ElasticIps({ instances });
  const securityGroups = new SecurityGroups({ instances, records });
  const linkLocal = new LinkLocal({
    instances,
    securityGroups,
    metadata: new Metadata({ region, account, nowMs: () => Date.now() }),
    names: new PrivateNames({ route53: new Route53Client(client) }),
  });
  const autoScaling = new AutoScalingClient(client);
  const groups = new ScalingGroups({ autoScaling, instances, records });
  const iam = new IAMClient(client);
  const permissions = new Permissions(
    { iam, instances, volumes, elasticIps, records, autoScaling },
    { region, account },
  );
  const builds = new Builds({ work: options.build, logs: new CloudWatchLogsClient(client) });
  const proxy = new MiniStackProxy(
    {
      ec2: new Ec2({ instances, volumes, elasticIps }, { account, region }),
      builds,
      groups,
      permissions,
      limits: instances.limits,
    },
    { upstream },
  );
  // AWS reserves this address, so no instance gets it.
  const internetAddress = gateway.replace(/1$/, '2');
  const internet = await startInternet(docker, {
    network,
    address: internetAddress,
    label,
    image: options.image,
  });
  const { metadataPort, resolverPort } = await linkLocal.listen(gateway);
  // Filling this in late is safe: no guest starts before the proxy listens.
  Object.assign(guestEnvironment, {
    AWS_ENDPOINT_URL: `http://${gateway}:${port}`,
    AWS_REGION: region,
    EMULATED_METADATA: `${gateway}:${metadataPort}`,
    EMULATED_RESOLVER: `${gateway}:${resolverPort}`,
    EMULATED_INTERNET_GATEWAY: internetAddress,
    EMULATED_INTERNET_RANGES: internetRanges.join(),
  });
  for (const host of [gateway, LOOPBACK]) await proxy.listen(host, port);

  const stopping = new AbortController();
  const loop = (subject: string, work: () => Promise<void>) =>
    repeat(work, stopping.signal, (error) => onError(`could not reconcile ${subject}: ${error.message}`));
  const reconciling = Promise.all([
    loop('scaling groups', () => groups.reconcile()),
    loop('security groups', () => securityGroups.refresh()),
    loop('public addresses', () => internet.translate(instances.all().filter(holdsItsAddress))),
  ]);

  return {
    instances,
    volumes,
    elasticIps,
    internet,
    permissions,
    builds,
    stop: async () => {
      stopping.abort();
      await reconciling;
      await builds.stop();
      await Promise.all([instances.stop(), internet.stop()]);
      rmSync(folder, { recursive: true });
      await docker.getVolume(imageVolume).remove();
      await changes.idle();
      await Promise.all([proxy.close(), linkLocal.close()]);
    },
  };
}

async function repeat(
  work: () => Promise<void>,
  signal: AbortSignal,
  onError: (error: Error) => void,
): Promise<void> {
  while (!signal.aborted) {
    await work().catch(onError);
    await sleep(RECONCILE_INTERVAL_MS, undefined, { signal }).catch(() => {});
  }
}
