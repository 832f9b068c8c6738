/** Judges each node for the scheduler, from the rows and the latest reports. */

import {
  formatMachineId,
  hasProcesses,
  healthOf,
  isTorrentPeer,
  type MachineId,
  prefixOf,
  type Report,
  runsProgram,
  type TorrentHolding,
} from '@skep/contract';
import { type ClusterState, currentMachine, inSlotOrder } from '../state/decision.ts';
import { policyOf, targetGroups } from '../state/groups.ts';
import type { Intent } from '../state/intent.ts';
import { intentOf, isLeaving } from '../state/intent.ts';
import type { MachineRow, NodeRecord, SlotRow, TorrentRow } from '../state/rows.ts';
import { openRecordOf, recordOf } from '../state/update-records.ts';

/** The reports that this process has received from a cluster's machines. */
export interface Reports {
  /** The machine's latest report. It is overdue if the next one should have arrived. */
  of(
    machine: MachineId,
  ): { readonly report: Report; readonly atMs: number; readonly isOverdue: boolean } | undefined;
  /** When this process began to receive reports. */
  readonly sinceMs: number;
}

/**
 * - `down`: the machine has exited, or has never served.
 * - `unhealthy`: it runs, but does not do its job.
 * - `unknown`: it may be well, as after a restart of the control API. An update never acts on that.
 * - `downloading`: a peer that serves, but lacks a torrent that it can get.
 * - `ready`: it serves, and has its torrents or its index.
 */
type Health = 'down' | 'unhealthy' | 'unknown' | 'downloading' | 'ready';

interface HeardNode {
  readonly slot: SlotRow;
  readonly intent: Intent;
  /** Its part in the update that has not ended. */
  readonly record: NodeRecord;
  readonly machine: MachineRow;
  /** The machine's name, such as `peer-1@2`. */
  readonly name: string;
  /** The latest report of a machine that may still run. */
  readonly report: Report | undefined;
  /** Undefined while the reports arrive on time. */
  readonly silentMs: number | undefined;
  /** When the last successful check of its program began. Infinity if it has no check that repeats. */
  readonly passedAtMs: number;
  /** When its latest command `leader` began. */
  readonly askedAtMs: number;
}

interface Judgement {
  readonly health: Health;
  /** Completes a sentence that begins with the machine's name. */
  readonly status: string;
}

export type JudgedNode = HeardNode & Judgement;

/** Time for a node to find a new control API, whose address may have changed. */
export const RECONNECT_MS = 60_000;

/** Returns the nodes that are not leaving, in the order of their slots. */
export function judgeNodes(state: ClusterState, reports: Reports, now: number): JudgedNode[] {
  const slots = [...state.slots.values()].filter((slot) => !isLeaving(slot)).sort(inSlotOrder(state));
  const nodes = slots.map((slot): HeardNode => {
    const machine = currentMachine(state, slot);
    const latest = isUp(machine) ? reports.of(machine) : undefined;
    const heardAtMs = latest?.atMs ?? Math.max(machine.sinceMs, reports.sinceMs);
    const silentMs = latest?.isOverdue === false ? undefined : now - heardAtMs;
    const passedAtMs = heardAtMs - (latest?.report.program?.passedAgoMs ?? -Infinity);
    const askedAtMs = heardAtMs - (latest?.report.program?.leader?.agoMs ?? Infinity);
    return {
      slot,
      intent: intentOf(state, slot),
      record: openRecordOf(state, slot.slot),
      machine,
      name: formatMachineId(machine),
      report: latest?.report,
      silentMs,
      passedAtMs,
      askedAtMs,
    };
  });
  const reporting = nodes.filter(({ silentMs }) => silentMs === undefined);
  // If most nodes are silent, the control API is probably the one that is cut off.
  const maxSilentMs =
    reporting.length * 2 > nodes.length ? state.about.spec.graceMs + RECONNECT_MS : Infinity;
  const available = availableTorrents(state, nodes);
  const judge = (node: HeardNode): Judgement => {
    const { slot, machine, report, silentMs } = node;
    if (machine.state !== 'serving') return { health: 'down', status: describeStart(node) };
    if (silentMs !== undefined)
      return { health: silentMs > maxSilentMs ? 'unhealthy' : 'unknown', status: 'does not report' };
    if (slot.role === 'bootstrap') return judgeMember(state, node, reporting);
    if (slot.role === 'index')
      return report!.index?.isCaughtUp
        ? ready
        : { health: 'unhealthy', status: 'has not copied the index yet' };
    return isTorrentPeer(slot.slot) ? judgePeer(state, node, available) : judgeProgram(state, node);
  };
  return nodes.map((node) => ({ ...node, ...judge(node) }));
}

