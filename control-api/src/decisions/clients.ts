/** Derives the settings of machines in a cluster whose peers run a mix of clients. */
import { type ClusterSpec, type Command, clientOfPeer, customClient, linkOf } from '@skep/contract';
import type { KernelLink } from '../ports/launcher.ts';
import type { ClusterState } from './decision.ts';
import type { MachineRow, SlotRow } from './rows.ts';

/** The command that starts a peer's client. It waits for the end of the launch, which shapes the link. */
export function clientCommands(state: ClusterState, slot: SlotRow, machine: MachineRow): Command[] {
  const { spec } = state.about;
  if (spec.clients === undefined || machine.name === undefined) return [];
  const client = clientOfPeer(spec.clients, slot.ordinal);
  const tracker = state.slots.get(state.ring.members[0]!.slot)!.addresses;
  const link = spec.shaping === 'client' && spec.network ? linkOf(spec.network, slot.role, slot.slot) : {};
  return [
    {
      kind: 'run-client',
      client,
      ...(client === 'custom' && { command: customClient(spec.clients)!.command }),
      // Peers are not in the ring, so their ring port is free.
      listen: { host: slot.addresses.listen.host, port: slot.addresses.ringPort },
      tracker: { host: tracker.listen.host, port: tracker.healthPort },
      upBytesPerSecond: lowerLimit(spec.uploadBytesPerSecond, link?.upBytesPerSecond),
      downBytesPerSecond: lowerLimit(spec.downloadBytesPerSecond, link?.downBytesPerSecond),
    },
  ];
}

/** The conditions that the kernel must apply to the slot's link, if any. */
export function kernelLinkOf(
  { shaping, network }: ClusterSpec,
  { role, slot }: SlotRow,
): KernelLink | undefined {
  if (shaping !== 'kernel' || typeof network?.latencyMs !== 'number') return undefined;
  const { latencyMs, jitterMs, lossRate } = network;
  return { ...linkOf(network, role, slot), delayMs: latencyMs, jitterMs, lossRate };
}

/** 0 means unlimited. */
function lowerLimit(one: number, other = 0): number {
  return Math.round(Math.min(one || other, other || one));
}
