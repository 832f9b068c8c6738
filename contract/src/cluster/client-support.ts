/** Decides whether a runner can run other clients and programs, and how it shapes a cluster's network. */

import type { Fault } from '../faults/fault.ts';
import type { ScenarioPlan } from '../scenario/scenario.ts';
import { manyAddresses } from './attackers.ts';
import type { Shaping } from './clients.ts';
import type { ClusterSpec } from './cluster.ts';
import { hasGroupWith, hasPrograms, sizedGroups } from './groups.ts';

/** The abilities of a runner that can start other clients and programs. */
export interface ClientSupport {
  /**
   * Whether the machines have loopback addresses. With kernel shaping, they are instead in a network that
   * this computer cannot reach.
   */
  readonly loopback: boolean;
  /** Whether kernel shaping needs rights that users often lack. A cluster then gets it only if it must. */
  readonly kernelNeedsRights?: boolean;
  /** Says why the kernel cannot shape the network here, and what to do. */
  kernelProblem?(): string | undefined;
}

type Spec = Pick<
  ClusterSpec,
  'peers' | 'groups' | 'shaping' | 'network' | 'uploadBytesPerSecond' | 'downloadBytesPerSecond'
>;

const isNetworkFault = (kind: Fault['kind'] | undefined) => kind === 'partition' || kind === 'degrade';
/** Whether some peers run code that the agent's ShapedHost cannot reach. */
const hasForeignCode = (spec: Spec) => hasGroupWith(spec, 'client') || hasPrograms(spec);

/** The scenario's cluster. It asks for kernel shaping if only that can carry out the timeline's faults. */
export function plannedCluster({ cluster, network, timeline }: ScenarioPlan) {
  const needsKernel = hasForeignCode(cluster) && timeline.some(({ fault }) => isNetworkFault(fault?.kind));
  return {
    ...cluster,
    ...(network && { network }),
    ...(needsKernel && { shaping: cluster.shaping ?? ('kernel' as const) }),
  };
}

/** The shaping that the spec asks for, or else the best one available. Skep's own nodes need none. */
export function chooseShaping(spec: Spec, support: ClientSupport | undefined): Shaping | undefined {
  if (spec.shaping || support === undefined) return spec.shaping;
  const isMix = hasGroupWith(spec, 'client');
  const prefersKernel = !support.kernelNeedsRights && (hasPrograms(spec) || (isMix && spec.network));
  if ((prefersKernel || kernelNeed(spec, support)) && !support.kernelProblem?.()) return 'kernel';
  return isMix ? 'client' : undefined;
}

/** Names the part of the cluster that works only with kernel shaping. */
function kernelNeed(spec: Spec, { loopback }: ClientSupport): string | undefined {
  const { network } = spec;
  if (spec.shaping === 'kernel') return 'This cluster';
  if (hasGroupWith(spec, 'nat')) return 'NAT';
  if (network && hasPrograms(spec)) return 'A `network` for programs';
  if (hasGroupWith(spec, 'client') && (network?.latencyMs || network?.jitterMs || network?.lossRate))
    return 'Latency, jitter or loss for other clients';
  if (loopback && sizedGroups(spec).some(({ client, count }) => client === 'transmission' && count > 0))
    return 'Transmission ignores peers on loopback addresses, so it';
  return undefined;
}

/** Explains why a runner cannot run the cluster. `support` is undefined if it cannot start other clients. */
export function clientRefusal(spec: Spec, support: ClientSupport | undefined): string | undefined {
  const isMix = hasGroupWith(spec, 'client');
  if (spec.shaping === 'client' && !isMix)
    return '`shaping: client` applies only to a mix of clients. Remove it.';
  if (support === undefined) {
    return isMix
      ? 'This runner cannot run a mix of clients. Use the docker or process runner, or remove the clients.'
      : spec.shaping &&
          'This runner has no kernel shaping. Use the docker or process runner, or remove `shaping`.';
  }
  const need = kernelNeed(spec, support);
  const problem =
    need && (spec.shaping === 'client' ? 'Remove `shaping: client`.' : support.kernelProblem?.());
  if (problem) return `${need} needs kernel shaping. ${problem}`;
  const inKernel = chooseShaping(spec, support) === 'kernel';
  const attack = sizedGroups(spec).find(({ attack }) => attack && manyAddresses.has(attack))?.attack;
  if (inKernel && attack)
    return `A ${attack} attacker needs extra addresses, which kernel shaping does not offer. Use the sim runner.`;
  return isMix ? customRefusal(spec, inKernel) : undefined;
}

/** A custom command that ignores its limits would have a faster link than the other peers. */
function customRefusal(spec: Spec, inKernel: boolean): string | undefined {
  const commands = sizedGroups(spec).flatMap(({ command, count }) =>
    command && count > 0 ? String(command) : [],
  );
  const { byRole, bySlot = {}, default: fallback } = (!inKernel && spec.network?.links) || {};
  const links = [byRole?.peer ?? fallback, ...Object.values(bySlot)];
  const limits = {
    UP_LIMIT: spec.uploadBytesPerSecond || links.some((link) => link?.upBytesPerSecond),
    DOWN_LIMIT: spec.downloadBytesPerSecond || links.some((link) => link?.downBytesPerSecond),
  };
  const ignored = Object.entries(limits).find(
    ([name, isSet]) => isSet && commands.some((command) => !command.includes(name)),
  );
  return (
    ignored &&
    `The custom command must limit its own rate here. Pass $${ignored[0]} to it, or remove the limit.`
  );
}

/** Explains why a fault cannot reach the cluster's other clients or programs. */
export function clientFaultRefusal(kind: Fault['kind'], spec: Spec): string | undefined {
  if ((kind === 'clock' || kind === 'disk') && hasGroupWith(spec, 'client'))
    return `A ${kind} fault would not reach other clients. Use crash, pause, restart, partition or degrade.`;
  return isNetworkFault(kind) && hasForeignCode(spec) && spec.shaping !== 'kernel'
    ? `A ${kind} fault would not reach other clients or programs without kernel shaping. Set \`shaping: kernel\`.`
    : undefined;
}
