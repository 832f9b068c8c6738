/**
 * The invariants that every state and every step of the model must satisfy. They use these terms:
 * - A machine is "gone" once the launcher has confirmed that it is not running and cannot start.
 * - A slot is "held" (kept empty) after an operator has cancelled its redeployment.
 * - A "token" is the idempotency key of one launch attempt.
 */
import type { RingConfiguration } from '@skep/contract';
import { formatActor, isHeld, isSameHolder, machineKey } from '@skep/control-api/decisions';
import { isLiving, LONG_AGO, type ModelState, NOW, vmKey } from './state.ts';
import type { Step } from './steps.ts';

export interface Finding {
  readonly invariant: string;
  readonly detail: string;
}

type Rule<A extends unknown[]> = readonly [invariant: string, check: (...about: A) => string | undefined];

const stateInvariants: readonly Rule<[ModelState, boolean]>[] = [
  [
    'a slot has at most one machine',
    ({ vms }) => {
      const living = new Set<string>();
      for (const vm of vms.values()) {
        if (!isLiving(vm)) continue;
        if (living.has(vm.slot)) return `${vmKey(vm)} is a second live machine in ${vm.slot}`;
        living.add(vm.slot);
      }
      return undefined;
    },
  ],
  [
    'a token creates at most one machine',
    ({ vms }) => {
      for (const vm of vms.values()) if (vm.duplicates > 0) return `${vmKey(vm)} was launched twice`;
      return undefined;
    },
  ],
  [
    'every launched machine is tracked',
    ({ vms, machines, effects }, ended) => {
      if (ended) return undefined;
      for (const vm of vms.values()) {
        if (!isLiving(vm) && vm.status !== 'pending') continue;
        const { slot, generation, attempt } = vm;
        const row = machines.get(machineKey(slot, generation));
        if (row?.attempt === attempt && !row.gone) continue;
        const known = [...effects.values()].some(
          (effect) => effect.slot === slot && effect.generation === generation && effect.attempt === attempt,
        );
        if (!known) return `no row tracks ${vmKey(vm)}, which is ${vm.status}`;
      }
      return undefined;
    },
  ],
  [
    'no machine outlives its cluster',
    ({ vms }, ended) => {
      if (!ended) return undefined;
      for (const vm of vms.values()) {
        if (isLiving(vm) || vm.status === 'pending') return `${vmKey(vm)} is ${vm.status}`;
      }
      return undefined;
    },
  ],
  [
    'no launches happen during deletion',
    ({ about, effects }) => {
      if (about.state !== 'deleting') return undefined;
      for (const [key, { kind }] of effects) if (kind === 'launch') return key;
      return undefined;
    },
  ],
  [
    'the ring contains only current generations',
    ({ ring, slots }) => {
      for (const { slot, generation } of ring.members) {
        const row = slots.get(slot);
        if (row?.generation !== generation)
          return `the ring has ${slot}@${generation}, but the slot is at generation ${row?.generation}`;
      }
      return undefined;
    },
  ],
  [
    'no live machine is marked as dead',
    ({ vms, machines }) => {
      for (const machine of machines.values()) {
        if (machine.state === 'dead' && isLiving(vms.get(vmKey(machine)))) return vmKey(machine);
      }
      return undefined;
    },
  ],
  [
    'a machine marked as gone has stopped',
    ({ vms, machines }) => {
      for (const machine of machines.values()) {
        const status = vms.get(vmKey(machine))?.status;
        if (machine.gone && status !== 'cancelled' && status !== 'exited') {
          return `${vmKey(machine)} is marked as gone but is ${status ?? 'not cancelled'}`;
        }
      }
      return undefined;
    },
  ],
  [
    'a redeployment completes only when the new machine serves and the old one is gone',
    ({ redeployments, machines }) => {
      for (const { id, state, times, slot, fromGeneration } of redeployments.values()) {
        if (state !== 'complete') continue;
        const gone = machines.get(machineKey(slot, fromGeneration))?.gone ?? true;
        if (!gone || times.servingMs === undefined) return `${id} is complete`;
      }
      return undefined;
    },
  ],
  [
    'a held slot stays empty',
    ({ slots, effects }) => {
      for (const { slot, generation, held } of slots.values()) {
        if (!held) continue;
        for (const [key, effect] of effects) {
          if (effect.slot === slot && effect.generation === generation && effect.kind === 'launch')
            return key;
        }
      }
      return undefined;
    },
  ],
  [
    'at most one slot is joining or leaving the ring',
    ({ ring }) => {
      const moving = ring.members.filter(({ voter }) => !voter);
      return moving.length > 1 ? moving.map(({ slot }) => slot).join() : undefined;
    },
  ],
  [
    'majorities of active configurations overlap',
    ({ vms }) => {
      const rings = new Set<RingConfiguration>();
      for (const { ring } of vms.values()) if (ring !== undefined) rings.add(ring);
      const electing = [...rings].filter((ring) => mayElect(ring, vms));
      for (const one of electing) {
        for (const other of electing) {
          // Skip pairs in which a slot's generation differs. For those, the lease alone prevents two leaders.
          if (one === other || !sameGenerations(one, other) || shareAVoter(one, other)) continue;
          return `versions ${one.version} and ${other.version} have disjoint majorities`;
        }
      }
      return undefined;
    },
  ],
  [
    'redeployments stay within their budget',
    ({ redeployments, about }) => {
      const counted = [...redeployments.values()].filter(
        ({ times, askedBy }) => times.acceptedMs > LONG_AGO && askedBy.kind !== 'operator',
      );
      const ofRing = counted.filter(({ slot }) => slot.startsWith('bootstrap-')).length;
      const recent = Math.max(ofRing, counted.length - ofRing);
      const { redeploymentsPerCluster } = about.spec;
      return recent > redeploymentsPerCluster ? `${recent} in a minute` : undefined;
    },
  ],
];

