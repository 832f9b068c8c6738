/** The parties that hold the lease or ask for redeployments. */
import { formatMachineId, type MachineId } from '@skep/contract';

export type LeaseHolder = ({ readonly kind: 'machine' } & MachineId) | { readonly kind: 'watchdog' };

export type Actor =
  | LeaseHolder
  | { readonly kind: 'operator' }
  | { readonly kind: 'fault'; readonly id: string };

export function machineActor({ slot, generation }: MachineId): LeaseHolder {
  return { kind: 'machine', slot, generation };
}

export function isSameHolder(one: LeaseHolder | undefined, other: LeaseHolder | undefined): boolean {
  if (one?.kind !== 'machine' || other?.kind !== 'machine') return one?.kind === other?.kind;
  return one.slot === other.slot && one.generation === other.generation;
}

/** The text that the API and events show: `bootstrap-2@1`, `watchdog`, `operator` or `fault 3`. */
export function formatActor(actor: Actor | undefined): string {
  if (actor === undefined) return 'nobody';
  if (actor.kind === 'machine') return formatMachineId(actor);
  return actor.kind === 'fault' ? `fault ${actor.id}` : actor.kind;
}
