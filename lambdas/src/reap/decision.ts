/**
 * Decides which resources to reap: those that have expired or whose stack is known to be deleted. Resources
 * with neither an expiry tag nor a stack tag are kept.
 */

export interface Found {
  readonly kind: 'group' | 'balancer' | 'instance' | 'interface' | 'disk';
  readonly id: string;
  readonly deployment: string;
  /** Value of the expiry tag: an ISO 8601 time or `never`. */
  readonly expiresAt?: string;
  /** Id of the stack that owns the resource. */
  readonly stack?: string;
}

/**
 * Current settings of the deployment that `reap` belongs to. They override the tags, which may be out of
 * date.
 */
export interface OwnDeployment {
  readonly deployment: string;
  /** If absent, the deployment never expires. */
  readonly expiresAt?: string;
}

/**
 * Returns the resources to reap. Auto Scaling groups come first: they keep the control API running, which
 * would replace the terminated machines.
 */
export function decideReap(
  found: readonly Found[],
  { own, goneStacks, nowMs }: { own?: OwnDeployment; goneStacks: ReadonlySet<string>; nowMs: number },
): Found[] {
  const order: Found['kind'][] = ['group', 'balancer', 'instance', 'interface', 'disk'];
  return found
    .filter((each) => isExpired(each, own, nowMs) || (each.stack !== undefined && goneStacks.has(each.stack)))
    .sort((one, other) => order.indexOf(one.kind) - order.indexOf(other.kind));
}

/** Returns the stacks of unexpired resources. The caller checks whether they still exist. */
export function stacksToCheck(
  found: readonly Found[],
  own: OwnDeployment | undefined,
  nowMs: number,
): string[] {
  const lasting = found.filter((each) => !isExpired(each, own, nowMs));
  return [...new Set(lasting.flatMap(({ stack }) => stack ?? []))];
}

function isExpired(found: Found, own: OwnDeployment | undefined, nowMs: number): boolean {
  const expiresAt = found.deployment === own?.deployment ? own.expiresAt : found.expiresAt;
  // `never` and invalid times parse as NaN, so they never expire.
  return expiresAt !== undefined && Date.parse(expiresAt) <= nowMs;
}
