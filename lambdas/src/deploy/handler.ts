/** Entry point of the `deploy` function. See deploy.ts. */

import { CloudWatchLogsClient } from '@aws-sdk/client-cloudwatch-logs';
import { EC2Client } from '@aws-sdk/client-ec2';
import { DeployRequest } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { deploymentTable } from '../deployment-table.ts';
import { Ec2GroupNetworks } from '../ec2/ec2-group-networks.ts';
import { Ec2Instances } from '../ec2/ec2-instances.ts';
import { Ec2Runs } from '../ec2/ec2-runs.ts';
import { Ec2Volumes } from '../ec2/ec2-volumes.ts';
import { RestoreSources } from '../ec2/restore-sources.ts';
import { DeployEnvironment, readEnvironment } from '../environment.ts';
import { type LambdaContext, once, readRequest, waitWithin } from '../lambda.ts';
import { readMachineLog } from '../machine-log.ts';
import { type NodeUserDataOptions, renderNodeUserData } from '../user-data.ts';
import { type DeployComponents, deploy, deployResponses } from './deploy.ts';
import { Launches } from './launch.ts';

const components = once((): DeployComponents => {
  const environment = readEnvironment(DeployEnvironment, process.env);
  const host = createNodeHost();
  const { clock, random, compute } = host;
  const { store, agreements } = deploymentTable(host, environment.SKEP_TABLE);
  const deployment = { deployment: environment.SKEP_CLUSTER };
  const instances = new Ec2Instances({ ec2: new EC2Client() }, deployment);
  const runs = new Ec2Runs({ ec2: new EC2Client({ maxAttempts: 1 }), clock }, deployment);
  const template = environment.SKEP_LAUNCH_TEMPLATE;
  const volumes = new Ec2Volumes(
    { ec2: new EC2Client(), clock },
    { ...deployment, stack: environment.SKEP_STACK, template },
  );
  const networks = new Ec2GroupNetworks(
    { ec2: new EC2Client() },
    { ...deployment, stack: environment.SKEP_STACK },
  );
  const logs = { region: environment.AWS_REGION, group: environment.SKEP_LOG_GROUP };
  const logsClient = new CloudWatchLogsClient();
  const readLog: DeployComponents['readLog'] = (request) => readMachineLog(logsClient, logs.group, request);
  const renderUserData = (options: NodeUserDataOptions) => renderNodeUserData({ ...options, logs });
  const baseRevision = environment.SKEP_BASE_REVISION;
  const launches = new Launches(
    { clock, random, compute, agreements, runs, instances, volumes, networks, renderUserData },
    {
      subnets: environment.SKEP_SUBNETS,
      launchTemplate: template,
      fleet: environment.SKEP_FLEET,
      baseRevision,
      ...(environment.SKEP_EXPIRES_AT === undefined ? {} : { expiresAt: environment.SKEP_EXPIRES_AT }),
      ...(environment.SKEP_STACK === undefined ? {} : { stack: environment.SKEP_STACK }),
    },
  );
  const { spotGroups } = environment.SKEP_FLEET;
  return {
    clock,
    random,
    store,
    agreements,
    launches,
    instances,
    volumes,
    sources: new RestoreSources(
      { ec2: new EC2Client(), volumes },
      { ...deployment, region: environment.AWS_REGION },
    ),
    readLog,
    baseRevision,
    spotGroups,
  };
});

export async function handler(event: unknown, context: LambdaContext) {
  const request = readRequest(DeployRequest, event);
  const answer = await deploy(
    components(),
    'waitMs' in request ? { ...request, waitMs: waitWithin(context, request.waitMs) } : request,
  );
  return deployResponses[request.action].parse(answer);
}
