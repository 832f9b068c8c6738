/**
 * Turns a cluster's events into the life of each node, the leaders, the faults and the healings. The dashboard,
 * the demo, `/metrics`, the space-time diagram and the results of a run all use it, so they agree.
 * It imports no schemas, which keeps zod out of the dashboard.
 */
import { nodesHitIn } from '../cluster/roles.ts';
import type { Fault } from '../faults/fault.ts';
import { type FaultFields, faultKinds } from '../faults/kinds.ts';
import type { RedeploymentRecord } from '../study/bundle.ts';
import type { JournalEvent, RunAction } from './events.ts';

export type StoryEvent = (JournalEvent | RunAction) & { readonly atMs: number };

/**
 * The stage of a slot's machine, from which `statusOf` and the program's facts make a status. A `killed` one is dead, but no other node
 * has noticed. An `ending` one is being replaced. A `held` slot stays empty, because its replacement was cancelled.
 */
export type Life =
  | 'starting'
  | 'joining'
  | 'serving'
  | 'suspected'
  | 'killed'
  | 'dead'
  | 'ending'
  | 'failed'
  | 'held'
  | 'stopped'
  | 'removed';

export interface Change {
  readonly atMs: number;
  readonly life: Life;
  readonly generation: number;
}

export interface Leadership {
  readonly atMs: number;
  /** A slot, `watchdog`, or undefined while nobody leads. */
  readonly leader: string | undefined;
  readonly term: number;
}

export interface FaultSpan extends FaultFields {
  /** Absent for a kill that was not a fault. */
  readonly id?: string;
  readonly slots: readonly string[];
  readonly hitLeader: boolean;
  /** Those of `slots` on which it had no program to end or to freeze. `statusesOf` fills this in. */
  idle?: string[];
  readonly fromMs: number;
  untilMs: number;
}

export const stepNames = {
  suspected: 'Suspected',
  noticed: 'Noticed',
  elected: 'New leader',
  decided: 'New one ordered',
  gone: 'Old one gone',
  launched: 'New one runs',
  joined: 'Joins',
  serving: 'Serves',
} as const;
export type Step = keyof typeof stepNames;

export interface Healing {
  readonly slot: string;
  /** The generation of the old machine. */
  readonly generation: number;
  readonly wasLeader: boolean;
  readonly cause: FaultSpan | 'operator' | 'unknown';
  readonly fromMs: number;
  readonly steps: Partial<Record<Step, number>>;
  /** The ring member that first noticed the death. Absent if the control API was first. */
  noticedBy?: string | undefined;
  /** When the slot served again, or when the healing was called off. */
  endMs?: number;
  /** When the control API first refused the replacement because its budget was used up. */
  refusedMs?: number;
}

export interface Story {
  readonly lives: Map<string, Change[]>;
  readonly leaderships: Leadership[];
  readonly faults: FaultSpan[];
  readonly healings: Healing[];
  /** When each torrent was added and removed, by infohash. */
  readonly torrents: Map<string, { fromMs: number; untilMs: number }>;
  /** When the deletion of the cluster began. */
  deletingMs: number;
}

/** `events` must be in order of time. */
export function storyOf(events: readonly StoryEvent[]): Story {
  const teller = new Teller();
  for (const event of events) teller.read(event);
  addFields(teller.story.faults, events);
  return teller.story;
}

/** The event that has all fields of a fault. The journal's `fault-injected` has only its kind, nodes and length. */
export function faultEventOf(fault: Fault): Extract<RunAction, { kind: 'fault' }> {
  const fields = Object.entries(fault).map(([key, value]) => [
    key,
    Array.isArray(value) ? value.join(' ') : value,
  ]);
  return { kind: 'fault', data: Object.fromEntries(fields) };
}

/** A `fault` event has no id, so it belongs to the nearest fault in time with the same kind and first node. */
function addFields(faults: readonly FaultSpan[], events: readonly StoryEvent[]): void {
  const unmatched = Map.groupBy(faults, ({ kind, slots }) => `${kind} ${slots[0]}`);
  for (const { kind, data, atMs } of events) {
    if (kind !== 'fault') continue;
    const nodes = faultNodesOf(String(data.nodes));
    const candidates = unmatched.get(`${data.kind} ${nodes[0]}`) ?? [];
    const distancesMs = candidates.map(({ fromMs }) => Math.abs(fromMs - atMs));
    const [nearest] = candidates.splice(distancesMs.indexOf(Math.min(...distancesMs)), 1);
    if (nearest) Object.assign(nearest, data, { nodes, with: faultNodesOf(String(data.with ?? '')) });
  }
}

