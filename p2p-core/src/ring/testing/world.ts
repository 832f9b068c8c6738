/**
 * A deterministic simulation of `RingMachine` instances in virtual time. The network delays, loses and
 * duplicates datagrams, and disks can lose unfinished writes. A fake control API grants the lease.
 */

import type { RingConfiguration, RingMember } from '../configuration.ts';
import type { VoteRecord } from '../election/ballot.ts';
import type { LeaseAnswer } from '../election/leadership.ts';
import type { RingEvent } from '../events.ts';
import type { RedeploymentRequest } from '../healer.ts';
import { RingMachine } from '../machine.ts';
import { formatMember, type MemberId } from '../member.ts';
import type { Envelope } from '../messages.ts';
import type { RingInput, RingOutput } from '../step.ts';
import { defaultTiming, type RingTiming } from '../timing.ts';
import { DueQueue } from './due-queue.ts';

export interface WorldOptions {
  readonly seed: number;
  readonly slots: readonly string[];
  readonly latencyMs?: readonly [number, number];
  /** Fraction of datagrams that are lost. `duplication` is the fraction that is sent twice. */
  readonly loss?: number;
  readonly duplication?: number;
  readonly persistMs?: readonly [number, number];
  readonly leaseMs?: number;
  readonly connectForEvidence?: boolean;
  readonly timing?: Partial<RingTiming>;
  readonly planted?: Planted;
  /** Multiplier for timer delays, by slot. */
  readonly slowTimers?: ReadonlyMap<string, number>;
  /** Receives each transcript line. */
  readonly onLine?: (line: string) => void;
  /** Receives events instead of `events`, which saves memory in long runs. */
  readonly onEvent?: (seen: SeenEvent) => void;
}

/** Deliberate bugs. The world injects them through a state machine's inputs and outputs. */
export interface Planted {
  /** Reports a vote as saved without storing it. */
  readonly skipPersistence?: boolean;
  /** Hides a node's admission term from it. */
  readonly hideAdmission?: boolean;
  /** Answers each vote request with a forged vote. */
  readonly forgeOneVote?: boolean;
}

interface Node {
  readonly id: MemberId;
  machine: RingMachine | undefined;
  /** Increases with each crash, which cancels the node's scheduled tasks. */
  life: number;
  pausedUntilMs: number;
  /** The deadline of the node's timer. */
  wakeMs: number;
  reachesAuthority: boolean;
  record: VoteRecord | undefined;
  hasVoted: boolean;
  writing: VoteRecord[];
  /** Sequence number of the last datagram sent. */
  sequence: number;
}

/** A scheduled task. It is skipped if its node has crashed in the meantime. */
interface Due {
  readonly atMs: number;
  readonly order: number;
  readonly node: Node | undefined;
  readonly life: number;
  readonly run: () => void;
}

export interface SeenEvent {
  readonly node: string;
  readonly event: RingEvent;
}

export class World {
  nowMs = 0;
  readonly events: SeenEvent[] = [];
  /** The winners of each term, as `formatMember` strings. */
  readonly elected = new Map<number, Set<string>>();
  readonly asked: RedeploymentRequest[] = [];
  lease: { term: number; holder: string } = { term: 0, holder: '' };
  configuration: RingConfiguration;
  readonly #options: WorldOptions;
  readonly #timing: RingTiming;
  readonly #random: () => number;
  readonly #nodes = new Map<string, Node>();
  readonly #queue = new DueQueue<Due>();
  #order = 0;
  #groups: string[][] | undefined;
  readonly #cutLinks = new Set<string>();

  constructor(options: WorldOptions) {
    this.#options = options;
    this.#timing = { ...defaultTiming, leaseMs: options.leaseMs ?? 3_000, ...options.timing };
    this.#random = mulberry32(options.seed);
    this.configuration = { version: 1, members: options.slots.map((slot) => newMember(slot, 1, 0)) };
    for (const member of this.configuration.members) this.#join(member);
  }

  /** A seeded random number, uniform in [0, 1). */
  random(): number {
    return this.#random();
  }

  run(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    for (let due = this.#queue.first; due !== undefined && due.atMs <= endMs; due = this.#queue.first) {
      this.#queue.take();
      this.nowMs = due.atMs;
      const { node } = due;
      if (node !== undefined && (node.life !== due.life || node.machine === undefined)) continue;
      if (node !== undefined && node.pausedUntilMs > this.nowMs) {
        this.#put({ ...due, atMs: node.pausedUntilMs });
        continue;
      }
      due.run();
    }
    this.nowMs = endMs;
  }

