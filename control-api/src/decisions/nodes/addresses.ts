/**
 * Finds the addresses of machines. Either a slot keeps one IP address, or each of its machines gets its own from
 * the launch (see ports/launcher.ts).
 *
 * Other nodes learn a machine's own address only once the machine has joined. Until then another attempt can
 * replace it, and a generation would have two addresses. A ring member that still knew the first would take a
 * refused connection there as proof that the second machine is dead. An address is withdrawn when its machine
 * exits or is replaced, because the runner may give it to another machine.
 */
import type { Address, RingConfiguration } from '@skep/contract';
import type { SlotAddresses } from '../../ports/launcher.ts';
import { type Change, type ClusterState, put } from '../state/decision.ts';
import { type MachineRow, machineKey, type SlotPlace, type SlotRow } from '../state/rows.ts';

type Rows = Pick<ClusterState, 'machines'>;

/** Whether all machines of the slot have the same address. */
export function isKept(addresses: SlotPlace): addresses is SlotAddresses {
  return addresses.listen.host !== undefined;
}

/** The IP address of the slot's current machine. Undefined while it is not known. */
export function hostOf(
  { machines }: Rows,
  { slot, generation, addresses, movedTo }: SlotRow,
): string | undefined {
  return movedTo ?? addresses.listen.host ?? ownHost(machines.get(machineKey(slot, generation)));
}

/** One port of the slot's current machine, by default that of BitTorrent and the DHT. */
export function addressOf(
  state: Rows,
  slot: SlotRow,
  port = slot.addresses.listen.port,
): Address | undefined {
  const host = hostOf(state, slot);
  return host === undefined ? undefined : { host, port };
}

/** The slots whose address is known, each with that address. */
export function addressedSlots(state: ClusterState): { readonly row: SlotRow; readonly address: Address }[] {
  return [...state.slots.values()].flatMap((row) => {
    const address = addressOf(state, row);
    return address === undefined ? [] : { row, address };
  });
}

/** The `address` field of a new ring member. It is missing if the member has to bring its own address. */
export function keptRingAddress(addresses: SlotPlace): { address?: Address } {
  return isKept(addresses) ? { address: { host: addresses.listen.host, port: addresses.ringPort } } : {};
}

/** Adds a member's own address to the ring. The join or the launch does that, whichever is recorded last. */
export function completeRing({ ring, slots }: ClusterState, machine: MachineRow): Change[] {
  const host = ownHost(machine);
  const isIt = ({ slot, generation }: RingConfiguration['members'][number]) =>
    slot === machine.slot && generation === machine.generation;
  if (host === undefined || !ring.members.some(isIt)) return [];
  const address = { host, port: slots.get(machine.slot)!.addresses.ringPort };
  const members = ring.members.map((member) => (isIt(member) ? { ...member, address } : member));
  return [put.ring({ version: ring.version + 1, members })];
}

const HOSTS_PER_SUBNET = 250;

/** Gives each of the slots the next unused address of `network`. See `Abilities.spareNetwork`. */
export function moveSlots({ about, slots }: ClusterState, names: readonly string[], network: string) {
  const { moves = 0 } = about;
  const changes = names.map((name, at) => {
    const subnet = Math.floor((moves + at) / HOSTS_PER_SUBNET) % HOSTS_PER_SUBNET;
    const movedTo = `${network}.${subnet + 1}.${((moves + at) % HOSTS_PER_SUBNET) + 1}`;
    return put.slot({ ...slots.get(name)!, movedTo });
  });
  return { changes, moves: moves + names.length };
}

function ownHost(machine: MachineRow | undefined): string | undefined {
  if (machine?.tokenSha256 === undefined || machine.state === 'dead' || machine.gone) return undefined;
  return machine.host;
}