/** Whether an exit with 0 is a failure too. An old program counts if the new version has a check, which may need that node. */
function mustKeepRunning({ about, machines, update }: ClusterState, slot: string): boolean {
  if (update === undefined || update.state === 'complete') return false;
  const record = recordOf(update, slot);
  if (record.isServer) return true;
  const isOld = record.phase === 'pending' && machines.has(formatMachineId(record));
  return isOld && targetGroups(about).get(prefixOf(slot))?.template.program.ready !== undefined;
}

const ready: Judgement = { health: 'ready', status: 'must serve for a while' };

/** Whether the node is known not to do its job. */
export const isFailing = ({ health }: JudgedNode): boolean => health === 'down' || health === 'unhealthy';

/** Whether the node is known to do its job. */
export const isWell = ({ health }: JudgedNode): boolean => health === 'ready' || health === 'downloading';

/** Whether the node has done its job after `sinceMs`. A check that hangs takes seconds to fail, so only a passed one shows that. */
export const isWellSince = (node: JudgedNode, sinceMs: number): boolean =>
  isWell(node) && node.passedAtMs >= sinceMs;

/** Whether the node is down, and is no program that has once been ready. Such a program may return with its data. */
export function hasNothingToLose({ health, machine }: JudgedNode): boolean {
  return health === 'down' && !(runsProgram(machine.slot) && machine.hasServed);
}

/** Whether the node's program has become ready or has run for long, and has not ended. */
export const isRunningProgram = ({ report }: JudgedNode): boolean =>
  ['ready', 'unready', 'paused'].includes(report?.program?.state ?? '');

/** Whether the node's program may have processes. Such a program may do its job, even if its check fails. */
export function mayRun({ machine, report, silentMs }: JudgedNode): boolean {
  const program = report?.program;
  if (!isUp(machine) || silentMs !== undefined) return isUp(machine);
  return program !== undefined && program.starts > 0 && hasProcesses(program);
}

/** Whether the node runs the version of its slot, and has been unready for longer than its `ready.within`. */
export function isOverdue(state: ClusterState, { slot, intent, report }: JudgedNode): boolean {
  const { specVersion, waitedMs = 0 } = report?.program ?? {};
  const isCurrent = specVersion === slot.specVersion && intent.stoppedBy === undefined;
  return isCurrent && waitedMs > policyOf(state, slot).readyWithinMs;
}

export const leads = ({ report }: JudgedNode): boolean => report?.program?.leader?.isLeader === true;

export const describeNode = ({ name, status }: JudgedNode): string => `${name} ${status}.`;

/** Whether the machine has joined, and has not begun to end. */
export function isUp({ state }: MachineRow): boolean {
  return state === 'joined' || state === 'serving';
}

function describeStart({ machine: { state, reason }, report }: HeardNode): string {
  const words: Partial<Record<typeof state, string>> = {
    joined: 'does not serve yet',
    failed: 'could not start',
  };
  const status = words[state] ?? `is ${state}`;
  return status + inBrackets(reason ?? report?.program?.waitsFor);
}

