/** Entry point of the `teardown` function. Only `teardown` and `reap` may terminate instances. */
import { EC2Client } from '@aws-sdk/client-ec2';
import { TeardownAnswer, TeardownRequest } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { deploymentTable, orWithoutTable } from '../deployment-table.ts';
import { Ec2Instances } from '../ec2/ec2-instances.ts';
import { Ec2NetworkInterfaces } from '../ec2/ec2-network-interfaces.ts';
import { Ec2Volumes } from '../ec2/ec2-volumes.ts';
import { readEnvironment, TeardownEnvironment } from '../environment.ts';
import { type LambdaContext, once, readRequest, waitWithin } from '../lambda.ts';
import { ClusterTeardown } from './cluster.ts';
import { deleteByIds } from './disks.ts';
import { MachineTeardown } from './machines.ts';

const host = once(createNodeHost);
const environment = () => readEnvironment(TeardownEnvironment, process.env);
const table = once(() => deploymentTable(host(), environment().SKEP_TABLE));
const client = once(() => new EC2Client());

export async function handler(event: unknown, context: LambdaContext): Promise<TeardownAnswer> {
  const request = readRequest(TeardownRequest, event);
  const waitMs = waitWithin(context, request.waitMs);
  const { SKEP_CLUSTER, SKEP_DISK_POLICY } = environment();
  const { clock } = host();
  const ec2 = client();
  const deployment = { deployment: SKEP_CLUSTER };
  const components = {
    clock,
    agreements: await orWithoutTable(table().agreements),
    volumes: new Ec2Volumes({ ec2, clock }, deployment),
    instances: new Ec2Instances({ ec2 }, deployment),
    interfaces: new Ec2NetworkInterfaces({ ec2 }, deployment),
  };
  if (request.scope === 'machines')
    return new MachineTeardown(components).end(request.machines, waitMs, request.crash);
  if (request.scope === 'disks') return deleteByIds(components, request.ids, waitMs);
  const teardown = new ClusterTeardown(components);
  const options = { ...request, waitMs, deleteDisks: request.deleteDisks ?? SKEP_DISK_POLICY === 'Delete' };
  function end(): Promise<TeardownAnswer> {
    if (options.scope === 'deployment') return teardown.endDeployment(options);
    if (options.clusterUid !== undefined) return teardown.end(options.clusterUid, waitMs);
    return options.cluster === undefined
      ? teardown.endEvery(options)
      : teardown.endNamed(options.cluster, options);
  }
  return TeardownAnswer.parse(await end());
}
