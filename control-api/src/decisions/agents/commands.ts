/**
 * Derives a machine's commands from the cluster's rows. Commands describe the desired state, so an agent that
 * misses a response gets the same commands with its next report.
 */

import {
  type Command,
  type Conditions,
  hasGroupWith,
  type MachineId,
  namesControlApi,
  runsProgram,
  traitsOf,
} from '@skep/contract';
import { addressOf, isKept } from '../nodes/addresses.ts';
import { metainfoOf } from '../nodes/metainfo-parts.ts';
import { isOpenSlot, publicAddressCommands } from '../nodes/public-addresses.ts';
import type { ClusterState } from '../state/decision.ts';
import { isBehindNat, policyOf, stopGraceOf } from '../state/groups.ts';
import { intentOf, isLeaving } from '../state/intent.ts';
import { type MachineRow, machineKey, type SlotRow, type TorrentRow } from '../state/rows.ts';
import { attackCommands } from './attackers.ts';
import { clientCommands, type PublicClientCommand, trackerCommands } from './clients.ts';
import { baseConditions, faultConditions, type NetworkContext, withinReach } from './conditions.ts';
import { serveIndexCommand, useIndexCommands } from './index-nodes.ts';
import { type ProgramCommand, programCommands } from './programs.ts';
import { scriptCommands, selfTestCommand } from './self-tests.ts';

/** A command without its secrets. `AgentReports` adds them when it sends the command. */
export type PublicCommand =
  | Exclude<Command, { kind: 'form-ring' | 'run-program' | PublicClientCommand['kind'] }>
  | ProgramCommand
  | PublicClientCommand
  | Omit<Extract<Command, { kind: 'form-ring' }>, 'keys'>;

/** A machine that has not reported since `sinceMs`. */
export interface Silent extends MachineId {
  readonly sinceMs: number;
}

/**
 * Returns the machine's current commands. `now` affects only the ages of the cluster, faults and silences.
 * `silent` lists the machines that stopped reporting, and is sent to bootstrap nodes.
 */
export function commandsFor(
  state: ClusterState,
  machine: MachineRow,
  networkContext: NetworkContext,
  now: number,
  silent: readonly Silent[] = [],
): readonly PublicCommand[] {
  const slot = state.slots.get(machine.slot);
  const isReplaced = slot?.generation !== machine.generation;
  // A replaced ring member must not speak for its slot again. A program needs time to save its data.
  if (slot === undefined || machine.state === 'dead' || (isReplaced && !runsProgram(slot.slot)))
    return [{ kind: 'stop', reason: 'over' }];
  const isRemoved = isLeaving(slot) && machine.state === 'stopping';
  if (state.about.state === 'deleting' || intentOf(state, slot).isVacant || isRemoved || isReplaced)
    return [
      {
        kind: 'stop',
        reason: 'drained',
        ...(runsProgram(slot.slot) && { graceMs: stopGraceOf(state, slot) }),
      },
    ];
  const address = addressOf(state, slot);
  // The agent has joined before its launch returned. It waits, because no other node can reach it yet.
  if (address === undefined) return [];
  // An open node must know its public address before it tells others about itself.
  if (machine.name === undefined && isOpenSlot(state, slot)) return [];
  const common = [
    ...publicAddressCommands(state, slot),
    ...conditionsCommand(state, slot, networkContext, now),
    ...selfTestCommands(state, machine),
    ...scriptCommands(state, address, machine),
    ...(state.about.runKey ? [{ kind: 'join-run', runKey: state.about.runKey } as const] : []),
  ];
  if (!traitsOf(slot.slot).hasEngine) return [...common, ...programCommands(state, slot)];
  const commands: PublicCommand[] = [
    { kind: 'bootstrap-from', addresses: bootstrapAddresses(state, slot) },
    ...common,
  ];
  if (slot.role === 'bootstrap') {
    const { createdAtMs, spec } = state.about;
    const ageMs = Math.max(0, now - createdAtMs);
    commands.push({ kind: 'form-ring', configuration: state.ring, ageMs, leaseMs: spec.leaseMs });
    commands.push({ kind: 'apply-deaths', deaths: knownDeaths(state), ...silences(state, silent, now) });
    commands.push(...trackerCommands(state));
  } else if (slot.role === 'index') {
    commands.push(serveIndexCommand(state, slot, address.host), ...heartbeatCommands(state, slot));
  } else {
    commands.push(...useIndexCommands(state), ...heartbeatCommands(state, slot));
    commands.push(...clientCommands(state, slot, address.host), ...attackCommands(state, slot));
    for (const torrent of state.torrents.values()) {
      const command = holdTorrent(state, torrent, slot.slot);
      if (command !== undefined) commands.push(command);
    }
  }
  return commands;
}

