/** A placement gives its zones either by name or as a number. */

type Zoned = { readonly zones?: number | string[] | undefined } | undefined;

/** Undefined for a number, because the deployment then decides which zones the nodes use. */
export function zoneNamesOf(placement: Zoned): string[] | undefined {
  return typeof placement?.zones === 'number' ? undefined : placement?.zones;
}

/** Explains why a deployment's zones are too few for a placement's number. `available` is undefined if the runner has no zones. */
export function zoneCountRefusal(
  placement: Zoned,
  available: readonly string[] | undefined,
): string | undefined {
  const wanted = placement?.zones;
  if (typeof wanted !== 'number' || available === undefined) return undefined;
  const { size } = new Set(available);
  if (wanted <= size) return undefined;
  return `placement.zones asks for ${wanted} zones, but the deployment has ${size}. Lower the number, or use a deployment with more zones.`;
}