function judgeMember({ ring }: ClusterState, node: HeardNode, reporting: readonly HeardNode[]): Judgement {
  const votes = ring.members.some(({ slot, voter }) => slot === node.slot.slot && voter);
  if (!votes || (node.report!.ring?.configurationVersion ?? 0) < ring.version)
    return { health: 'unknown', status: 'has not caught up with the ring' };
  const accuser = reporting.find(({ slot, report }) => {
    const { dead = [], suspected = [] } = (slot.role === 'bootstrap' && report!.ring) || {};
    return [...dead, ...suspected].map(formatMachineId).includes(node.name);
  });
  return accuser ? { health: 'unknown', status: `does not answer ${accuser.slot.slot}` } : ready;
}

/** An update is stricter than `healthOf`. One failed check makes it wait, and an exit can be a failure. */
function judgeProgram(state: ClusterState, { machine, report }: HeardNode): Judgement {
  const { program } = report!;
  const health = healthOf({ ...machine, program, heardAgoMs: 0 });
  const reason = inBrackets(program?.waitsFor);
  if (health !== 'healthy')
    return { health: 'unhealthy', status: `${health === 'failed' ? 'has' : 'is'} ${health}${reason}` };
  if (program?.state === 'exited' && mustKeepRunning(state, machine.slot))
    return { health: 'unhealthy', status: 'has exited' };
  return reason === '' ? ready : { health: 'unknown', status: `has failed its latest check${reason}` };
}

const inBrackets = (reason: string | undefined) =>
  reason === undefined ? '' : ` (${reason.replace(/\s+/g, ' ').replace(/\.$/, '')})`;

function judgePeer({ torrents }: ClusterState, node: HeardNode, available: ReadonlySet<string>): Judgement {
  const { slot, attackerIndex } = node.slot;
  // An attacker may never finish a download.
  if (attackerIndex !== undefined) return ready;
  for (const torrent of torrents.values()) {
    const holding = holdingOf(node, torrent);
    if (!isAssigned(torrent, slot) || torrent.settings?.stopped || isComplete(holding)) continue;
    const hasOwnSource = isSeed(torrent, slot) || holding?.state === 'checking';
    if (!hasOwnSource && !available.has(torrent.infoHash)) continue;
    const detail = holding?.message === undefined ? '' : ` (${holding.message.slice(0, MAX_DETAIL_LENGTH)})`;
    return { health: 'downloading', status: `does not have ${torrent.name} yet${detail}` };
  }
  return ready;
}

const MAX_DETAIL_LENGTH = 300;

/** The torrents that a peer or the control API seeds. A new machine is not to blame if it lacks another one. */
function availableTorrents({ torrents }: ClusterState, nodes: readonly HeardNode[]): ReadonlySet<string> {
  const seeded = nodes
    .flatMap(({ report }) => report?.torrents ?? [])
    .filter(({ state }) => state === 'seeding');
  const kept = [...torrents.values()].filter(({ isKept }) => isKept);
  return new Set([...seeded, ...kept].map(({ infoHash }) => infoHash));
}

export function holdingOf({ report }: HeardNode, { infoHash }: TorrentRow): TorrentHolding | undefined {
  return report?.torrents.find((holding) => holding.infoHash === infoHash);
}

export function isComplete(holding: TorrentHolding | undefined): boolean {
  if (holding?.state !== 'stopped') return holding?.state === 'seeding';
  return holding.lengthBytes > 0 && holding.haveBytes === holding.lengthBytes;
}

/** Whether the slot's machines seed or download the torrent. */
export function isAssigned(torrent: TorrentRow, slot: string): boolean {
  const { leeches } = torrent;
  return isSeed(torrent, slot) || (leeches === 'all' ? isTorrentPeer(slot) : leeches.includes(slot));
}

function isSeed({ seeds }: TorrentRow, slot: string): boolean {
  return seeds.some((seed) => seed.slot === slot);
}

/** Whether a pending node has nothing that its update could lose. */
export function keepsData({ disks }: ClusterState, { slot, intent, machine }: JudgedNode): boolean {
  return intent.kind !== 'replace' || !isUp(machine) || (intent.disk === 'kept' && disks.has(slot.slot));
}
