/**
 * Handles agent reports as long polls: the response waits until the commands change or the poll times out.
 */

import {
  type Command,
  type Download,
  fractionOf,
  lastNumberOf,
  type MachineId,
  type NodeListParts,
  numberOf,
  type Report,
  type ReportAnswer,
  type SlotName,
} from '@skep/contract';
import type { Clock } from '@skep/host';
import {
  machineTopic,
  peersTopic,
  rowsTopic,
  silenceTopic,
  viewTopic,
  type Wakeups,
} from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { type Clusters, gone } from '../clusters/clusters.ts';
import { commandsFor, revisionOf, type Silent } from '../decisions/agents/commands.ts';
import type { NetworkContext } from '../decisions/agents/conditions.ts';
import { decideStart, isDueToStart } from '../decisions/agents/programs.ts';
import {
  changesAnything,
  decideReport,
  hasLaterRequest,
  hasNewTags,
  isOver,
  journalCharacters,
} from '../decisions/agents/report.ts';
import { decideLaterRecord, laterRecordIn } from '../decisions/nodes/later-records.ts';
import { isPeerOfLargeCluster } from '../decisions/state/decision.ts';
import { ProblemError, tooMany } from '../decisions/state/problem-error.ts';
import { type MachineRow, machineKey, type SlotRow } from '../decisions/state/rows.ts';
import { StoreError } from '../ports/store.ts';
import { Allowance } from './allowance.ts';
import { Copies } from './copies.ts';
import type { Liveness } from './liveness.ts';
import { NodeLists } from './node-lists.ts';
import { reportIntervalOf } from './reachability.ts';
import { ReputationQuestions } from './reputation-questions.ts';
import type { SelfTests } from './self-tests.ts';
import type { Silence } from './silence.ts';
import type { SwarmWatch } from './swarm-watch.ts';
import { TagBatches } from './tag-batches.ts';

export interface AgentReportsComponents {
  readonly clock: Clock;
  readonly clusters: Clusters;
  readonly liveness: Liveness;
  readonly silence: Silence;
  readonly selfTests: SelfTests;
  readonly wakeups: Wakeups;
  readonly swarmWatch: SwarmWatch;
  readonly commitAllowance: Allowance;
  /** Limits how many characters each machine adds to the journal. */
  readonly journalAllowance: Allowance;
  readonly networkContext: () => NetworkContext;
  /** Returns the SHA-256 hash in hex. */
  readonly hash: (text: string) => string;
  /** Returns the hex key that `self` shares with each other ring member, by slot. */
  readonly ringKeys: (ring: {
    clusterUid: string;
    self: MachineId;
    members: readonly MachineId[];
  }) => Record<SlotName, string>;
  /** Returns the machine's passkey for the cluster's tracker. */
  readonly passkey: (machine: MachineId & { clusterUid: string }) => string;
  /** Returns the proof that the machine may run the image. */
  readonly imageGrant: (machine: MachineId & { clusterUid: string }, download: Download) => string;
}

/** The cached hash (`name`) of a machine's commands, with the inputs that invalidate it. */
interface Revision {
  readonly name: string;
  readonly epoch: number;
  readonly networkContext: NetworkContext;
  readonly silent: readonly Silent[];
}

const none: readonly Silent[] = [];
/**
 * Limits the characters of commands and lists of nodes sent to one machine. A seed's commands contain its .torrent files, which
 * can be tens of megabytes. A correct agent needs them again only after a change.
 */
const commandAllowance = { perSecond: 4_000_000, burst: 60_000_000 };
/** Interval between checks of a machine that has used up its command allowance. */
const POLL_MS = 1_000;
/** The agents of programs may share a process. It handles several reports in a row much faster than each alone. */
const PROGRAMS_AT_ONCE = 10;

