/** The parties that hold the lease or ask for redeployments. */
import { formatMachineId, MachineId } from '@skep/contract';
import * as z from 'zod';

export const LeaseHolder = z.discriminatedUnion('kind', [
  MachineId.extend({ kind: z.literal('machine') }),
  z.object({ kind: z.literal('watchdog') }),
]);
export type LeaseHolder = z.infer<typeof LeaseHolder>;

export const Actor = z.discriminatedUnion('kind', [
  ...LeaseHolder.options,
  z.object({ kind: z.literal('operator') }),
  z.object({ kind: z.literal('fault'), id: z.string() }),
]);
export type Actor = z.infer<typeof Actor>;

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
