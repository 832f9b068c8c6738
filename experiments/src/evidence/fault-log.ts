/**
 * The one record of a run's faults. Verdicts and reports take each fault's start and end from here. A fault can end
 * before or after its planned time, and a recovery that counts from the planned end could pass by mistake.
 */
import {
  cutsPower,
  type Fault,
  type FaultRecord,
  faultDurationMs,
  faultKinds,
  faultName,
  faultWords,
  interrupts,
  isFallible,
  type JournalEvent,
  type KernelFacts,
  MAX_LATE_MS,
  type NodeView,
} from '@skep/contract';

/** A fault that the scenario asks for, but that had no effect. */
export interface MissedFault {
  readonly atMs: number;
  /** Whole sentences. */
  readonly reason: string;
}

export class LoggedFault {
  readonly fault: Fault;
  /** The fault's kind, or `update` for a node that a rolling update has taken down. */
  readonly kind: FaultRecord['kind'];
  /** When the run sent it. That is later than planned if it had to wait, as for a leader. */
  readonly atMs: number;
  /** The generation that each of its nodes had at that time. */
  readonly generations: ReadonlyMap<string, number>;
  /** The control API's id, once it has accepted the fault. */
  id: string | undefined;
  /** How long it lasts on each of its nodes. That is the planned time, until something shows another one. */
  readonly #lengthsMs: Map<string, number>;
  readonly #startsMs = new Map<string, number>();
  /** The nodes on which its real end is known. */
  readonly #ended = new Set<string>();
  /** For a reset or a custom fault: the nodes that have reported each step, with the problem if the step failed. */
  readonly started = new Map<string, string | undefined>();
  readonly finished = new Map<string, string | undefined>();
  /** For a fault on ports: whether a node has seen a packet to which it applied. Undefined while that is open. */
  hasMatched: boolean | undefined;

  constructor(fault: Fault, kind: FaultRecord['kind'], atMs: number, nodes: readonly NodeView[]) {
    this.fault = fault;
    this.kind = kind;
    this.atMs = atMs;
    const plannedMs = ('forMs' in fault && fault.forMs) || 0;
    this.#lengthsMs = new Map(fault.nodes.map((slot) => [slot, plannedMs]));
    const hit = nodes.filter(({ slot }) => this.hits(slot));
    this.generations = new Map(hit.map(({ slot, generation }) => [slot, generation]));
  }

  hits(slot: string): boolean {
    return this.#lengthsMs.has(slot);
  }