  /** Runs until `holds` returns true, for at most `limitMs`. Returns false on timeout. */
  runUntil(holds: () => boolean, limitMs: number): boolean {
    const endMs = this.nowMs + limitMs;
    while (!holds() && this.nowMs < endMs) this.run(1);
    return holds();
  }

  /** Kills the node's process. Unfinished writes may be lost. */
  crash(slot: string): void {
    const node = this.node(slot);
    for (const record of node.writing) {
      if (this.#random() < 0.5) break;
      node.record = record;
    }
    node.writing = [];
    node.machine = undefined;
    node.life += 1;
  }

  restart(slot: string): void {
    const node = this.node(slot);
    if (node.machine !== undefined) return;
    node.pausedUntilMs = 0;
    this.#start(node);
  }

  pause(slot: string, durationMs: number): void {
    const node = this.node(slot);
    node.pausedUntilMs = Math.max(node.pausedUntilMs, this.nowMs + durationMs);
  }

  /** Blocks traffic between the groups, but not to the control API. Pass undefined to restore all links. */
  partition(groups: string[][] | undefined): void {
    this.#groups = groups;
    if (groups === undefined) this.#cutLinks.clear();
  }

  /** Blocks traffic between two nodes in both directions. */
  cutLink(a: string, b: string): void {
    this.#cutLinks.add(`${a} ${b}`).add(`${b} ${a}`);
  }

  cutAuthority(slot: string, cut: boolean): void {
    this.node(slot).reachesAuthority = !cut;
  }

  /** Deletes the vote record, but keeps the marker that the node has voted. */
  loseRecord(slot: string): void {
    this.node(slot).record = undefined;
  }

  /** Replaces the machine in `slot` with the next generation and distributes the new configuration. */
  replace(slot: string, admittedAtTerm: number): void {
    const old = this.node(slot);
    old.machine = undefined;
    old.life += 1;
    const member = newMember(slot, old.id.generation + 1, admittedAtTerm);
    this.configuration = {
      version: this.configuration.version + 1,
      members: this.configuration.members.map((other) => (other.slot === slot ? member : other)),
    };
    this.#join(member);
    for (const node of this.#nodes.values()) {
      if (node.id.slot !== slot) {
        this.#put(
          this.#due(node, 5, () =>
            this.#step(node, { type: 'configure', configuration: this.configuration }),
          ),
        );
      }
    }
  }

  step(slot: string, input: RingInput): void {
    this.#step(this.node(slot), input);
  }

  /** Delivers a datagram with arbitrary content, as a malicious member could. */
  lie(from: string, to: string, content: Partial<Envelope>): void {
    const liar = this.node(from);
    liar.sequence += 1;
    const envelope: Envelope = {
      from: liar.id,
      to: this.node(to).id,
      sequence: liar.sequence,
      lamport: 1,
      version: this.configuration.version,
      term: 0,
      leader: undefined,
      gossip: [],
      message: { kind: 'news' },
      ...content,
    };
    this.step(to, { type: 'received', envelope });
  }

  node(slot: string): Node {
    const node = this.#nodes.get(slot);
    if (node === undefined) throw new Error(`no node in slot ${slot}`);
    return node;
  }

  nodes(): Node[] {
    return [...this.#nodes.values()];
  }

  eventsOf(type: RingEvent['type']): SeenEvent[] {
    return this.events.filter(({ event }) => event.type === type);
  }

  /** The leader's slot, if exactly one node believes that it holds a valid lease. */
  leader(): string | undefined {
    const leaders = this.nodes().filter((node) => node.machine?.status(this.nowMs).leading);
    return leaders.length === 1 ? leaders[0]!.id.slot : undefined;
  }

  #join(member: RingMember): void {
    const node: Node = {
      id: { slot: member.slot, generation: member.generation },
      machine: undefined,
      life: (this.#nodes.get(member.slot)?.life ?? 0) + 1,
      pausedUntilMs: 0,
      wakeMs: Number.POSITIVE_INFINITY,
      reachesAuthority: true,
      record: undefined,
      hasVoted: false,
      writing: [],
      sequence: 0,
    };
    this.#nodes.set(member.slot, node);
    this.#start(node);
  }

  #start(node: Node): void {
    node.machine = new RingMachine(
      { random: { float: this.#random, bytes: (length) => new Uint8Array(length) } },
      {
        self: node.id,
        configuration: this.#configurationFor(node),
        record: node.record ?? (node.hasVoted ? 'lost' : undefined),
        timing: this.#timing,
        connectForEvidence: this.#options.connectForEvidence ?? true,
        starts: node.life,
        createdMs: 0,
      },
    );
    const report = () => {
      this.#put(this.#due(node, 1_000, report));
      this.#step(node, { type: 'authority-reachable', reachable: node.reachesAuthority });
    };
    node.wakeMs = Number.POSITIVE_INFINITY;
    // Stagger the nodes' probe rounds.
    const startMs = this.#random() * this.#timing.probeIntervalMs;
    this.#put(this.#due(node, startMs, () => this.#step(node, { type: 'wake' })));
    this.#put(this.#due(node, startMs, report));
  }

  #configurationFor(node: Node): RingConfiguration {
    if (!this.#options.planted?.hideAdmission) return this.configuration;
    const members = this.configuration.members.map((member) =>
      member.slot === node.id.slot ? { ...member, admittedAtTerm: 0 } : member,
    );
    return { ...this.configuration, members };
  }

  #step(node: Node, input: RingInput): void {
    if (node.machine === undefined) return;
    for (const output of node.machine.step(this.nowMs, input)) this.#perform(node, output);
    this.#arm(node);
  }

  /** Like `RingDriver`, keeps one timer and resets it only for an earlier deadline. */
  #arm(node: Node): void {
    const dueMs = node.machine?.nextDueMs ?? Number.POSITIVE_INFINITY;
    if (dueMs >= node.wakeMs) return;
    node.wakeMs = dueMs;
    const factor = this.#options.slowTimers?.get(node.id.slot) ?? 1;
    const wake = () => {
      if (node.wakeMs !== dueMs) return;
      node.wakeMs = Number.POSITIVE_INFINITY;
      if (this.nowMs >= node.machine!.nextDueMs) this.#step(node, { type: 'wake' });
      else this.#arm(node);
    };
    this.#put(this.#due(node, Math.max(0, dueMs - this.nowMs) * factor, wake));
  }

  #perform(node: Node, output: RingOutput): void {
    switch (output.type) {
      case 'send':
        this.#send(node, output.envelope);
        break;
      case 'event':
        this.#note(node, output.event);
        break;
      case 'persist':
        this.#persist(node, output.seq, output.record);
        break;
      case 'connect': {
        const target = this.node(output.member.slot);
        const startedMs = this.nowMs;
        if (target.machine !== undefined || !this.#linked(node.id.slot, target.id.slot)) break;
        const input: RingInput = { type: 'connection-refused', member: output.member, startedMs };
        this.#put(this.#due(node, this.#latency(), () => this.#step(node, input)));
        break;
      }
      case 'lease': {
        const { method, term, request } = output;
        this.#askAuthority(
          node,
          () => this.#decide(node, method, term),
          (answer) => ({
            type: 'lease-answered',
            request,
            answer,
          }),
        );
        break;
      }
      case 'redeploy': {
        const { request, redeployment } = output;
        const decide = () => {
          const accepted = redeployment.term >= this.lease.term;
          if (accepted) this.asked.push(redeployment);
          return accepted ? { accepted } : { accepted, code: 'old-term', term: this.lease.term };
        };
        this.#askAuthority(node, decide, (answer) => ({ type: 'redeployment-answered', request, answer }));
        break;
      }
      case 'gone':
        this.#line(node.id.slot, 'gone');
        break;
    }
  }

  #send(node: Node, envelope: Envelope): void {
    const { from, to, message, sequence } = envelope;
    node.sequence = sequence;
    if ('round' in message) {
      const granted = 'granted' in message ? (message.granted ? ' granted' : ' refused') : '';
      this.#line(from.slot, `-> ${formatMember(to)} ${message.kind} round=${message.round}${granted}`);
    }
    if (this.#options.planted?.forgeOneVote && message.kind === 'vote') {
      const forged: Envelope = {
        ...envelope,
        from: to,
        to: from,
        sequence: envelope.sequence + 1,
        message: { kind: 'vote-answer', round: message.round, granted: true },
      };
      this.#step(node, { type: 'received', envelope: forged });
    }
    const copies = this.#random() < (this.#options.duplication ?? 0) ? 2 : 1;
    for (let copy = 0; copy < copies; copy += 1) {
      if (this.#random() < (this.#options.loss ?? 0)) continue;
      const target = this.#nodes.get(to.slot);
      if (target === undefined) continue;
      const arrive = () => {
        if (this.#linked(from.slot, to.slot)) this.#step(target, { type: 'received', envelope });
      };
      this.#put(this.#due(target, this.#latency(), arrive));
    }
  }

  #persist(node: Node, seq: number, record: VoteRecord): void {
    if (this.#options.planted?.skipPersistence) {
      this.#put(this.#due(node, 0, () => this.#step(node, { type: 'persisted', seq })));
      return;
    }
    const vote = record.votedFor === undefined ? 'nobody' : formatMember(record.votedFor);
    this.#line(node.id.slot, `persists term=${record.term} vote=${vote}`);
    node.hasVoted = true;
    node.writing.push(record);
    const saved = () => {
      node.writing.shift();
      node.record = record;
      this.#step(node, { type: 'persisted', seq });
    };
    this.#put(this.#due(node, this.#within(this.#options.persistMs ?? [2, 2]), saved));
  }

  #askAuthority<Answer>(
    node: Node,
    decide: () => Answer,
    toInput: (answer: Answer | undefined) => RingInput,
  ): void {
    const reached = node.reachesAuthority;
    const half = this.#latency();
    const life = node.life;
    this.#put({
      ...this.#due(undefined, half, () => {
        const answer = reached ? decide() : undefined;
        this.#put({ ...this.#due(node, half, () => this.#step(node, toInput(answer))), life });
      }),
    });
  }

  #decide(node: Node, method: 'acquire' | 'renew', term: number): LeaseAnswer {
    const holder = formatMember(node.id);
    if (method === 'acquire' && term > this.lease.term) this.lease = { term, holder };
    const granted = this.lease.term === term && this.lease.holder === holder;
    return granted ? { granted, term, durationMs: this.#timing.leaseMs } : { granted, term: this.lease.term };
  }

  #note(node: Node, event: RingEvent): void {
    const seen = { node: node.id.slot, event };
    if (this.#options.onEvent === undefined) this.events.push(seen);
    else this.#options.onEvent(seen);
    if (event.type === 'elected') {
      const elected = this.elected.get(event.term) ?? new Set();
      this.elected.set(event.term, elected.add(formatMember(node.id)));
    }
    if (this.#options.onLine === undefined) return;
    const { type, lamport: _lamport, atMs: _atMs, ...fields } = event;
    const shown = Object.entries(fields).map(([key, value]) => {
      const text = typeof value === 'object' ? formatMember(value as MemberId) : (value ?? 'nobody');
      return `${key}=${String(text).includes(' ') ? JSON.stringify(text) : text}`;
    });
    this.#line(node.id.slot, [type, ...shown].join(' '));
  }

  #line(slot: string, text: string): void {
    this.#options.onLine?.(`${String(Math.round(this.nowMs)).padStart(6)} ${slot} ${text}`);
  }

  #linked(a: string, b: string): boolean {
    if (this.#cutLinks.size > 0 && this.#cutLinks.has(`${a} ${b}`)) return false;
    return this.#groups === undefined || this.#groups.some((group) => group.includes(a) && group.includes(b));
  }

  #latency(): number {
    return this.#within(this.#options.latencyMs ?? [1, 1]);
  }

  #within([min, max]: readonly [number, number]): number {
    return min + this.#random() * (max - min);
  }

  #due(node: Node | undefined, delayMs: number, run: () => void): Due {
    this.#order += 1;
    return { atMs: this.nowMs + delayMs, order: this.#order, node, life: node?.life ?? 0, run };
  }

  #put(due: Due): void {
    this.#queue.put(due);
  }
}

function newMember(slot: string, generation: number, admittedAtTerm: number): RingMember {
  const port = 1_000 + slot.charCodeAt(0);
  return { slot, generation, address: { host: '10.0.0.1', port }, voter: true, admittedAtTerm };
}

/** A small random generator with 32 bits of state. */
export function mulberry32(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}
