/**
 * Derives each machine's network, disk and clock conditions from the network spec and the active faults.
 *
 * Network conditions apply per remote address. The control API does not shape its own traffic, so nodes apply
 * the delay and loss of both directions to their requests. This keeps the round-trip time correct.
 */

import {
  CONTROL_API_NODE,
  type Conditions,
  controlApiMember,
  type Fault,
  type FaultNode,
  isPathFault,
  isProgramFault,
  latencyBetweenMs,
  linkOf,
  MAX_DELAY_MS,
  type NetworkSpec,
  otherSideOf,
  type PathConditions,
  unknownFault,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { hostOf } from '../nodes/addresses.ts';
import { hasOpenNodes, publicHostOf } from '../nodes/public-addresses.ts';
import { graphOf } from '../nodes/topology.ts';
import type { ClusterState } from '../state/decision.ts';
import type { SlotRow } from '../state/rows.ts';

/** Facts about the environment that are not stored in the cluster's rows. */
export interface NetworkContext {
  /** IP literals of the control API; none if unknown. */
  readonly controlApiHosts: readonly string[];
  /** True if the launcher already applies the spec's network, as the simulator does. */
  readonly modelsNetwork: boolean;
}

type Path = Omit<PathConditions, 'with'>;

/** Caches. A fault can name thousands of nodes, so it is too costly to evaluate for every report. */
const sets = new WeakMap<readonly string[], ReadonlySet<string>>();
const derived = new WeakMap<
  Fault,
  { networkContext: NetworkContext; commandEpoch: number } & { [S in Side]?: Conditions }
>();

/** The slot's network conditions without faults. Returns `{}` if no shaping is needed. */
export function baseConditions(
  network: NetworkSpec,
  state: ClusterState,
  slot: SlotRow,
  { controlApiHosts, modelsNetwork }: NetworkContext,
): Conditions {
  if (modelsNetwork) return {};
  const link = linkOf(network, slot);
  const { jitterMs, lossRate } = network;
  const pathTo = (delayMs?: number): Path => defined({ delayMs: delayMs || undefined, jitterMs, lossRate });
  const toControlApi = bothWays(pathTo(latencyBetweenMs(network, state.about.spec, slot, controlApiMember)));
  const isInGraph = graphOf(state)?.includes(slot.slot);
  const uniform = typeof network.latencyMs === 'number' && !isInGraph;
  // A node of a graph drops all unknown senders. A list of senders to drop would miss a node that has just joined or moved.
  const toUnlisted: PathConditions = isInGraph
    ? { with: 'any', cut: 'both' }
    : { with: 'any', ...pathTo(uniform ? (network.latencyMs as number) : undefined) };
  const paths: PathConditions[] = [
    ...pathTowards(hostsOf([slot.slot], state), {}),
    ...pathTowards(controlApiHosts, toControlApi),
    ...(uniform
      ? []
      : pathsByLatency(network, state, slot).map(([delayMs, hosts]) => ({
          with: hosts,
          ...pathTo(delayMs),
        }))),
    toUnlisted,
  ];
  const shaped = paths.some(({ with: _, ...path }) => Object.keys(path).length > 0);
  return { ...(link === undefined ? {} : { link }), ...(shaped ? { paths } : {}) };
}

/** Groups the hosts of the other slots that this one reaches by latency. */
function pathsByLatency(network: NetworkSpec, state: ClusterState, slot: SlotRow): [number, string[]][] {
  const byLatency = new Map<number, string[]>();
  const hostsOfSlot = hostFinder(state);
  const graph = graphOf(state);
  const edges = graph?.neighbours.get(slot.slot);
  const reached = graph?.includes(slot.slot)
    ? [...(edges?.keys() ?? []), ...graph.outside]
    : state.slots.keys();
  for (const other of reached) {
    const row = state.slots.get(other);
    const hosts = hostsOfSlot(row);
    if (row === undefined || other === slot.slot || hosts.length === 0) continue;
    const latencyMs = edges?.get(other)?.latencyMs ?? latencyBetweenMs(network, state.about.spec, slot, row);
    const known = byLatency.get(latencyMs);
    if (known === undefined) byLatency.set(latencyMs, hosts);
    else known.push(...hosts);
  }
  return [...byLatency];
}

/** A slot's part in a fault: listed in `nodes`, at the other end of an affected path, or both. */
type Side = 'named' | 'other' | 'both';

/**
 * The conditions that one fault imposes on a slot, if any. They are equal for all slots on one side, so they
 * are cached until an address may have changed.
 */
export function faultConditions(
  fault: Fault,
  state: ClusterState,
  slot: string,
  networkContext: NetworkContext,
): Conditions | undefined {
  const side = sideOf(fault, slot);
  if (side === undefined) return undefined;
  let known = derived.get(fault);
  const { commandEpoch } = state;
  if (known?.networkContext !== networkContext || known.commandEpoch !== commandEpoch) {
    known = { networkContext, commandEpoch };
    derived.set(fault, known);
  }
  // A run expects the named nodes to confirm a network fault, even while its other end has no address.
  const isAwaited = side !== 'other' && isPathFault(fault);
  known[side] ??= sideConditions(fault, side, state, networkContext) ?? (isAwaited ? {} : undefined);
  const conditions = known[side];
  if (side !== 'both' || conditions?.paths === undefined) return conditions;
  return { ...conditions, paths: [...pathTowards(hostsOf([slot], state), {}), ...conditions.paths] };
}

/**
 * Removes from a fault's conditions the hosts that `base` cuts off anyway. Otherwise a partition would send a node
 * with a few neighbours the addresses of half the cluster.
 */
export function withinReach(conditions: Conditions, base: Conditions): Conditions {
  if (conditions.paths === undefined || base.paths?.at(-1)?.cut !== 'both') return conditions;
  const reached = new Set(base.paths.flatMap((path) => (path.cut || path.with === 'any' ? [] : path.with)));
  const paths = conditions.paths.flatMap(({ with: hosts, ...path }): PathConditions[] => {
    if (hosts === 'any') return [{ with: hosts, ...path }];
    const affected = [...reached].filter((host) => setOf(hosts).has(host));
    return pathTowards(affected, path);
  });
  return { ...conditions, paths };
}

/** Only `degrade` can put a slot on both sides. A partition keeps the traffic within a group. */
function sideOf(fault: Fault, slot: string): Side | undefined {
  const isNamed = setOf(fault.nodes).has(slot);
  if (!isPathFault(fault)) return isNamed ? 'named' : undefined;
  const others = otherSideOf(fault);
  const isOther = others === undefined || setOf(others).has(slot);
  if (!isNamed) return isOther ? 'other' : undefined;
  return isOther && fault.kind === 'degrade' ? 'both' : 'named';
}

function sideConditions(
  fault: Fault,
  side: Side,
  state: ClusterState,
  networkContext: NetworkContext,
): Conditions | undefined {
  if (isProgramFault(fault)) return undefined;
  switch (fault.kind) {
    case 'clock':
      return { clock: { skewMs: fault.skewMs } };
    case 'disk': {
      const { kind: _kind, forMs: _forMs, nodes: _nodes, ...disk } = fault;
      return { disk };
    }
    case 'partition': {
      const { nodes, from, way, ports } = fault;
      const cut = side === 'named' || way === 'both' ? way : way === 'in' ? 'out' : 'in';
      const ownGroup = side === 'named' ? nodes : [];
      return nonEmpty({
        paths: pathsOf(
          side === 'named' ? from : nodes,
          ownGroup,
          state,
          networkContext,
          defined({ cut, ports }),
        ),
      });
    }
    case 'degrade': {
      const {
        kind: _kind,
        forMs: _forMs,
        nodes,
        with: others,
        upBytesPerSecond,
        downBytesPerSecond,
        ...rest
      } = fault;
      const path = defined(rest);
      const remotes = { named: others, other: nodes, both: others && [...new Set([...others, ...nodes])] }[
        side
      ];
      const isWorse = Object.keys(path).length > 0;
      return nonEmpty({
        link: side !== 'other' ? defined({ upBytesPerSecond, downBytesPerSecond }) : {},
        paths: isWorse ? pathsOf(remotes, [], state, networkContext, path) : [],
      });
    }
    default:
      return unknownFault(fault);
  }
}

/** The conditions that apply `path` towards `remotes`, or towards everyone, except the `spared` nodes. */
function pathsOf(
  remotes: readonly FaultNode[] | undefined,
  spared: readonly FaultNode[],
  state: ClusterState,
  { controlApiHosts }: NetworkContext,
  path: Path,
): PathConditions[] {
  const toControlApi = bothWays(path);
  if (remotes === undefined) {
    return [
      ...pathTowards(hostsOf(spared, state), {}),
      ...pathTowards(controlApiHosts, spared.includes(CONTROL_API_NODE) ? {} : toControlApi),
      { with: 'any', ...path },
    ];
  }
  const affected = remotes.filter((remote) => !setOf(spared).has(remote));
  return [
    ...pathTowards(hostsOf(affected, state), path),
    ...(affected.includes(CONTROL_API_NODE) ? pathTowards(controlApiHosts, toControlApi) : []),
  ];
}

function hostsOf(nodes: readonly FaultNode[], state: ClusterState): string[] {
  return nodes.map((node) => state.slots.get(node)).flatMap(hostFinder(state));
}

/** Returns a function that lists the addresses of a slot. In an open cluster, packets to the public one must not bypass a fault. */
function hostFinder(state: ClusterState): (row: SlotRow | undefined) => string[] {
  const withPublic = hasOpenNodes(state);
  return (row) => {
    const hosts = [row && hostOf(state, row), row && withPublic ? publicHostOf(state, row) : undefined];
    return hosts.filter((host) => host !== undefined);
  };
}

function pathTowards(hosts: readonly string[], path: Path): PathConditions[] {
  return hosts.length === 0 ? [] : [{ with: hosts, ...path }];
}

function nonEmpty({ link = {}, paths = [] }: Pick<Conditions, 'link' | 'paths'>): Conditions | undefined {
  const conditions = {
    ...(Object.keys(link).length === 0 ? {} : { link }),
    ...(paths.length === 0 ? {} : { paths }),
  };
  return Object.keys(conditions).length === 0 ? undefined : conditions;
}

function bothWays(path: Path): Path {
  const twice = (amount: number | undefined) =>
    amount === undefined ? undefined : Math.min(amount * 2, MAX_DELAY_MS);
  const either = (rate: number | undefined) => (rate === undefined ? undefined : 1 - (1 - rate) ** 2);
  return defined({
    ...path,
    delayMs: twice(path.delayMs),
    jitterMs: twice(path.jitterMs),
    lossRate: either(path.lossRate),
  });
}

function setOf(nodes: readonly string[]): ReadonlySet<string> {
  const known = sets.get(nodes);
  if (known !== undefined) return known;
  const set = new Set(nodes);
  sets.set(nodes, set);
  return set;
}
