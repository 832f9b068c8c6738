/** A healthy cluster's rows, as the starting point for decision tests. */

import { ClusterSpec, isPeerOrProgram, type Report, rulesOf, runnerSettingsOf } from '@skep/contract';
import { ClusterRecord } from '../clusters/cluster-record.ts';
import { decideLease } from '../decisions/healing/lease.ts';
import { decideLaunched } from '../decisions/healing/machine-life.ts';
import type { RedeploymentInput } from '../decisions/healing/redeployment.ts';
import {
  decideCreateCluster,
  type NewCluster,
  plannedSlots,
} from '../decisions/requests/cluster-creation.ts';
import { machineActor } from '../decisions/state/actor.ts';
import type { Decision } from '../decisions/state/decision.ts';

export const T0 = 1_000_000;

/** Input for `commandsFor`: the launcher does not model the network, and the API's address is unknown. */
export const networkContext = { controlApiHosts: [], modelsNetwork: false };

/** A request by the leader of `serving()` to replace a silent follower. */
export const silentFollower: RedeploymentInput = {
  slot: 'bootstrap-3',
  generation: 1,
  term: 5,
  by: machineActor({ slot: 'bootstrap-1', generation: 1 }),
  reason: 'silent',
  cause: 'silence',
  heard: false,
  drainMs: 5_000,
  reportedTerm: 0,
};

/** A minimal report, without events or torrents. */
export function reportOf(
  slot: Report['machine']['slot'],
  generation: number,
  state: Report['state'],
): Report {
  return {
    machine: { slot, generation },
    attempt: 1,
    state,
    lamport: 1,
    revision: '',
    waitMs: 0,
    dhtNodes: 0,
    torrents: [],
    events: [],
  };
}

export function apply<A>(state: ClusterRecord, decision: Decision<A>): A {
  if ('refusal' in decision) throw new Error(decision.refusal.code);
  for (const change of decision.changes ?? []) state.apply(change);
  return decision.answer;
}

/** A lasting cluster on a runner without abilities. */
export const newCluster = (spec: ClusterSpec): NewCluster => ({
  spec,
  ...runnerSettingsOf(spec, rulesOf({})),
});

/** Three bootstrap nodes and two peers, all serving, led by bootstrap-1@1 in term 5. The nodes of a stack have public addresses. */
export function serving(overrides: object = {}, owner?: NewCluster['owner']): ClusterRecord {
  const spec = ClusterSpec.parse({ name: 'bees', bootstrap: 3, peers: 2, ...overrides });
  const cluster = { ...newCluster(spec), owner };
  const addresses = plannedSlots(cluster).map(({ role, groupHosts }, index) => ({
    listen: {
      // Only AWS has a placement. There, EC2 chooses the address of a peer, and of a program without a disk.
      ...(!(spec.placement && isPeerOrProgram(role) && !groupHosts) && { host: `127.77.0.${index + 1}` }),
      port: 100 + index * 3,
    },
    ringPort: 101 + index * 3,
    healthPort: 102 + index * 3,
  }));
  const state = new ClusterRecord('u');
  apply(state, decideCreateCluster(cluster, 'u', addresses, T0));
  for (const [index, effect] of [...state.effects.values()].entries()) {
    const publicHost = owner === 'stack' ? `198.18.0.${index + 1}` : undefined;
    apply(state, decideLaunched(state, effect, { name: 'm', publicHost }, T0));
  }
  for (const machine of [...state.machines.values()]) {
    const value = { ...machine, state: 'serving' as const, tokenSha256: machine.slot };
    state.apply({ table: 'machines', id: `${machine.slot}@1`, value });
  }
  const holder = { slot: 'bootstrap-1', generation: 1 };
  if (state.slots.has(holder.slot))
    apply(state, decideLease(state, { action: 'acquire', holder, term: 5 }, T0));
  return state;
}