/**
 * Fields left out of the revision hash. `ageMs` and `silentMs` change constantly. The others can be
 * large, and a small hashed field identifies each: the infohash for `metainfo` and the ring version for `members`.
 */
const unhashedFields: ReadonlySet<string> = new Set([
  'metainfo',
  'leechMetainfo',
  'members',
  'ageMs',
  'silentMs',
]);

/** Max deaths, and max silent machines, in one command. The rest follow once these have been replaced. */
const MAX_LISTED = 1_000;

/** These fields can list thousands of hosts. Many machines share such a list, so it is hashed only once. */
const hostLists: ReadonlySet<string> = new Set(['with', 'nodes']);
const hostHashes = new WeakMap<object, string>();

/** A short hash that changes when the commands change. `hash` returns SHA-256 in hex. */
export function revisionOf(commands: readonly PublicCommand[], hash: (text: string) => string): string {
  const shorten = (key: string, value: unknown) => {
    if (!hostLists.has(key) || !Array.isArray(value)) return unhashedFields.has(key) || value;
    if (!hostHashes.has(value)) hostHashes.set(value, hash(JSON.stringify(value)));
    return hostHashes.get(value);
  };
  const texts = commands.map((command) =>
    command.kind === 'bootstrap-from'
      ? command.addresses.map(({ host, port }) => `${host} ${port}`).join()
      : JSON.stringify(command, shorten),
  );
  return hash(texts.join('\n')).slice(0, 16);
}

/**
 * Lists only joined or serving bootstrap nodes, because an agent contacts them as soon as the list changes.
 */
function bootstrapAddresses(state: ClusterState, slot: SlotRow) {
  // If all of the slot's chosen bootstrap slots have been removed, use any.
  const named = slot.bootstrap?.filter((name) => state.slots.has(name)) ?? [];
  // The ring lists the bootstrap slots, which avoids a scan of thousands of peers.
  return state.ring.members
    .filter((member) => {
      if (member.slot === slot.slot) return false;
      if (named.length > 0 && !named.includes(member.slot)) return false;
      const machine = state.machines.get(machineKey(member.slot, member.generation));
      return machine?.state === 'joined' || machine?.state === 'serving';
    })
    .flatMap((member) => addressOf(state, state.slots.get(member.slot)!) ?? []);
}

/** A ping cannot pass a NAT. At an address that the runner reuses, another machine could answer it. */
function needsHeartbeats(state: ClusterState, row: SlotRow): boolean {
  return row.role !== 'bootstrap' && (isBehindNat(state, row.slot) || !isKept(row.addresses));
}

/** A bootstrap node receives heartbeats on the UDP port that has the number of its health port. */
function heartbeatCommands(state: ClusterState, slot: SlotRow): PublicCommand[] {
  if (!needsHeartbeats(state, slot)) return [];
  const addresses = state.ring.members.flatMap((member) => {
    const row = state.slots.get(member.slot)!;
    return addressOf(state, row, row.addresses.healthPort) ?? [];
  });
  return [{ kind: 'send-heartbeats', addresses }];
}

