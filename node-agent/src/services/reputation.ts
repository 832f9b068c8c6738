/** Chooses the node's reputation policy, and reports its bans, its tally and its table. */
import type { AgentConfig, ReputationView } from '@skep/contract';
import { reputationLimits } from '@skep/contract/cluster/reputation';
import type { Clock } from '@skep/host';
import type { Node } from '@skep/p2p-core';
import { type ReputationPolicy, reputationPolicies } from '@skep/p2p-core/reputation';
import type { Service, ServiceContext } from '../ports/service.ts';

/** An attacker with many addresses could otherwise fill the journal, and push out other events. */
const banEvents = { max: 20, perMs: 60_000 };

/** The reputation policy of the cluster. Throws if the runner cannot provide the policy. */
export function policyOf(
  { reputation = 'shares' }: AgentConfig,
  eigenTrust: (() => ReputationPolicy) | undefined,
) {
  if (reputation !== 'eigentrust') return reputationPolicies[reputation];
  if (eigenTrust === undefined)
    throw new Error('Only the simulator can run eigentrust. Choose another policy.');
  return eigenTrust();
}

/** Emits `peer-banned` events, and keeps the tally of an honest peer. */
export function createReputationService({
  config,
  host,
  node: { reputation },
  emit,
}: ServiceContext): Service | undefined {
  if (config.role !== 'peer' || config.attack !== undefined) return undefined;
  const tally = { sentBytes: 0, sentToAttackersBytes: 0, honestBans: 0 };
  /** Undefined in a cluster without attackers. */
  let honestHosts: Set<string> | undefined;
  const isHonest = (peer: string) => honestHosts?.has(peer) ?? true;
  let window = { endMs: -Infinity, bans: 0 };

  const subscriptions = [
    reputation.onTransfer((peer, _received, sent) => {
      tally.sentBytes += sent;
      if (!isHonest(peer)) tally.sentToAttackersBytes += sent;
    }),
    reputation.onBan(({ peer, reason, sinceMs, untilMs }) => {
      if (isHonest(peer)) tally.honestBans += 1;
      const nowMs = host.clock.now();
      if (nowMs >= window.endMs) window = { endMs: nowMs + banEvents.perMs, bans: 0 };
      window.bans += 1;
      if (window.bans <= banEvents.max)
        emit({ kind: 'peer-banned', data: { ...describeBan(peer, reason), forMs: untilMs - sinceMs } });
    }),
  ];
  return {
    apply(commands) {
      const command = commands.find((each) => each.kind === 'measure-attack');
      // A removed peer stays honest, because it may download until it has shut down.
      if (command !== undefined) honestHosts = new Set([...(honestHosts ?? []), ...command.honestHosts]);
    },
    report: () =>
      config.reputation || honestHosts
        ? { tally: { ...tally, creditBytes: reputation.traffic.sentBytes } }
        : {},
    close() {
      for (const unsubscribe of subscriptions) unsubscribe();
    },
  };
}

/** The node's best peers and newest bans, within the limits of a report. */
export function reputationTable({ reputation }: Node, clock: Clock): ReputationView {
  const [standings, bans] = [reputation.standings(), reputation.bans()];
  return {
    policy: reputation.policyName,
    peerCount: standings.length,
    peers: standings.slice(0, reputationLimits.peers).map((standing) => ({
      address: addressOf(standing.peer),
      priority: amount(standing.priority),
      direct: amount(standing.direct),
      reported: amount(standing.reported),
      sentBytes: amount(standing.sent),
      isOnParole: standing.isOnParole,
      witnesses: standing.witnesses
        .slice(0, reputationLimits.witnesses)
        .map(({ witness, credit }) => ({ address: addressOf(witness), credit: amount(credit) })),
    })),
    banCount: bans.length,
    bans: bans.slice(-reputationLimits.bans).map(({ peer, reason, untilMs }) => ({
      ...describeBan(peer, reason),
      endsInMs: amount(untilMs - clock.wallTime()),
    })),
  };
}

function describeBan(peer: string, reason: string) {
  return { address: addressOf(peer), reason: reason.slice(0, reputationLimits.reasonLength) };
}

const addressOf = (peer: string) => peer.slice(0, reputationLimits.addressLength);
const amount = (value: number) => Math.min(Number.MAX_SAFE_INTEGER, Math.max(0, Math.round(value)));