/** Dates each of a journal's events by when it happened, not when it was recorded, and sorts them. */
export function inOrderOfTime(
  events: readonly (StoryEvent & { readonly happenedAtMs?: number | undefined })[],
): StoryEvent[] {
  return events
    .map((event) => ({ ...event, atMs: event.happenedAtMs ?? event.atMs }))
    .sort((one, other) => one.atMs - other.atMs);
}

/** Splits each healing that replaced a machine into consecutive steps. */
export function redeploymentsOf({ healings, leaderships }: Story): RedeploymentRecord[] {
  const replacing = healings.filter(({ steps }) => steps.decided !== undefined);
  return replacing
    .sort((one, other) => one.steps.decided! - other.steps.decided!)
    .map(({ slot, generation, cause, fromMs, steps }) => {
      const { decided = 0, noticed = decided, joined, serving } = steps;
      const atMs = cause === 'unknown' ? noticed : fromMs;
      // A follower's replacement also waits for an election, if the leader died at the same time.
      const leadership = leaderships.findLast((each) => each.leader !== undefined && each.atMs <= decided);
      const elected = Math.max(noticed, leadership?.atMs ?? noticed);
      return {
        slot,
        generation: generation + 1,
        atMs,
        detectMs: noticed - atMs,
        electMs: elected - noticed,
        ...(joined === undefined ? {} : { replaceMs: joined - elected }),
        ...(joined === undefined || serving === undefined ? {} : { joinMs: serving - joined }),
      };
    });
}

/** Splits a name such as `bootstrap-2@3`. */
export function machineOf(name: string): { slot: string; generation: number } {
  const [slot = '', generation] = name.split('@');
  return { slot, generation: Number(generation) };
}

/** The nodes that a fault event names. Commas or spaces separate them. */
const faultNodesOf = (nodes: string): string[] => nodes.match(/[^, ]+/g) ?? [];

const isBeforeJoin = (life: Life) => life === 'starting' || life === 'ending' || life === 'failed';

class Teller {
  readonly story: Story = {
    lives: new Map(),
    leaderships: [],
    faults: [],
    healings: [],
    torrents: new Map(),
    deletingMs: Infinity,
  };
  /** The unfinished healing of each slot. */
  readonly #open = new Map<string, Healing>();
  #nowMs = 0;

  read(event: StoryEvent): void {
    const { kind, data, atMs, slot, generation } = event;
    const { faults, torrents } = this.story;
    this.#nowMs = atMs;
    if (kind === 'cluster-created') this.#create(data);
    else if (kind === 'cluster-deleting') this.story.deletingMs = atMs;
    else if (
      kind === 'redeployment-refused' &&
      data.code === 'budget-exhausted' &&
      this.#isCurrent({ slot, generation })
    )
      this.#healing(slot).refusedMs ??= atMs;
    else if (kind === 'node-added') this.#set(slot, 'starting', generation);
    else if (kind === 'node-launched') this.#advance(slot, generation, 'starting', 'launched');
    else if (kind === 'node-launch-failed') this.#advance(slot, generation, 'failed');
    else if (kind === 'node-joined') this.#advance(slot, generation, 'joining', 'joined');
    else if (kind === 'node-serving') this.#advance(slot, generation, 'serving', 'serving');
    else if (kind === 'node-stopped') this.#leave(slot, 'stopped');
    else if (kind === 'redeployment-cancelled') this.#leave(slot, 'held');
    else if (kind === 'node-removed') this.#leave(slot, 'removed');
    else if (kind === 'node-killed') this.#fault({ kind: 'crash', slots: [slot] }, 0);
    else if (kind === 'node-dead') this.#died({ slot, generation });
    else if (kind === 'redeployment-accepted') this.#replace(slot, generation, data.cause);
    else if (kind === 'generation-gone') this.#gone(slot, generation);
    else if (kind === 'torrent-added') torrents.set(data.infoHash, { fromMs: atMs, untilMs: Infinity });
    else if (kind === 'torrent-removed') {
      const { infoHash } = data;
      torrents.set(infoHash, { fromMs: torrents.get(infoHash)?.fromMs ?? -Infinity, untilMs: atMs });
    } else if (kind === 'fault-injected') {
      this.#fault({ id: data.fault, kind: data.kind, slots: faultNodesOf(data.nodes) }, data.forMs);
    } else if (kind === 'fault-ended') {
      const fault = faults.findLast(({ id }) => id === data.fault);
      if (fault) fault.untilMs = Math.min(fault.untilMs, atMs);
    } else this.#readRing(event);
  }