export class AgentReports {
  readonly reputation: ReputationQuestions;
  readonly copies: Copies;
  readonly #components: AgentReportsComponents;
  /** The newest pending report of each machine. A new report releases the previous long poll. */
  readonly #newest = new Map<string, symbol>();
  /** Cache by machine row. Without it, hashing all commands after every change would dominate CPU time. */
  readonly #revisions = new WeakMap<MachineRow, Revision>();
  /** The `peerEpoch` at which each cluster's peers were last woken. */
  readonly #wokenEpochs = new WeakMap<ClusterRecord, number>();
  readonly #commandAllowance: Allowance;
  readonly #tagBatches: TagBatches;
  readonly #nodeLists: NodeLists;

  constructor(components: AgentReportsComponents) {
    this.#components = components;
    this.reputation = new ReputationQuestions(components.wakeups);
    this.copies = new Copies(components);
    this.#commandAllowance = new Allowance(components.clock, commandAllowance);
    this.#tagBatches = new TagBatches(components.clock, components.wakeups);
    this.#nodeLists = new NodeLists(components.hash);
    components.clusters.onChange((record) => {
      if (this.#wokenEpochs.get(record) === record.peerEpoch && !record.ended) return;
      this.#wokenEpochs.set(record, record.peerEpoch);
      components.wakeups.wakeInSlices(peersTopic(record.uid));
    });
  }

  /**
   * The caller must be authenticated as `report.machine`. Rejects with ProblemError `generation-over`, or
   * `not-found` if the cluster was deleted.
   */
  async answer(record: ClusterRecord, report: Report, signal: AbortSignal): Promise<ReportAnswer> {
    const { clusters, liveness, selfTests, swarmWatch, wakeups } = this.#components;
    const eventsTaken = await this.#take(record, report).catch((error) => {
      if (!(error instanceof StoreError)) throw error;
      // A machine must not look silent only because the store cannot take its events.
      this.#remember(record, report);
      // A copy or a command may be the way to repair the store's disk. The agent repeats its news in its next report.
      if (this.copies.ordersFor(record, report.machine).length === 0) throw error;
      return this.#machine(record, report).eventsTaken;
    });
    if (isDueToStart(record)) await clusters.transact(record, decideStart);
    if (report.selfTest !== undefined) await selfTests.take(record, report.machine, report.selfTest);
    for (const script of report.scripts ?? []) await selfTests.take(record, report.machine, script);
    // Check again: the machine may have been replaced during the commits above.
    this.#machine(record, report);
    this.#remember(record, report);
    clusters.mergeLamport(record, report.lamport);
    wakeups.wake(viewTopic(record.uid));
    const topic = machineTopic(record.uid, report.machine);
    if (report.reputation !== undefined) this.reputation.answer(topic, report.reputation);
    const answer = await this.#whenDue(record, report, eventsTaken, signal);
    const reportIntervalMs = reportIntervalOf(record, record.slots.get(report.machine.slot)?.role);
    const delayMs = liveness.delayOf(record, report.machine);
    const copies = this.copies.ordersFor(record, report.machine);
    return {
      ...answer,
      ...(copies.length > 0 && { copies }),
      ...(reportIntervalMs !== record.about.spec.reportIntervalMs && { reportIntervalMs }),
      // The details of torrents make a report much larger.
      ...(delayMs > 0 ? { delayMs } : swarmWatch.wanted(record)),
      lamport: record.lamport,
      ...(this.reputation.isOpen(topic) && { wantsReputation: true }),
    };
  }

  /** See `NodeLists.parts`. Throws ProblemError `too-many-requests` if the machine has used up its allowance. */
  nodeList(record: ClusterRecord, machine: MachineId, version: string, from?: string): NodeListParts {
    if (this.#commandAllowance.left(record, machine) < 0) throw tooMany(machine);
    const answer = this.#nodeLists.parts(record, version, from);
    this.#commandAllowance.spend(record, machine, JSON.stringify(answer).length);
    return answer;
  }

  #remember(record: ClusterRecord, report: Report): void {
    const { clusters, liveness } = this.#components;
    const torrents = knownTorrents(record, report, liveness.of(record.uid, report.machine)?.report);
    const { group } = record.slots.get(report.machine.slot)!;
    liveness.record(record.uid, { ...report, torrents }, clusters.now(), group);
  }

  async #take(record: ClusterRecord, report: Report): Promise<number> {
    const machine = this.#machine(record, report);
    const { clusters, commitAllowance, journalAllowance } = this.#components;
    // This comes first, because the answer has the store's record, and an older agent writes that to its disk.
    if (laterRecordIn(record, report) && commitAllowance.left(record, machine) >= 1) {
      commitAllowance.spend(record, machine, 1);
      await clusters.transact(record, (state, now) => decideLaterRecord(state, report, now));
    }
    const bringsTags = hasNewTags(record, report);
    if (!bringsTags && !hasLaterRequest(record, report) && !changesAnything(record, machine, report))
      return machine.eventsTaken;
    // Skipping the commit loses nothing: the agent repeats its state and events in its next report.
    if (commitAllowance.left(record, machine) < 1) return machine.eventsTaken;
    commitAllowance.spend(record, machine, 1);
    const { eventsTaken } = await clusters.transactFor(record, machine, 'report', (state, now) =>
      decideReport(state, report, now, journalAllowance.left(record, machine)),
    );
    if (bringsTags) this.#tagBatches.add(record);
    const taken = report.events.filter(
      ({ sequence }) => sequence > machine.eventsTaken && sequence <= eventsTaken,
    );
    const characters = taken.reduce((sum, event) => sum + journalCharacters(event), 0);
    if (characters > 0) journalAllowance.spend(record, machine, characters);
    return eventsTaken;
  }

  async #whenDue(
    record: ClusterRecord,
    report: Report,
    eventsTaken: number,
    signal: AbortSignal,
  ): Promise<Omit<ReportAnswer, 'lamport'>> {
    const { clock, wakeups } = this.#components;
    const dueMs = clock.now() + (report.events.length > 0 ? 0 : longPollMs(record, report, clock.now()));
    const key = machineTopic(record.uid, report.machine);
    const self = Symbol(key);
    this.#newest.set(key, self);
    wakeups.wake(key);
    try {
      for (;;) {
        const machine = this.#machine(record, report);
        const revision = this.#revision(record, machine);
        const isChanged = revision !== report.revision;
        if (isChanged && this.#commandAllowance.left(record, machine) >= 0) {
          const commands = this.#withKeys(record, machine);
          this.#commandAllowance.spend(record, machine, charactersOf(commands));
          return { revision, eventsTaken, commands };
        }
        const leftMs = dueMs - clock.now();
        const isReleased = signal.aborted || wakeups.closed || this.#newest.get(key) !== self;
        const hasQuestion = () => this.reputation.takeUnsent(key) || this.copies.takeUnsent(record, machine);
        if (isReleased || hasQuestion() || leftMs <= 0) return { revision: report.revision, eventsTaken };
        const waitMs = isChanged ? Math.min(leftMs, POLL_MS) : leftMs;
        const isPaced = isPeerOfLargeCluster(record, machine);
        const topics = isPaced ? [peersTopic] : [rowsTopic, silenceTopic];
        await wakeups.wait([...topics.map((topicOf) => topicOf(record.uid)), key], waitMs, signal, isPaced);
      }
    } finally {
      if (this.#newest.get(key) === self) this.#newest.delete(key);
    }
  }

  #withKeys(record: ClusterRecord, self: MachineRow): Command[] {
    const passkeyOf = (machine: MachineId) =>
      this.#components.passkey({ ...machine, clusterUid: record.uid });
    const withGrant = <D extends Download>(download: D): D =>
      record.about.pullsImages && download.image
        ? {
            ...download,
            imageGrant: this.#components.imageGrant({ ...self, clusterUid: record.uid }, download),
          }
        : download;
    return this.#commands(record, self).map((command) => {
      if (command.kind === 'run-program')
        return { ...withGrant(command), ...(command.next && { next: withGrant(command.next) }) };
      if (command.kind === 'run-client') return { ...command, passkey: passkeyOf(self) };
      if (command.kind === 'serve-tracker')
        return {
          ...command,
          peers: command.peers.map((peer) => ({ host: peer.host, passkey: passkeyOf(peer) })),
        };
      if (command.kind !== 'form-ring') return command;
      const { members } = command.configuration;
      return { ...command, keys: this.#components.ringKeys({ clusterUid: record.uid, self, members }) };
    });
  }

  #commands(record: ClusterRecord, machine: MachineRow) {
    const { clusters, networkContext } = this.#components;
    const silent = this.#silent(record, machine);
    return commandsFor(record, machine, networkContext(), clusters.now(), silent).map((command) =>
      command.kind === 'run-program'
        ? { ...command, nodesVersion: this.#nodeLists.currentVersion(record) }
        : command,
    );
  }

  /** Returns the revision of `#commands`, from the cache if possible. */
  #revision(record: ClusterRecord, machine: MachineRow): string {
    const basis = {
      epoch: isPeerOfLargeCluster(record, machine) ? record.peerEpoch : record.commandEpoch,
      networkContext: this.#components.networkContext(),
      silent: this.#silent(record, machine),
    };
    const known = this.#revisions.get(machine);
    if (
      known?.epoch === basis.epoch &&
      known.networkContext === basis.networkContext &&
      known.silent === basis.silent
    ) {
      return known.name;
    }
    const name = revisionOf(this.#commands(record, machine), this.#components.hash);
    this.#revisions.set(machine, { ...basis, name });
    return name;
  }

  /** Only bootstrap nodes are notified of silent machines. */
  #silent(record: ClusterRecord, { slot }: MachineRow): readonly Silent[] {
    return record.slots.get(slot)?.role === 'bootstrap' ? this.#components.silence.of(record) : none;
  }

  #machine(record: ClusterRecord, report: Report) {
    if (record.ended) throw gone(record);
    const { slot, generation } = report.machine;
    const machine = record.machines.get(machineKey(slot, generation));
    if (machine !== undefined && !isOver(record, machine, report.attempt)) return machine;
    const current = record.slots.get(slot)?.generation;
    throw new ProblemError({
      code: 'generation-over',
      detail: `${slot}@${generation} has been replaced and must stop`,
      ...(current === undefined ? {} : { current }),
    });
  }
}