  /** Its longest time on any node. It is 0 for a fault without a duration. */
  get forMs(): number {
    return Math.max(0, ...this.#lengthsMs.values());
  }

  /** The time from which the cluster can recover. */
  get endMs(): number {
    return this.atMs + faultDurationMs({ kind: this.fault.kind, forMs: this.forMs });
  }

  /** Like `endMs`, but also right before the end. A program gets the whole duration of a fault that took effect late. */
  get expectedEndMs(): number {
    const ends = this.fault.nodes.map(
      (slot) => this.endOn(slot) + (this.#ended.has(slot) ? 0 : this.startOn(slot) - this.atMs),
    );
    return Math.max(...ends);
  }

  /** When it took effect on one of its nodes. That is `atMs`, unless the node's program has reported a later time. */
  startOn(slot: string): number {
    return this.#startsMs.get(slot) ?? this.atMs;
  }

  /** Records that the program of this node is down or frozen. Only the first call for a node counts. */
  takeEffect(slot: string, atMs: number): void {
    if (!this.#startsMs.has(slot)) this.#startsMs.set(slot, atMs);
  }

  /** Its end on one of its nodes. */
  endOn(slot: string): number {
    return this.atMs + this.#lengthsMs.get(slot)!;
  }

  /** Whether its real end on this node is known. */
  hasEndedOn(slot: string): boolean {
    return this.#ended.has(slot);
  }

  /** Ends it on this node, unless it has ended there before. */
  shorten(slot: string, endMs: number): void {
    this.#ended.add(slot);
    if (this.hits(slot) && endMs < this.endOn(slot))
      this.#lengthsMs.set(slot, Math.max(0, Math.round(endMs - this.atMs)));
  }

  /** Whether one of its nodes has confirmed a reset, a custom fault or a fault on ports. */
  get hasHappened(): boolean {
    return this.hasMatched ?? this.started.values().some((problem) => problem === undefined);
  }

  /** Says why a reset, a custom fault or a fault on ports did not happen. */
  get problem(): string | undefined {
    if (this.hasMatched === false && 'ports' in this.fault)
      return `The ${this.kind} fault had no effect, because no packet between nodes used port ${this.fault.ports!.join(' or ')}. Check the ports, or let it last longer.`;
    // The first node resets a connection for both ends, so the other one may find none.
    if (this.kind === 'reset' && this.hasHappened) return undefined;
    const missed = new Map(this.started.entries().filter(([, problem]) => problem !== undefined));
    const [slot] = missed.keys();
    const more = missed.size > 1 ? ` and ${missed.size - 1} more` : '';
    return slot && `The ${faultName(this.fault)} fault did not happen on ${slot}${more}. ${missed.get(slot)}`;
  }

  /** A custom fault lasts until its commands have ended, also if it has no duration. */
  finish(slot: string, atMs: number, problem: string | undefined): void {
    this.finished.set(slot, problem);
    this.#ended.add(slot);
    if (this.kind === 'custom') this.#lengthsMs.set(slot, Math.max(0, atMs - Math.floor(this.atMs)));
  }

  /** Records that its nodes stay down for at least this long. */
  holdFor(minMs: number): void {
    for (const [slot, lengthMs] of this.#lengthsMs) this.#lengthsMs.set(slot, Math.max(lengthMs, minMs));
  }

  /** Records that it lasted at least until `endMs` on this node. A fault without a duration keeps having none. */
  extend(slot: string, endMs: number): void {
    this.#ended.add(slot);
    if (
      (faultDurationMs(this.fault) > 0 || (this.kind === 'restart' && this.forMs > 0)) &&
      endMs > this.endOn(slot)
    )
      this.#lengthsMs.set(slot, endMs - Math.floor(this.atMs));
  }
}

export class FaultLog {
  readonly #faults: LoggedFault[] = [];
  readonly #missed: MissedFault[] = [];
  /** When the control API accepted each fault, by its id. */
  readonly #acceptedMs = new Map<string, number>();
  /** When each node applied a network fault, by the fault's id and the slot. */
  readonly #appliedMs = new Map<string, number>();

  /** In the order of their start. */
  get all(): readonly LoggedFault[] {
    return this.#faults;
  }

  /** Records a fault that found no target, or that its nodes never applied. */
  noteMissed(atMs: number, reason: string): void {
    this.#missed.push({ atMs, reason });
  }

  /** The faults whose lack keeps the run from passing, the earliest first. */
  get missed(): MissedFault[] {
    const hasAnyHappened = this.#faults.some((each) => each.problem === undefined || each.hasHappened);
    const reported = this.#faults.flatMap(({ fault, atMs, problem }) => {
      const mayFail = 'mayFail' in fault && fault.mayFail;
      if (problem === undefined || mayFail === 'always' || (mayFail && hasAnyHappened)) return [];
      return { atMs, reason: mayFail ? `No fault has happened. ${problem}` : problem };
    });
    return [...this.#missed, ...reported].sort((one, other) => one.atMs - other.atMs);
  }

  /** When the last fault ends. Undefined if there was no fault. */
  get lastEndMs(): number | undefined {
    return this.#faults.length === 0 ? undefined : Math.max(...this.#faults.map(({ endMs }) => endMs));
  }

  /** Call this just before the injection. `nodes` is the cluster's state at that time. */
  begin(
    fault: Fault,
    nodes: readonly NodeView[],
    atMs: number,
    kind: FaultRecord['kind'] = fault.kind,
  ): LoggedFault {
    // The audit makes sure that the later fault really takes effect.
    for (const earlier of this.#faults.filter((each) =>
      faultKinds[each.fault.kind].endedBy.includes(fault.kind),
    ))
      for (const slot of fault.nodes) earlier.shorten(slot, atMs);
    const logged = new LoggedFault(fault, kind, atMs, nodes);
    this.#faults.push(logged);
    return logged;
  }

  /** A node takes its faults with it when it leaves. */
  trackDeparture(slot: string, atMs: number): void {
    for (const each of this.#faults) each.shorten(slot, atMs);
  }

  /** Call this for each event of the journal, with the time at which it happened. */
  takeEvent({ kind, data, slot = '' }: JournalEvent, atMs: number): void {
    if (kind === 'fault-injected') this.#acceptedMs.set(data.fault, atMs);
    if (kind === 'fault-ended' && data.cancelled) {
      const cancelled = this.#faults.find(({ id }) => id === data.fault);
      for (const node of cancelled?.fault.nodes ?? []) cancelled!.shorten(node, atMs);
    }
    if (kind === 'power-cut' && data.wasEmpty)
      this.noteMissed(
        atMs,
        `SKEP_DATA was empty on ${slot} at the power cut, so the cut could lose nothing. Keep the program's data there.`,
      );
    if (kind === 'disk-unused' && data.fault === 'lose')
      this.noteMissed(
        atMs,
        `SKEP_DATA was empty on ${slot} when it lost its disk, so it could lose nothing. Keep the program's data there, and let it write before the fault.`,
      );
    if (kind === 'disk-unused' && data.fault === 'full')
      this.noteMissed(
        atMs,
        `SKEP_DATA was empty on ${slot} when its disk became full, so the program may not use that disk. Keep its data there, and let it write before the fault.`,
      );
    if (kind === 'fault-started' || kind === 'fault-finished' || kind === 'fault-matched')
      this.#takeResult({ kind, data, slot }, atMs);
    if (kind === 'program-stopped' || kind === 'program-paused' || kind === 'program-exited-by-fault')
      this.lastProcessFault(slot, atMs)?.takeEffect(slot, atMs);
    // A program comes back late if its fault took effect late.
    if (kind === 'program-started' || kind === 'program-resumed')
      this.lastProcessFault(slot, atMs)?.extend(slot, atMs);
  }

  #takeResult(
    {
      kind,
      data,
      slot,
    }: { kind: string; data: { fault: string; problem?: string | undefined }; slot: string },
    atMs: number,
  ): void {
    // The node's event can overtake the answer that has the fault's id.
    const logged =
      this.#faults.find(({ id }) => id === data.fault) ??
      this.#faults.find((each) => each.id === undefined && each.hits(slot) && isFallible(each.fault));
    if (logged === undefined) return;
    if (kind === 'fault-matched') logged.hasMatched = true;
    else if (!isFallible(logged.fault)) return;
    else if (kind === 'fault-finished') logged.finish(slot, atMs, data.problem);
    else {
      logged.started.set(slot, data.problem);
      if (!interrupts(logged.fault)) logged.takeEffect(slot, atMs);
    }
  }

  /** Call this with each view of the cluster. */
  update(nodes: readonly NodeView[], nowMs: number): void {
    for (const { slot, generation, faultAgesMs = {}, heardAgoMs = 0 } of nodes) {
      for (const [id, ageMs] of Object.entries(faultAgesMs)) {
        const key = `${id} ${slot}@${generation}`;
        // The way of a report makes the time seem later, so the earliest result is the best.
        this.#appliedMs.set(key, Math.min(this.#appliedMs.get(key) ?? Infinity, nowMs - heardAgoMs - ageMs));
      }
    }
  }

  /** When the fault had reached all of its nodes, as far as the control API and the nodes have told. */
  effectMsOf(logged: LoggedFault): number {
    const { id = '', atMs, fault, generations } = logged;
    const times = [...generations].map(([slot, generation]) =>
      isImmediate(fault)
        ? logged.startOn(slot)
        : (this.#appliedMs.get(`${id} ${slot}@${generation}`) ?? atMs),
    );
    return Math.max(atMs, this.#acceptedMs.get(id) ?? atMs, ...times);
  }

  /** The latest fault that began by this time, and that ends or freezes the program or the machine of a node. */
  lastProcessFault(slot: string, atMs = Infinity): LoggedFault | undefined {
    return this.#faults.findLast((each) => each.atMs <= atMs && each.hits(slot) && interrupts(each.fault));
  }

  /** The faults as a bundle has them. `kernel` is set if the kernel shapes the network. */
  records(kernel?: KernelFacts): FaultRecord[] {
    return this.#faults.map((logged) => {
      const { fault, kind, atMs, forMs } = logged;
      const madeWith = kernel && kernelMeans(fault, kernel);
      const words = kind === 'update' ? 'updated' : faultWords(fault);
      const record: FaultRecord = { atMs: Math.floor(atMs), kind, words, nodes: fault.nodes, forMs };
      const lateMs = Math.round(Math.min(...fault.nodes.map((slot) => logged.startOn(slot))) - atMs);
      if (isImmediate(fault) && lateMs > MAX_LATE_MS) record.lateMs = lateMs;
      const confirmedAtMs = Math.max(...fault.nodes.map((slot) => logged.startOn(slot)));
      if (forMs === 0 && confirmedAtMs > atMs) record.confirmedAtMs = Math.ceil(confirmedAtMs);
      if (fault.kind === 'custom') record.name = fault.name;
      if (isFallible(fault) || logged.hasMatched !== undefined) record.hasHappened = logged.hasHappened;
      if (logged.problem !== undefined) record.problem = logged.problem;
      if (logged.problem !== undefined && !logged.hasHappened) record.words += ' (did not happen)';
      if (cutsPower(fault)) record.cutsPower = true;
      if ('disk' in fault && fault.disk === 'lose') record.losesDisk = true;
      if (madeWith) record.madeWith = madeWith;
      return record;
    });
  }
}

/** After SIGTERM, a program may take seconds to end. That time is its own, so a stop is not immediate. */
const isImmediate = ({ kind }: Fault) => kind === 'crash' || kind === 'pause';

function kernelMeans(fault: Fault, { delay }: KernelFacts): string[] | undefined {
  if (fault.kind !== 'degrade') return fault.kind === 'partition' ? ['nftables'] : undefined;
  return [
    ...(fault.upBytesPerSecond || fault.downBytesPerSecond ? ['tbf'] : []),
    ...(fault.delayMs || fault.jitterMs || fault.reorderRate ? [delay] : []),
    ...(fault.lossRate || fault.duplicateRate ? ['nftables'] : []),
  ];
}
