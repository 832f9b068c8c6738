/**
 * Chooses the instance type and zone of a launch attempt. The choice is deterministic, so a retried launch
 * gets the same one. All instance types are tried before the next zone, because a slot's network interface
 * and disk are tied to their zone.
 */
import {
  isPeerOrProgram,
  type MachinePlacement,
  type NodeTemplate,
  numberOf,
  type PlacementChoices,
  placementOf,
} from '@skep/contract';
import type { SlotRow } from '../state/rows.ts';

type PlacedSlot = Pick<SlotRow, 'slot' | 'role' | 'addresses'>;

/** A program with an address of its own has a disk. Its address decides its zone, so only its instance type can change. */
function zonesFor(placement: PlacementChoices | undefined, { role, addresses }: PlacedSlot) {
  const hasFixedZone = isPeerOrProgram(role) && addresses.listen.host !== undefined;
  return hasFixedZone ? [undefined] : (placement?.zones ?? [undefined]);
}

/** Returns undefined if the spec leaves placement to the runner. */
export function placementFor(
  template: NodeTemplate,
  slot: PlacedSlot,
  attempt: number,
): MachinePlacement | undefined {
  const placement = placementOf(template);
  if (placement === undefined) return undefined;
  const { instanceTypes = [undefined] } = placement;
  const zones = zonesFor(placement, slot);
  const tried = attempt - 1;
  const instanceType = instanceTypes[tried % instanceTypes.length];
  const zone = zones[(numberOf(slot.slot) - 1 + Math.floor(tried / instanceTypes.length)) % zones.length];
  return {
    ...(instanceType === undefined ? {} : { instanceType }),
    ...(zone === undefined ? {} : { zone }),
  };
}

/** The number of combinations of instance type and zone. */
export function placementCount(template: NodeTemplate, slot: PlacedSlot): number {
  const placement = placementOf(template);
  return (placement?.instanceTypes?.length ?? 1) * zonesFor(placement, slot).length;
}

/** Formats a placement for messages: `m7g.large in eu-north-1b`. */
export function describePlacement({ instanceType, zone }: MachinePlacement): string {
  return [instanceType, zone === undefined ? undefined : `in ${zone}`].filter(Boolean).join(' ');
}
