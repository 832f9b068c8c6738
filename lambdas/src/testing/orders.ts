/** Test fixtures for the control API's launch requests. */
import { createHash } from 'node:crypto';
import type { FleetSettings, MachineOrder } from '@skep/contract';
import { machineRef } from '@skep/control-api';

export const testUid = 'c'.repeat(32);
export const testSubnets = [
  { subnetId: 'subnet-a', zone: 'eu-north-1a', cidr: '10.0.0.0/24' },
  { subnetId: 'subnet-b', zone: 'eu-north-1b', cidr: '10.0.1.0/24' },
];
export const testFleet: FleetSettings = {
  subnets: [
    { subnetId: 'subnet-pa', zone: 'eu-north-1a', cidr: '10.0.16.0/20' },
    { subnetId: 'subnet-pb', zone: 'eu-north-1b', cidr: '10.0.32.0/20' },
  ],
  spotGroups: [],
  onDemandFallback: false,
};
export const hashing = {
  hash: (algorithm: string, bytes: Uint8Array) =>
    new Uint8Array(createHash(algorithm).update(bytes).digest()),
};

export function machineOrder(
  machine: { slot?: string; generation?: number; attempt?: number; clusterUid?: string } = {},
  rest: { address?: string; placement?: MachineOrder['placement'] } = {},
): MachineOrder {
  const { slot = 'peer-1', generation = 1, attempt = 1, clusterUid = testUid } = machine;
  return {
    machine: machineRef(hashing, { clusterUid, slot, generation, attempt }),
    config: {
      apiUrl: 'https://control.skep.internal:7700',
      cluster: 'bees',
      clusterUid,
      slot,
      role: slot.startsWith('bootstrap') ? 'bootstrap' : 'peer',
      group: slot.startsWith('bootstrap') ? 'bootstrap' : 'others',
      generation,
      attempt,
      joinSecret: 'a'.repeat(64),
      listen: { host: rest.address ?? '10.0.0.4', port: 6_881 },
      healthPort: 6_883,
      reportIntervalMs: 1_000,
      graceMs: 6_000,
      orphanMs: 60_000,
      uploadBytesPerSecond: 0,
      downloadBytesPerSecond: 0,
    },
    ...(rest.placement === undefined ? {} : { placement: rest.placement }),
  };
}

/** An order without an address, which EC2 Fleet launches. */
export function fleetOrder(
  machine: Parameters<typeof machineOrder>[0] = {},
  choices?: MachineOrder['choices'],
): MachineOrder {
  const order = machineOrder(machine);
  return { ...order, config: { ...order.config, listen: { port: 6_881 } }, ...(choices && { choices }) };
}