const stepInvariants: readonly Rule<[ModelState, Step]>[] = [
  [
    'terms never decrease',
    ({ lease }, { after }) =>
      after.lease.term < lease.term ? `from ${lease.term} to ${after.lease.term}` : undefined,
  ],
  [
    'a term has one holder',
    ({ lease }, { after }) =>
      lease.term > 0 && after.lease.term === lease.term && !isSameHolder(after.lease.holder, lease.holder)
        ? `term ${lease.term} went from ${formatActor(lease.holder)} to ${formatActor(after.lease.holder)}`
        : undefined,
  ],
  [
    'requests from old generations are rejected',
    ({ slots, machines, lease }, { move, after }) => {
      const isPast = (slot: string, generation: number) => slots.get(slot)?.generation !== generation;
      if (after.lease.untilMs > LONG_AGO && after.lease !== lease && after.lease.holder?.kind === 'machine') {
        const { slot, generation } = after.lease.holder;
        if (isPast(slot, generation)) return `the lease was granted to ${formatActor(after.lease.holder)}`;
      }
      if (move.kind === 'lease' && isPast(move.holder.slot, move.holder.generation)) {
        return `${move.holder.slot}@${move.holder.generation} asked for the lease and got it`;
      }
      if (move.kind === 'ask' && move.by.kind === 'machine') {
        const { slot, generation } = move.by;
        if (isPast(slot, generation)) return `${formatActor(move.by)} redeployed a machine`;
      }
      if (move.kind !== 'report') return undefined;
      const { slot, generation, state, gone } = machines.get(
        machineKey(move.machine.slot, move.machine.generation),
      )!;
      if (!isPast(slot, generation)) return undefined;
      if (state === 'stopping' && !gone) return undefined;
      return `a report of ${slot}@${generation}, ${state}, was accepted`;
    },
  ],
  [
    'only the lease holder acts',
    ({ lease }, { move }) => {
      if (move.kind !== 'ask') return undefined;
      const { by, term } = move;
      if (isSameHolder(by, lease.holder) && term === lease.term && isHeld(lease, NOW)) return undefined;
      return `${formatActor(by)} acted under term ${term}, and ${formatActor(lease.holder)} has term ${lease.term}`;
    },
  ],
  [
    'only the requested generation is replaced',
    (_, { move }) => {
      if (move.kind !== 'ask') return undefined;
      const { slot, generation, fromGeneration, toGeneration } = move;
      // A request for a generation that is still launching returns the redeployment in progress.
      if (generation === fromGeneration || generation === toGeneration) return undefined;
      return `the request named ${slot}@${generation}, but generation ${fromGeneration} was replaced`;
    },
  ],
  [
    'a slot advances one generation at a time, and only on request',
    ({ slots }, { move, after }) => {
      for (const { slot, generation } of after.slots.values()) {
        const before = slots.get(slot)?.generation ?? generation;
        if (generation === before) continue;
        if (generation !== before + 1) return `${slot} from ${before} to ${generation}`;
        if (move.kind !== 'ask' && move.kind !== 'redeploy-node') return `${slot} changed without a request`;
      }
      return undefined;
    },
  ],
  [
    'the ring changes one member per version',
    ({ ring }, { after }) => {
      if (after.ring === ring) return undefined;
      if (after.ring.version !== ring.version + 1)
        return `from version ${ring.version} to ${after.ring.version}`;
      const same = after.ring.members.filter((member) =>
        ring.members.some(
          (before) =>
            before.slot === member.slot &&
            before.generation === member.generation &&
            before.voter === member.voter,
        ),
      );
      const changed = Math.max(ring.members.length, after.ring.members.length) - same.length;
      return changed > 1 ? `${changed} members at once` : undefined;
    },
  ],
  [
    'voters change only after a majority has the current configuration',
    ({ ring, vms }, { after }) => {
      if (after.ring === ring || differing(ring, after.ring) === 0) return undefined;
      for (const { members } of [ring, after.ring]) {
        const voters = members.filter(({ voter }) => voter);
        const know = voters.filter((member) => (adoptedBy(member, vms)?.version ?? 0) >= ring.version);
        if (know.length * 2 <= voters.length) return `only ${know.length} of ${voters.length} voters have it`;
      }
      return undefined;
    },
  ],
  [
    'after a voter change, members vote only in later terms',
    ({ ring, lease }, { after }) => {
      if (after.ring === ring || differing(ring, after.ring) === 0) return undefined;
      const early = after.ring.members.find(({ admittedAtTerm }) => admittedAtTerm < lease.term);
      return early && `${early.slot} has admission term ${early.admittedAtTerm} in term ${lease.term}`;
    },
  ],
  [
    'a new generation votes only in later terms',
    ({ ring, lease }, { after }) => {
      if (after.ring === ring) return undefined;
      for (const { slot, generation, admittedAtTerm } of after.ring.members) {
        const before = ring.members.find((member) => member.slot === slot);
        if (before === undefined || before.generation === generation) continue;
        if (admittedAtTerm < lease.term || admittedAtTerm < before.admittedAtTerm) {
          return `${slot}@${generation} is admitted at ${admittedAtTerm} in term ${lease.term}`;
        }
      }
      return undefined;
    },
  ],
  [
    'a machine has one credential',
    ({ machines }, { move, after }) => {
      for (const { slot, generation, attempt, tokenSha256 } of after.machines.values()) {
        const before = machines.get(machineKey(slot, generation));
        if (before?.attempt !== attempt || before.tokenSha256 === undefined) continue;
        if (before.tokenSha256 !== tokenSha256) return `${slot}@${generation} has a second credential`;
      }
      if (move.kind !== 'join') return undefined;
      const bound = after.machines.get(machineKey(move.vm.slot, move.vm.generation))?.tokenSha256;
      return bound === move.credential ? undefined : `${vmKey(move.vm)} joined with a different credential`;
    },
  ],
  [
    'joining requires the secret',
    (_, { move }) => (move.kind === 'join' && !move.hasSecret ? vmKey(move.vm) : undefined),
  ],
  [
    'only the current launch attempt can join',
    ({ slots, machines }, { move }) => {
      if (move.kind !== 'join') return undefined;
      const { slot, generation, attempt } = move.vm;
      const machine = machines.get(machineKey(slot, generation));
      const present = slots.get(slot)?.generation === generation && machine?.attempt === attempt;
      return present && machine.state !== 'dead' ? undefined : vmKey(move.vm);
    },
  ],
];