/**
 * In a large cluster, each peer's long polls end at its own point of the interval. Otherwise all peers would keep
 * reporting at the same moment after a command to all of them.
 */
function longPollMs(record: ClusterRecord, { machine, waitMs }: Report, nowMs: number): number {
  if (!isPeerOfLargeCluster(record, machine)) return waitMs;
  const intervalMs = reportIntervalOf(record, 'peer');
  const offsetMs = intervalMs * phaseOf(record, record.slots.get(machine.slot)!);
  return Math.min(waitMs, intervalMs - (Math.floor(nowMs + offsetMs) % intervalMs));
}

/** A slot's point of the interval, as a share of it. Each group of programs spreads over the whole interval, from its own start. */
function phaseOf({ about, slots }: ClusterRecord, { slot, role, group, numberInGroup }: SlotRow): number {
  if (role === 'peer') return numberOf(slot) / slots.size;
  const position = numberInGroup - (numberInGroup % PROGRAMS_AT_ONCE);
  return fractionOf(group) + position / lastNumberOf(about.lastNumbers, group);
}

/** Estimates the size as JSON, without copying large texts such as .torrent files and scripts. */
function charactersOf(value: unknown): number {
  if (typeof value !== 'object' || value === null) return String(value).length;
  return Object.entries(value).reduce((sum, [key, inner]) => sum + key.length + charactersOf(inner), 0);
}

/** Drops invented and repeated torrents. A run would keep each of them in memory and in its samples. */
function knownTorrents(record: ClusterRecord, { torrents }: Report, previous?: Report): Report['torrents'] {
  // A removed torrent stays visible until the machine has dropped it.
  const held = new Set(previous?.torrents.map(({ infoHash }) => infoHash));
  const known = torrents.filter(({ infoHash }) => record.torrents.has(infoHash) || held.has(infoHash));
  return [...new Map(known.map((torrent) => [torrent.infoHash, torrent])).values()];
}