function conditionsCommand(
  cluster: ClusterState,
  slot: SlotRow,
  networkContext: NetworkContext,
  now: number,
): PublicCommand[] {
  const { about, faults } = cluster;
  const { network } = about.spec;
  if (about.shaping === 'client') return [];
  // A program does not use the control API. Its agent's reports only measure it, so they must arrive on time.
  const spared = traitsOf(slot.slot).isOnlyWatched ? networkContext.controlApiHosts : [];
  const spare = (conditions: Conditions): Conditions =>
    conditions.paths && spared.length > 0
      ? { ...conditions, paths: [{ with: spared }, ...conditions.paths] }
      : conditions;
  const base = network === undefined ? {} : spare(baseConditions(network, cluster, slot, networkContext));
  const active = [...faults.values()].flatMap(({ id, fault, state, injectedAtMs, untilMs }) => {
    if (state !== 'active') return [];
    const derived = faultConditions(fault, cluster, slot.slot, networkContext);
    if (derived === undefined) return [];
    const needed = withinReach(derived, base);
    const conditions = namesControlApi(fault) ? needed : spare(needed);
    return [{ id, conditions, forMs: untilMs - injectedAtMs, ageMs: Math.max(0, now - injectedAtMs) }];
  });
  if (active.length === 0 && Object.keys(base).length === 0) return [];
  return [{ kind: 'set-conditions', base, faults: active }];
}

function selfTestCommands(state: ClusterState, machine: MachineRow): PublicCommand[] {
  const command = selfTestCommand(state, machine);
  return command === undefined ? [] : [command];
}

function knownDeaths(state: ClusterState) {
  const deaths: { machine: MachineId; evidence: string }[] = [];
  for (const { slot, generation, state: at, reason } of state.machines.values()) {
    if (at !== 'dead' || deaths.length >= MAX_LISTED) continue;
    const row = state.slots.get(slot);
    if (row?.generation !== generation) continue;
    if (row.role !== 'bootstrap' && !policyOf(state, row).heals) continue;
    deaths.push({ machine: { slot, generation }, evidence: reason ?? 'exited' });
  }
  return deaths;
}

function silences(state: ClusterState, silent: readonly Silent[], now: number) {
  if (silent.length === 0) return {};
  const listed = silent.slice(0, MAX_LISTED).map(({ slot, generation, sinceMs }) => {
    const row = state.slots.get(slot);
    return {
      machine: { slot, generation },
      silentMs: Math.max(0, now - sinceMs),
      ...(row !== undefined &&
        row.role !== 'bootstrap' &&
        isKept(row.addresses) && { address: row.addresses.listen }),
      ...(row !== undefined && needsHeartbeats(state, row) && { byHeartbeat: true }),
    };
  });
  return { silent: listed };
}

function holdTorrent(state: ClusterState, torrent: TorrentRow, slot: string): PublicCommand | undefined {
  const { infoHash, magnet, settings, importId, runKey } = torrent;
  const hold = {
    kind: 'hold-torrent',
    infoHash,
    magnet,
    ...(settings && { settings }),
    ...(runKey && { isTemporary: true as const }),
  } as const;
  const seed = torrent.seeds.find((candidate) => candidate.slot === slot);
  if (seed !== undefined) {
    const { slot: _, ...content } = seed;
    return { ...hold, metainfo: metainfoOf(state, torrent), ...content };
  }
  if (torrent.leeches === 'all' || torrent.leeches.includes(slot)) {
    // Without a seed in the cluster, there may be no peer that serves the metadata.
    const needsFile = hasGroupWith(state.about.spec, 'client') || torrent.seeds.length === 0;
    const leechMetainfo = needsFile && metainfoOf(state, torrent);
    return { ...hold, ...(leechMetainfo && { leechMetainfo }), ...(importId !== undefined && { importId }) };
  }
  return undefined;
}