type Vms = ModelState['vms'];
type Member = RingConfiguration['members'][number];

/** The configuration that a member has adopted. Only one launch attempt per generation can have one. */
function adoptedBy({ slot, generation }: Member, vms: Vms): RingConfiguration | undefined {
  for (const vm of vms.values()) {
    if (vm.slot === slot && vm.generation === generation && vm.ring !== undefined) return vm.ring;
  }
  return undefined;
}

/** Whether `ring` could still elect a leader: a majority of its voters have this version or an older one. */
function mayElect(ring: RingConfiguration, vms: Vms): boolean {
  const voters = ring.members.filter(({ voter }) => voter);
  const willing = voters.filter((member) => {
    const adopted = adoptedBy(member, vms);
    return adopted !== undefined && adopted.version <= ring.version;
  });
  return willing.length * 2 > voters.length;
}

const votersOf = ({ members }: RingConfiguration): ReadonlySet<string> =>
  new Set(members.filter(({ voter }) => voter).map(({ slot }) => slot));

/** Whether every majority of `one` overlaps every majority of `other`. */
function shareAVoter(one: RingConfiguration, other: RingConfiguration): boolean {
  const [here, there] = [votersOf(one), votersOf(other)];
  const both = [...here].filter((slot) => there.has(slot)).length;
  /** The minimum number of shared voters in a majority. */
  const needed = (voters: ReadonlySet<string>) =>
    Math.max(0, Math.floor(voters.size / 2) + 1 - (voters.size - both));
  return needed(here) + needed(there) > both;
}

/** The number of slots that vote in only one of the two configurations. */
function differing(one: RingConfiguration, other: RingConfiguration): number {
  const [here, there] = [votersOf(one), votersOf(other)];
  return (
    [...here].filter((slot) => !there.has(slot)).length + [...there].filter((slot) => !here.has(slot)).length
  );
}

function sameGenerations(one: RingConfiguration, other: RingConfiguration): boolean {
  return one.members.every(({ slot, generation }) =>
    other.members.every((member) => member.slot !== slot || member.generation === generation),
  );
}

export function checkState(state: ModelState, ended: boolean): Finding | undefined {
  for (const [invariant, check] of stateInvariants) {
    const detail = check(state, ended);
    if (detail !== undefined) return { invariant, detail };
  }
  return undefined;
}

export function checkStep(before: ModelState, step: Step): Finding | undefined {
  for (const [invariant, check] of stepInvariants) {
    const detail = check(before, step);
    if (detail !== undefined) return { invariant, detail };
  }
  return undefined;
}
