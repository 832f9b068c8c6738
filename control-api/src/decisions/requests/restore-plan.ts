/** Checks a restore before anything changes, and says what the operator should know. */

import {
  currentDisks,
  type Disk,
  describeAge,
  describeParts,
  type NewRestore,
  type RestorePlan,
  type RestoreSource,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { shortList } from '@skep/contract/words';
import { outageRefusal } from '../nodes/availability.ts';
import { slotChanges, slotsOf } from '../nodes/differences.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { type ClusterState, type Refused, refuse } from '../state/decision.ts';
import { targetGroups } from '../state/groups.ts';
import { isLeaving, restoreOf } from '../state/intent.ts';
import { programSlot } from './stops.ts';

export interface RestoreSituation {
  readonly request: NewRestore;
  readonly judged: readonly JudgedNode[];
  readonly sources: readonly RestoreSource[];
  /** All disks of the deployment, as `Disks.list` returns them. */
  readonly disks: readonly Disk[];
  /** The zones of the deployment. Missing if the runner chooses the zones itself. */
  readonly zones: readonly string[] | undefined;
  readonly zoneOf: (host: string | undefined) => string | undefined;
}

type PlannedNode = RestorePlan['nodes'][number];

export function planRestore(state: ClusterState, situation: RestoreSituation): RestorePlan | Refused {
  const { request } = situation;
  const volumes = request.nodes.flatMap(({ from }) =>
    situation.sources.find(({ id, isSnapshot }) => id === from && !isSnapshot) ? from! : [],
  );
  const repeated = [...request.nodes.map(({ slot }) => slot), ...volumes].find(
    (name, at, all) => all.indexOf(name) < at,
  );
  if (repeated !== undefined) return refuse('bad-request', `The request names ${repeated} twice.`);
  const nodes = [];
  for (const wanted of request.nodes) {
    const node = planNode(state, wanted, situation);
    if ('refusal' in node) return node;
    nodes.push(node);
  }
  const outage = request.force ? undefined : outageRefusal(state, situation.judged, slotsOf(nodes), request);
  if (outage !== undefined) return outage;
  const warnings = [
    ...nodes.flatMap((node) => nodeWarnings(state, node, situation)),
    ...groupWarnings(state, nodes, situation),
    ...timeWarnings(nodes),
  ];
  const forgetting = nodes.filter(({ source }) => source !== undefined).map(({ slot }) => slot);
  if (forgetting.length > 0) warnings.push(describeForgetting(forgetting, request.start ?? false));
  if (request.force)
    warnings.push(
      'If the runner cannot confirm the end of an old machine, Skep starts the new one anyway. Two copies of that node may then run, with the same keys.',
    );
  return { nodes, warnings };
}

function describeForgetting(slots: readonly string[], starts: boolean): string {
  const next = starts
    ? 'They start at once, so they may contradict that. A validator can then sign twice.'
    : 'They stay stopped, so that you can first bring back a record of that, such as the last signature of a validator.';
  return `The programs of ${shortList(slots)} forget what they have signed or acknowledged since their backups. ${next}`;
}

function planNode(
  state: ClusterState,
  { slot: name, from, zone: wantedZone }: NewRestore['nodes'][number],
  { request, sources, disks, zones, zoneOf }: RestoreSituation,
): PlannedNode | Refused {
  const slot = programSlot(state, name);
  if ('refusal' in slot) return slot;
  if (!state.disks.has(name))
    return refuse('bad-request', `${name} has \`disk: none\`, so it cannot get a disk.`);
  const conflict = (detail: string) => refuse('disk-conflict', detail);
  const ofNode = disks.filter((disk) => disk.cluster === state.about.name && disk.slot === name);
  if (!request.force && ofNode.some((disk) => disk.state === 'unknown-machine'))
    return conflict(
      `A machine that the store does not list has the disk of ${name}. Apply the spec first, so that Skep ends it.`,
    );

  const source = sources.find(({ id }) => id === from);
  if (source?.problem) return conflict(source.problem);
  const known = disks.find(({ id }) => id === from);
  const own = currentDisks(ofNode);
  // The node's own machine ends before the new one starts.
  const user = own.some(({ id }) => id === from) ? undefined : source?.machine;
  if (user !== undefined)
    return conflict(`${user} is using ${from}. Detach it there, or restore a copy of it.`);
  if (known?.state === 'in-use' && !ofNode.includes(known))
    return conflict(
      `${from} is the disk of ${known.slot} in ${known.cluster}. Restore a copy of it instead.`,
    );

  if (wantedZone !== undefined && zones === undefined)
    return refuse('bad-request', 'This runner chooses the zone of a disk itself. Name no zone.');
  if (wantedZone !== undefined && wantedZone !== (source?.zone ?? wantedZone))
    return conflict(`${from} is in ${source!.zone}, and a volume cannot move. Use a snapshot of it.`);
  // An open move has already changed the address, and the operator may repeat it with `force`.
  const oldZone = restoreOf(state, name)?.leavesZone ?? zoneOf(slot.addresses.listen.host);
  const zone = wantedZone ?? source?.zone ?? oldZone;
  const ofGroup = targetGroups(state.about).get(slot.group)?.template.launch.zones;
  const allowed = zones?.filter((each) => ofGroup?.includes(each) ?? true) ?? [];
  if (zone !== oldZone && !allowed.includes(zone!))
    return conflict(`${name} cannot move to ${zone}. Its group can use only ${allowed.join(', ')}.`);
  return defined({
    slot: name,
    source,
    disk: source?.isSnapshot === false ? source.id : undefined,
    replaces: own.map(({ id }) => id).filter((id) => id !== from),
    zone,
    leavesZone: zone === oldZone ? undefined : oldZone,
  });
}

function nodeWarnings(
  state: ClusterState,
  { slot, source, leavesZone }: PlannedNode,
  { disks }: RestoreSituation,
): string[] {
  const warnings = [];
  const { name } = state.about;
  if (source?.slot !== undefined && (source.slot !== slot || source.cluster !== name)) {
    const isTaken = currentDisks(disks).some(({ id }) => id === source.id);
    const loss = isTaken ? ' That node no longer finds this disk.' : '';
    warnings.push(
      `${slot} gets the data of ${source.slot} in ${source.cluster}, with any identity and keys in it.${loss}`,
    );
  }
  if (leavesZone !== undefined)
    warnings.push(
      `${slot} gets a new address. Its name leads there at once. If a program has stored the old address, give it the new one.`,
    );
  return warnings;
}

function groupWarnings(
  state: ClusterState,
  nodes: readonly PlannedNode[],
  { zoneOf }: RestoreSituation,
): string[] {
  const warnings = [];
  const planned = new Map(nodes.map((node) => [node.slot, node]));
  const staying = [...state.slots.values()].filter((slot) => !isLeaving(slot));
  for (const [group, members] of Map.groupBy(staying, ({ group }) => group)) {
    const restored = members.filter(({ slot }) => planned.has(slot));
    if (restored.length === 0) continue;
    const names = shortList(restored.map(({ slot }) => slot));
    if (restored.length < members.length)
      warnings.push(
        `The rest of ${group} keeps its present data, unlike ${names}. A member that returns to its past can harm a quorum, because it forgets what it has acknowledged. A program such as etcd must remove that member, and add it again.`,
      );
    for (const slot of restored) {
      const changes = slotChanges(state, slot).map(({ part }) => part);
      if (changes.length > 0)
        warnings.push(`${slot.slot} also gets the current spec (changed: ${describeParts(changes)}).`);
    }
    const zones = members.map(
      ({ slot, addresses }) => planned.get(slot)?.zone ?? zoneOf(addresses.listen.host),
    );
    for (const zone of new Set(nodes.filter(({ leavesZone }) => leavesZone).map(({ zone }) => zone))) {
      const count = zones.filter((each) => each === zone).length;
      if (count > 1)
        warnings.push(
          `The loss of ${zone} will then take ${count} of the ${members.length} nodes of ${group}.`,
        );
    }
  }
  return warnings;
}

function timeWarnings(nodes: readonly PlannedNode[]): string[] {
  const times = nodes.flatMap(({ source }) => source?.takenAtMs ?? []);
  const spreadMs = Math.max(...times) - Math.min(...times);
  if (spreadMs < 1_000) return [];
  return [
    `The times of the snapshots differ by ${describeAge(spreadMs)}. If the program wrote in between, the members disagree, and the older ones have forgotten what they acknowledged. That can harm a quorum.`,
  ];
}