  #readRing({ kind, data, slot }: StoryEvent): void {
    if (kind === 'member-dead' && !this.#isSilenced(slot)) this.#died(machineOf(data.member), slot);
    else if (kind === 'member-suspected' && !this.#isSilenced(slot)) this.#suspect(machineOf(data.member));
    else if (kind === 'member-refuted') this.#refute(machineOf(data.member));
    else if (kind === 'lease-granted') this.#lead(slot ?? 'watchdog', data.term);
    else if (kind === 'lease-lost' && data.term === this.story.leaderships.at(-1)?.term) this.#depose(slot);
  }

  get #leader(): string | undefined {
    return this.story.leaderships.at(-1)?.leader;
  }

  /** A journal with a gap may not tell how a node started. */
  #current(slot: string): Change {
    return this.story.lives.get(slot)?.at(-1) ?? { atMs: -Infinity, life: 'serving', generation: 1 };
  }

  #set(slot: string, life: Life, generation = this.#current(slot).generation): void {
    const changes = this.story.lives.get(slot) ?? [];
    this.story.lives.set(slot, changes);
    changes.push({ atMs: this.#nowMs, life, generation });
  }

  #create(data: Extract<JournalEvent, { kind: 'cluster-created' }>['data']): void {
    const { bootstrap, index = 0, peers, programs } = data;
    const groups = programs?.split(' ').map((group) => group.split('=')) ?? [];
    for (const [name, count] of [...Object.entries({ bootstrap, index, peer: peers }), ...groups])
      for (let number = 1; number <= Number(count); number++) this.#set(`${name}-${number}`, 'starting');
  }

  #advance(slot: string, generation: number, life: Life, step?: Step): void {
    const known = this.story.lives.get(slot)?.at(-1);
    if (generation < this.#current(slot).generation) return;
    // A launch can return after its machine has joined, or has even died again.
    const isLate = step === 'launched' && known?.generation === generation && !isBeforeJoin(known.life);
    if (!isLate) this.#set(slot, life, generation);
    const healing = this.#open.get(slot);
    if (healing === undefined || step === undefined || generation <= healing.generation) return;
    healing.steps[step] ??= this.#nowMs;
    if (step === 'serving') this.#close(slot);
  }

  #leave(slot: string, life: Life): void {
    this.#set(slot, life);
    this.#depose(slot);
    this.#close(slot);
  }

  #close(slot: string): void {
    const healing = this.#open.get(slot);
    if (healing) healing.endMs = this.#nowMs;
    this.#open.delete(slot);
  }

  #fault(fault: Pick<FaultSpan, 'id' | 'kind' | 'slots'>, forMs: number): void {
    const hitLeader = fault.slots.includes(this.#leader ?? '');
    const span = { ...fault, hitLeader, fromMs: this.#nowMs, untilMs: this.#nowMs + forMs };
    this.story.faults.push(span);
    if (!faultKinds[fault.kind].kills) return;
    for (const slot of nodesHitIn('machine', fault.slots)) {
      if (['dead', 'ending', 'held', 'stopped'].includes(this.#current(slot).life)) continue;
      this.#healing(slot, span);
      this.#set(slot, 'killed');
      this.#depose(slot);
    }
  }

  /** Returns the slot's open healing, or begins one. A silence counts from the fault that caused it. */
  #healing(slot: string, cause: Healing['cause'] = 'unknown'): Healing {
    const known = this.#open.get(slot);
    if (known !== undefined) return known;
    const { lives, faults, leaderships, healings } = this.story;
    const { life, generation, atMs } = this.#current(slot);
    const suspectedMs = life === 'suspected' ? atMs : undefined;
    const fault = faults.findLast(
      ({ kind, slots, untilMs }) =>
        cause === 'unknown' &&
        faultKinds[kind].silences !== 'never' &&
        slots.includes(slot) &&
        untilMs > (suspectedMs ?? this.#nowMs),
    );
    // A long fault can outlast several machines of a slot. It hits each of them at its birth.
    const bornMs = lives.get(slot)?.findLast((each) => each.life === 'ending')?.atMs ?? -Infinity;
    const hitMs = fault === undefined ? Infinity : Math.max(fault.fromMs, bornMs);
    const fromMs = Math.min(hitMs, suspectedMs ?? this.#nowMs);
    const wasLeader = leaderships.findLast((each) => each.atMs <= fromMs)?.leader === slot;
    const steps: Healing['steps'] = suspectedMs === undefined ? {} : { suspected: suspectedMs };
    const successor = leaderships.find((each) => each.atMs > fromMs && (each.leader ?? slot) !== slot);
    if (wasLeader && successor) steps.elected = successor.atMs;
    const healing = { slot, generation, wasLeader, cause: fault ?? cause, fromMs, steps };
    this.#open.set(slot, healing);
    healings.push(healing);
    return healing;
  }

  /** A node that is cut off suspects all others. Its reports arrive later, and say nothing about them. */
  #isSilenced(slot: string): boolean {
    return this.story.faults.some(
      ({ kind, slots, untilMs }) =>
        faultKinds[kind].silences === 'always' && slots.includes(slot) && untilMs + 1_000 > this.#nowMs,
    );
  }

  #isCurrent({ slot, generation }: { slot: string; generation: number }): boolean {
    const known = this.story.lives.get(slot)?.at(-1);
    return (
      known === undefined ||
      (known.generation === generation && !['held', 'stopped', 'removed'].includes(known.life))
    );
  }

  #died(machine: { slot: string; generation: number }, noticedBy?: string): void {
    if (!this.#isCurrent(machine)) return;
    const healing = this.#healing(machine.slot);
    if (healing.steps.noticed === undefined) healing.noticedBy = noticedBy;
    healing.steps.noticed ??= this.#nowMs;
    this.#set(machine.slot, 'dead', machine.generation);
    this.#depose(machine.slot);
  }

  #suspect(machine: { slot: string; generation: number }): void {
    if (this.#isCurrent(machine) && this.#current(machine.slot).life === 'serving')
      this.#set(machine.slot, 'suspected', machine.generation);
  }

  /** A member that was only silent can return, also after the others have declared it dead. */
  #refute(machine: { slot: string; generation: number }): void {
    if (!this.#isCurrent(machine) || !['suspected', 'dead'].includes(this.#current(machine.slot).life))
      return;
    this.#set(machine.slot, 'serving');
    this.#close(machine.slot);
  }

  #replace(slot: string, generation: number, cause: string): void {
    this.#healing(slot, cause === 'operator' ? cause : undefined).steps.decided ??= this.#nowMs;
    this.#set(slot, 'ending', generation);
    // The new machine is not paused.
    for (const fault of this.story.faults)
      if (fault.kind === 'pause' && fault.slots.join() === slot)
        fault.untilMs = Math.min(fault.untilMs, this.#nowMs);
    this.#depose(slot);
  }

  #gone(slot: string, generation: number): void {
    const healing = this.#open.get(slot);
    if (healing === undefined || healing.steps.decided === undefined || generation < healing.generation)
      return;
    healing.steps.gone ??= this.#nowMs;
    if (this.#current(slot).life === 'ending') this.#set(slot, 'starting');
  }

  #lead(leader: string, term: number): void {
    this.story.leaderships.push({ atMs: this.#nowMs, leader, term });
    for (const healing of this.#open.values()) if (healing.wasLeader) healing.steps.elected ??= this.#nowMs;
  }

  #depose(slot: string): void {
    const { leaderships } = this.story;
    if (this.#leader === slot)
      leaderships.push({ ...leaderships.at(-1)!, atMs: this.#nowMs, leader: undefined });
  }
}
