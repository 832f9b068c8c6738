/** The list of a node's services. To add one, implement `Service` in this folder and list it here. */

import type { Program } from '@skep/linux';
import type { MachineContext, Service, ServiceContext } from '../ports/service.ts';
import { listedIn } from '../programs/load.ts';
import type { NodeLists } from '../programs/node-lists.ts';
import { createAnnouncerService } from './announcer.ts';
import { ClientService } from './client.ts';
import { CopyService } from './copies.ts';
import { DhtBootstrapService } from './dht-bootstrap.ts';
import { HeartbeatService } from './heartbeats.ts';
import { createIndexNodeService } from './index-node.ts';
import { createNetworkConditionsService } from './network-conditions.ts';
import { nodeHolder } from './node-holder.ts';
import { NodeListService } from './node-list.ts';
import { createPortFaultService } from './port-faults.ts';
import { ProgramService } from './program.ts';
import { createPublicAddressService } from './public-addresses.ts';
import { createReputationService } from './reputation.ts';
import { createRingService } from './ring.ts';
import { createSelfTestService } from './self-test.ts';
import { ScriptService } from './self-test-scripts.ts';
import { createTorrentService } from './torrents.ts';
import { createTrackerService } from './tracker.ts';
import { createTrafficService } from './traffic.ts';

export interface Services {
  /** In the order in which they apply commands. */
  readonly all: readonly Service[];
  readonly closeOrder: readonly Service[];
}

const trafficOf = (context: MachineContext, isCounted: (host: string) => boolean) =>
  context.kernel ? [createTrafficService(context, context.kernel, isCounted)] : [];

/** The services of a node that runs a program of the user's. It has no BitTorrent node. */
export function createProgramServices(machine: MachineContext, lists: NodeLists): Services {
  const running = new Set<Program>();
  const context = {
    ...machine,
    programs: machine.programs && listedIn(running, machine.programs),
    groupPrograms: machine.groupPrograms && listedIn(running, machine.groupPrograms),
  };
  const list = new NodeListService(context, lists);
  const program = new ProgramService(context, list, running);
  const copies = new CopyService(context, program);
  // The list comes first, because the conditions may cut the node off from the control API.
  const all = [
    list,
    createPublicAddressService(context),
    createNetworkConditionsService(context),
    ...(context.kernel ? [createPortFaultService(context, context.kernel)] : []),
    program,
    new ScriptService(context, program),
    copies,
    // Only the traffic with nodes counts, because an EC2 instance has traffic of its own at the same address.
    ...trafficOf(context, (host) => lists.hasListed(host)),
  ];
  // A copy may have files open on the program's disk.
  return { all, closeOrder: [...new Set([copies, ...all])] };
}

/** `attack` is the service of an attacking node, which reaches nobody until that has applied its command. */
export function createServices(context: ServiceContext, attack?: Service): Services {
  const conditions = createNetworkConditionsService(context);
  const dht = new DhtBootstrapService(context);
  const ring = createRingService(context);
  const selfTest = createSelfTestService(context, { dht, ring });
  const runsClient = context.config.hasClients && context.config.role === 'peer';
  const torrents = runsClient
    ? new ClientService(context)
    : createTorrentService(context, nodeHolder(context, context.config.seedForMs));
  // Conditions come early, so that they affect everything the other services send.
  const all = [
    createPublicAddressService(context, context.config.isOpen && context.node.dht),
    conditions,
    attack,
    dht,
    ring,
    new HeartbeatService(context),
    createTrackerService(context),
    createReputationService(context),
    createAnnouncerService(context),
    torrents,
    selfTest,
    new ScriptService(context),
    createIndexNodeService(context),
    ...trafficOf(context, () => true),
  ];
  // `dht` and `conditions` close first, so that their timers do not fire while the other services close.
  // The self-test uses the ring, so it closes before the ring. The rest close in list order.
  const closeOrder = [...new Set([dht, conditions, selfTest, ...all])];
  return {
    all: all.filter((service) => service !== undefined),
    closeOrder: closeOrder.filter((service) => service !== undefined),
  };
}
