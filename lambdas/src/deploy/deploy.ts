/** Actions of `deploy`, the only function that may launch instances. */
import {
  ClustersAnswer,
  ConsoleAnswer,
  type DeployRequest,
  LaunchAnswer,
  ListAnswer,
  type MachineToken,
  PingAnswer,
  StandUpAnswer,
} from '@skep/contract';
import type * as z from 'zod';
import type { Instances } from '../ec2/instances.ts';
import type { LaunchAgreements } from '../launches/agreement.ts';
import { type OrderComponents, OrderError, placeOrder } from '../orders.ts';
import { createCluster } from './create-cluster.ts';
import type { Launches } from './launch.ts';

export interface DeployComponents extends OrderComponents {
  readonly agreements: LaunchAgreements;
  readonly launches: Launches;
  readonly instances: Instances;
  readonly readLog: (machine: MachineToken) => Promise<string>;
}

/** Response schema for each action. */
export const deployResponses = {
  'stand-up': StandUpAnswer,
  ping: PingAnswer,
  clusters: ClustersAnswer,
  launch: LaunchAnswer,
  list: ListAnswer,
  console: ConsoleAnswer,
} as const;

export async function deploy(
  components: DeployComponents,
  request: DeployRequest,
): Promise<z.infer<(typeof deployResponses)[DeployRequest['action']]>> {
  const { launches, instances } = components;
  switch (request.action) {
    case 'stand-up':
      return createCluster(components, request.spec, request.waitMs);
    case 'ping':
      return ping(components, request.waitMs);
    case 'clusters':
      return { clusters: await components.agreements.openClusters() };
    case 'launch':
      return { outcomes: await launches.launch(request.machines) };
    case 'list': {
      const { clusterUid, instanceIds } = request;
      const found = await instances.list({
        ...(clusterUid === undefined ? {} : { clusterUid }),
        ...(instanceIds === undefined ? {} : { instanceIds }),
      });
      return {
        instances: found.flatMap(({ instanceId, state, machine }) =>
          machine === undefined || state === 'terminated' ? [] : [{ machine, instanceId, state }],
        ),
      };
    }
    case 'console': {
      const log = await components.readLog(request.machine);
      if (log !== '') return { text: tail(log, request.tailBytes) };
      const [instance] = await instances.find([request.machine]);
      const text = instance === undefined ? '' : await instances.consoleOutput(instance.instanceId);
      return { text: tail(text, request.tailBytes) };
    }
  }
}

async function ping(components: OrderComponents, waitMs: number): Promise<z.infer<typeof PingAnswer>> {
  try {
    const { revision } = await placeOrder(components, { kind: 'ping' }, waitMs);
    return { serving: true, revision };
  } catch (error) {
    if (error instanceof OrderError) return { serving: false };
    throw error;
  }
}

function tail(text: string, bytes: number): string {
  return new TextDecoder().decode(new TextEncoder().encode(text).slice(-bytes));
}
