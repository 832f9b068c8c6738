/**
 * The public addresses of a stack's nodes. EC2 translates them, so a machine sees only its private address. Each machine gets a new
 * one, unless its slot has an Elastic IP.
 */
import {
  type Command,
  describeUnlimitedPeers,
  isOpen,
  isOpenToAll,
  type NetworkOrder,
  numberOf,
  openSizeRefusal,
  publicAccessOf,
  rulesOf,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { type ClusterState, storedSpecs } from '../state/decision.ts';
import { targetGroups, templateOf } from '../state/groups.ts';
import { machineKey, type SlotRow } from '../state/rows.ts';
import { addressedSlots } from './addresses.ts';

/** Whether outsiders may reach any node. An earlier spec counts too, because its nodes stay open until an update replaces them. */
export function hasOpenNodes(state: ClusterState): boolean {
  return rulesOf(state.about).opensPorts && storedSpecs(state).some(isOpen);
}

/** Whether outsiders may reach the slot's machine. */
export function isOpenSlot(state: ClusterState, slot: SlotRow): boolean {
  return rulesOf(state.about).opensPorts && templateOf(state, slot).machine.publicAddress !== undefined;
}

/** The address from which a slot calls public addresses, even if it is closed. EC2 may reuse that of a dead machine. */
export function publicHostOf({ machines }: ClusterState, slot: SlotRow): string | undefined {
  const machine = machines.get(machineKey(slot.slot, slot.generation));
  return slot.elasticIp ?? (machine?.state === 'dead' || machine?.gone ? undefined : machine?.publicHost);
}

/** The address at which outsiders reach a slot. Undefined for a closed one. */
export function openHostOf(state: ClusterState, slot: SlotRow): string | undefined {
  return isOpenSlot(state, slot) ? publicHostOf(state, slot) : undefined;
}

const addressNumberOf = ({ slot, addressNumber }: Pick<SlotRow, 'slot' | 'addressNumber'>) =>
  addressNumber ?? numberOf(slot);

/** Undefined unless a stack owns the cluster. */
export function networkOrderOf(state: ClusterState, slot: SlotRow): NetworkOrder | undefined {
  if (!rulesOf(state.about).opensPorts) return undefined;
  const { hasSecurityGroup = false, publicAddress } = templateOf(state, slot).machine;
  return defined({
    hasSecurityGroup,
    elasticIp: publicAddress === 'elastic' ? addressNumberOf(slot) : undefined,
  });
}

/** A new bootstrap slot takes the first free Elastic IP. Its name cannot decide that, because the ring never reuses a name. */
export function newAddressNumber({ slots }: ClusterState, name: string): Pick<SlotRow, 'addressNumber'> {
  const ofRing = [...slots.values()].filter(({ role }) => role === 'bootstrap');
  const taken = new Set(ofRing.map(addressNumberOf));
  let addressNumber = 1;
  while (taken.has(addressNumber)) addressNumber++;
  return addressNumber === numberOf(name) ? {} : { addressNumber };
}

/** Explains why an operator cannot add this slot to an open cluster. The spec's own nodes have passed the same checks. */
export function openJoinRefusal(state: ClusterState, slot: SlotRow): string | undefined {
  const { about, slots } = state;
  if (!rulesOf(about).opensPorts || !isOpen(about.spec)) return undefined;
  const { elasticIps = 0 } = publicAccessOf(about.spec, slot.group) ?? {};
  if (elasticIps > 0 && addressNumberOf(slot) > elasticIps)
    return `There is no Elastic IP for ${slot.slot}. Set \`public.elasticIps\` to at least ${addressNumberOf(slot)}, and deploy the stack again.`;
  const { uploadBytesPerSecond } = targetGroups(about).get(slot.group)!.template.machine;
  if (slot.role === 'peer' && uploadBytesPerSecond === 0 && isOpenToAll(about.spec))
    return describeUnlimitedPeers(slot.group);
  return openSizeRefusal(slots.size + 1);
}

export function publicAddressCommands(
  state: ClusterState,
  own: SlotRow,
): Extract<Command, { kind: 'use-public-addresses' }>[] {
  if (!hasOpenNodes(state)) return [];
  const publicHosts: Record<string, string> = {};
  for (const { row, address } of addressedSlots(state)) {
    const publicHost = publicHostOf(state, row);
    if (publicHost !== undefined) publicHosts[address.host] = publicHost;
  }
  // The security group has the rules of the latest spec that has opened the group.
  const specs = [state.about.spec, state.earlierSpecs.get(String(own.specVersion)) ?? {}];
  const access = specs.map((spec) => publicAccessOf(spec, own.group)).find(Boolean);
  return [{ kind: 'use-public-addresses', publicHosts, openPorts: access?.ports ?? [] }];
}
