/** Entry point of the `teardown` function. Only `teardown` and `reap` may terminate instances. */
import { EC2Client } from '@aws-sdk/client-ec2';
import { type TeardownAnswer, TeardownRequest } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { deploymentTable } from '../deployment-table.ts';
import { Ec2Instances } from '../ec2/ec2-instances.ts';
import { Ec2NetworkInterfaces } from '../ec2/ec2-network-interfaces.ts';
import { Ec2Volumes } from '../ec2/ec2-volumes.ts';
import { readEnvironment, TeardownEnvironment } from '../environment.ts';
import { type LambdaContext, once, readRequest, waitWithin } from '../lambda.ts';
import { ClusterTeardown } from './cluster.ts';
import { deleteDisk } from './disks.ts';
import { MachineTeardown } from './machines.ts';

const teardowns = once(() => {
  const { SKEP_CLUSTER, SKEP_TABLE, SKEP_STACK } = readEnvironment(TeardownEnvironment, process.env);
  const host = createNodeHost();
  const { agreements } = deploymentTable(host, SKEP_TABLE);
  const ec2 = new EC2Client();
  const deployment = { deployment: SKEP_CLUSTER };
  const { clock } = host;
  const volumes = new Ec2Volumes({ ec2, clock }, { ...deployment, stack: SKEP_STACK });
  const components = { clock, agreements, volumes, instances: new Ec2Instances({ ec2 }, deployment) };
  const interfaces = new Ec2NetworkInterfaces({ ec2 }, deployment);
  return {
    components,
    machines: new MachineTeardown(components),
    cluster: new ClusterTeardown({ ...components, interfaces }),
  };
});

export async function handler(event: unknown, context: LambdaContext): Promise<TeardownAnswer> {
  const request = readRequest(TeardownRequest, event);
  const waitMs = waitWithin(context, request.waitMs);
  const { components, machines, cluster } = teardowns();
  switch (request.scope) {
    case 'machines':
      return machines.end(request.machines, waitMs, request.crash);
    case 'cluster':
      if (request.cluster !== undefined) return cluster.endNamed(request.cluster, waitMs, request.keepDisks);
      return cluster.end(request.clusterUid, waitMs, request.keepDisks);
    case 'deployment':
      return cluster.endDeployment(waitMs, request.keepDisks);
    case 'disk':
      return deleteDisk(components, request, waitMs);
  }
}
