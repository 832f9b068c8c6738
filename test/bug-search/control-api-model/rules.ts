/**
 * The replaceable parts of the model: the control API's decisions, and the guarantees that they rely on. Each
 * entry of `removed` disables one safety rule and names the invariant that must then fail.
 */
import {
  type ClusterState,
  type Decided,
  decideAddNode,
  decideCancelRedeployment,
  decideDelete,
  decideExit,
  decideGivenUp,
  decideJoin,
  decideLaunchError,
  decideLaunched,
  decideLease,
  decideRedeployment,
  decideRedeployNode,
  decideRemoveNode,
  decideReport,
  decideRingStep,
  decideStopped,
  decideWatchdog,
  isEnded,
  type MachineRow,
  machineKey,
  put,
} from '@skep/control-api/decisions';

export const production = {
  decideLease,
  decideJoin,
  decideReport,
  decideRedeployment,
  decideWatchdog,
  decideLaunched,
  decideLaunchError,
  decideGivenUp,
  decideExit,
  decideStopped,
  decideDelete,
  isEnded,
  decideCancelRedeployment,
  decideRedeployNode,
  decideAddNode,
  decideRemoveNode,
  decideRingStep,
};
export type Decisions = typeof production;

/** Guarantees from the reconciler, the launcher, the agents and the store. */
export interface Guarantees {
  /** A slot's effects (its pending launches and stops) run one at a time, in key order. */
  readonly effectsInOrder: boolean;
  /** Retrying a launch with the same token does not create a second machine. */
  readonly tokensAreUnique: boolean;
  /** A cancelled token never creates a machine. */
  readonly cancelIsFinal: boolean;
  /** A stop completes only after the machine has exited. */
  readonly stopWaitsForExit: boolean;
  /** The launcher reports an exit only if the machine has exited. */
  readonly exitsAreTrue: boolean;
  /** A member reports the ring version that it has actually adopted. */
  readonly reportsAreTrue: boolean;
  /** The rows that a commit checks for concurrent changes. */
  readonly commitsCompare: 'written-and-relied-on' | 'written' | 'nothing';
}

const allGuarantees: Guarantees = {
  effectsInOrder: true,
  tokensAreUnique: true,
  cancelIsFinal: true,
  stopWaitsForExit: true,
  exitsAreTrue: true,
  reportsAreTrue: true,
  commitsCompare: 'written-and-relied-on',
};

export interface Rules {
  readonly decisions: Decisions;
  readonly guarantees: Guarantees;
}

export const allRules: Rules = { decisions: production, guarantees: allGuarantees };

export interface Removal {
  readonly rules: Rules;
  /** The name of the world in which the violation appears. */
  readonly world: string;
  readonly finds: RegExp;
}

function withDecisions(decisions: Partial<Decisions>): Rules {
  return { decisions: { ...production, ...decisions }, guarantees: allGuarantees };
}

function withGuarantees(guarantees: Partial<Guarantees>): Rules {
  return { decisions: production, guarantees: { ...allGuarantees, ...guarantees } };
}

/** Returns `state` with `slot` set to `generation`. */
function inGeneration(state: ClusterState, slot: string, generation: number): ClusterState {
  const row = state.slots.get(slot);
  return row === undefined
    ? state
    : { ...state, slots: new Map(state.slots).set(slot, { ...row, generation }) };
}

function withoutChanges<D extends Pick<Decided<unknown>, 'changes'> | object>(
  decision: D,
  dropped: (change: NonNullable<Decided<unknown>['changes']>[number]) => boolean,
): D {
  if (!('changes' in decision) || decision.changes === undefined) return decision;
  return { ...decision, changes: decision.changes.filter((change) => !dropped(change)) };
}

const isEffect =
  (kind: 'stop' | 'launch') =>
  ({ table, value }: NonNullable<Decided<unknown>['changes']>[number]): boolean =>
    table === 'effects' && value?.kind === kind;

export const removed: Readonly<Record<string, Removal>> = {
  'each term has only one lease': {
    world: 'leaders',
    finds: /^a term has one holder$/,
    rules: withDecisions({
      decideLease: (state, request, now) =>
        decideLease({ ...state, lease: { ...state.lease, term: state.lease.term - 1 } }, request, now),
    }),
  },
  'a lease request with an old term is rejected': {
    world: 'leaders',
    finds: /^(terms never decrease|a term has one holder)$/,
    rules: withDecisions({
      decideLease: (state, request, now) =>
        decideLease({ ...state, lease: { ...state.lease, term: 0 } }, request, now),
    }),
  },
  'only the current generation gets the lease': {
    world: 'leaders',
    finds: /^requests from old generations are rejected$/,
    rules: withDecisions({
      decideLease: (state, request, now) =>
        decideLease(inGeneration(state, request.holder.slot, request.holder.generation), request, now),
    }),
  },
  'only the lease holder can redeploy machines': {
    world: 'leaders',
    finds: /^only the lease holder acts$/,
    rules: withDecisions({
      decideRedeployment: (state, ask, now) =>
        decideRedeployment(state, { ...ask, by: state.lease.holder ?? ask.by, term: state.lease.term }, now),
    }),
  },
  'a replaced leader cannot redeploy machines, even with a valid lease': {
    world: 'budget',
    finds: /^requests from old generations are rejected$/,
    rules: withDecisions({
      decideRedeployment: (state, ask, now) => {
        const { by } = ask;
        if (by.kind !== 'machine' || by.slot === ask.slot) return decideRedeployment(state, ask, now);
        return decideRedeployment(inGeneration(state, by.slot, by.generation), ask, now);
      },
    }),
  },
  'only the requested generation is replaced': {
    world: 'leaders',
    finds: /^only the requested generation is replaced$/,
    rules: withDecisions({
      decideRedeployment: (state, ask, now) =>
        decideRedeployment(
          state,
          { ...ask, generation: state.slots.get(ask.slot)?.generation ?? ask.generation },
          now,
        ),
    }),
  },
  'the watchdog also needs a new term to take the lease': {
    world: 'leaders',
    finds: /^a term has one holder$/,
    rules: withDecisions({
      decideWatchdog: (state, ...rest) => {
        const decision = decideWatchdog(state, ...rest);
        const changes = (decision.changes ?? []).map((change) =>
          change.table === 'lease' && change.value !== undefined
            ? put.lease({ ...change.value, term: Math.max(1, state.lease.term) })
            : change,
        );
        return { ...decision, changes };
      },
    }),
  },
  'a redeployment updates the ring and the slot together': {
    world: 'leaders',
    finds: /^the ring contains only current generations$/,
    rules: withDecisions({
      decideRedeployment: (...args) =>
        withoutChanges(decideRedeployment(...args), ({ table }) => table === 'ring'),
    }),
  },
  'a new generation votes only after its admission term': {
    world: 'leaders',
    finds: /^a new generation votes only in later terms$/,
    rules: withDecisions({
      decideRedeployment: (state, ask, now) => {
        const decision = decideRedeployment(state, ask, now);
        if (!('answer' in decision)) return decision;
        const changes = (decision.changes ?? []).map((change) =>
          change.table === 'ring' && change.value !== undefined
            ? put.ring({
                ...change.value,
                members: change.value.members.map((member) => ({ ...member, admittedAtTerm: 0 })),
              })
            : change,
        );
        return { ...decision, changes };
      },
    }),
  },
  'redeployments have a budget': {
    world: 'budget',
    finds: /^redeployments stay within their budget$/,
    rules: withDecisions({
      decideRedeployment: (state, ask, now) =>
        decideRedeployment({ ...state, redeployments: new Map() }, ask, now),
    }),
  },
  'a report from an old generation is rejected': {
    world: 'launches',
    finds: /^(requests from old generations are rejected)$/,
    rules: withDecisions({
      decideReport: (state, report, now) => {
        const { slot, generation } = report.machine;
        const machine = state.machines.get(machineKey(slot, generation));
        if (machine === undefined) return decideReport(state, report, now);
        const seen: MachineRow = { ...machine, state: 'joined', gone: false };
        const machines = new Map(state.machines).set(machineKey(slot, generation), seen);
        return decideReport({ ...inGeneration(state, slot, generation), machines }, report, now);
      },
    }),
  },
  'a machine has one credential': {
    world: 'launches',
    finds: /^a machine has one credential$/,
    rules: withDecisions({
      decideJoin: (state, request, ...rest) => {
        const { slot, generation } = request.machine;
        const machine = state.machines.get(machineKey(slot, generation));
        if (machine === undefined) return decideJoin(state, request, ...rest);
        const { tokenSha256: _, ...unjoined } = machine;
        const machines = new Map(state.machines).set(machineKey(slot, generation), unjoined);
        return decideJoin({ ...state, machines }, request, ...rest);
      },
    }),
  },
  'a join needs the secret of its attempt': {
    world: 'launches',
    finds: /^joining requires the secret$/,
    rules: withDecisions({ decideJoin: (state, request, _, now) => decideJoin(state, request, true, now) }),
  },
  'an old launch attempt cannot join': {
    world: 'launches',
    finds: /^(only the current launch attempt can join|a machine has one credential)$/,
    rules: withDecisions({
      decideJoin: (state, request, ...rest) => {
        const { slot, generation } = request.machine;
        const machine = state.machines.get(machineKey(slot, generation));
        if (machine === undefined) return decideJoin(state, request, ...rest);
        return decideJoin(state, { ...request, attempt: machine.attempt }, ...rest);
      },
    }),
  },
  'the old machine is stopped in the same commit': {
    world: 'launches',
    finds: /^(every launched machine is tracked|a slot has at most one machine)$/,
    rules: withDecisions({
      decideRedeployment: (...args) => withoutChanges(decideRedeployment(...args), isEffect('stop')),
    }),
  },
  'the launch is recorded in the same commit': {
    world: 'launches',
    finds: /^the cluster heals once faults stop$/,
    rules: withDecisions({
      decideRedeployment: (...args) => withoutChanges(decideRedeployment(...args), isEffect('launch')),
    }),
  },
  'a failed attempt is stopped before the next one': {
    world: 'launches',
    finds: /^(every launched machine is tracked|a slot has at most one machine)$/,
    rules: withDecisions({
      decideExit: (...args) => withoutChanges(decideExit(...args), isEffect('stop')),
      decideGivenUp: (...args) => withoutChanges(decideGivenUp(...args), isEffect('stop')),
    }),
  },
  'cancelling a redeployment cancels its launch': {
    world: 'operators',
    finds:
      /^(a held slot stays empty|every launched machine is tracked|a slot has at most one machine|the cluster heals once faults stop)$/,
    rules: withDecisions({
      decideCancelRedeployment: (...args) =>
        withoutChanges(
          decideCancelRedeployment(...args),
          ({ table, value }) => table === 'effects' && value === undefined,
        ),
    }),
  },
  'no launches happen during deletion': {
    world: 'deletion',
    finds:
      /^(no machine outlives its cluster|no launches happen during deletion|the cluster heals once faults stop)$/,
    rules: withDecisions({
      decideDelete: (...args) =>
        withoutChanges(
          decideDelete(...args),
          ({ table, value }) => table === 'effects' && value === undefined,
        ),
    }),
  },
  'deletion completes only after all machines are gone': {
    world: 'deletion',
    finds: /^no machine outlives its cluster$/,
    rules: withDecisions({ isEnded: (state) => state.about.state === 'deleting' }),
  },
  'the effects of a slot run in order': {
    world: 'launches',
    finds: /^a slot has at most one machine$/,
    rules: withGuarantees({ effectsInOrder: false }),
  },
  'a token creates at most one machine': {
    world: 'launches',
    finds: /^a token creates at most one machine$/,
    rules: withGuarantees({ tokensAreUnique: false }),
  },
  'a cancelled launch stays cancelled': {
    world: 'launches',
    finds:
      /^(a slot has at most one machine|every launched machine is tracked|a machine marked as gone has stopped)$/,
    rules: withGuarantees({ cancelIsFinal: false }),
  },
  'a stop completes only after the machine has exited': {
    world: 'launches',
    finds: /^(a machine marked as gone has stopped|every launched machine is tracked)$/,
    rules: withGuarantees({ stopWaitsForExit: false }),
  },
  'only real exits are reported': {
    world: 'launches',
    finds: /^no live machine is marked as dead$/,
    rules: withGuarantees({ exitsAreTrue: false }),
  },
  'a commit fails if a row that it writes has changed': {
    world: 'races',
    finds: /./,
    rules: withGuarantees({ commitsCompare: 'nothing' }),
  },
  'a commit fails if a row that it relies on has changed': {
    world: 'races',
    finds: /./,
    rules: withGuarantees({ commitsCompare: 'written' }),
  },
  'voters change only after a majority has the current configuration': {
    world: 'sizes',
    finds:
      /^(voters change only after a majority has the current configuration|majorities of active configurations overlap)$/,
    rules: withGuarantees({ reportsAreTrue: false }),
  },
  'the ring changes one slot at a time': {
    world: 'sizes',
    finds: /^at most one slot is joining or leaving the ring$/,
    rules: withDecisions({
      decideAddNode: (state, ...rest) => {
        const moving = state.ring.members.filter(({ voter }) => !voter);
        const members = state.ring.members.filter(({ voter }) => voter);
        const decision = decideAddNode({ ...state, ring: { ...state.ring, members } }, ...rest);
        if (!('answer' in decision)) return decision;
        const changes = (decision.changes ?? []).map((change) =>
          change.table === 'ring' && change.value !== undefined
            ? put.ring({ ...change.value, members: [...change.value.members, ...moving] })
            : change,
        );
        return { ...decision, changes };
      },
    }),
  },
  'after a voter change, members vote only in later terms': {
    world: 'sizes',
    finds: /^after a voter change, members vote only in later terms$/,
    rules: withDecisions({
      decideRingStep: (state, ...rest) => withAdmissionTerm(decideRingStep(state, ...rest), 0),
      decideRemoveNode: (state, ...rest) => {
        const decision = decideRemoveNode(state, ...rest);
        return 'answer' in decision ? withAdmissionTerm(decision, 0) : decision;
      },
    }),
  },
  'removing a slot stops its machine': {
    world: 'sizes',
    finds: /^(the cluster heals once faults stop|every launched machine is tracked)$/,
    rules: withDecisions({
      decideRingStep: (...args) => withoutChanges(decideRingStep(...args), isEffect('stop')),
      decideRemoveNode: (...args) => withoutChanges(decideRemoveNode(...args), isEffect('stop')),
    }),
  },
};

function withAdmissionTerm<D extends Pick<Decided<unknown>, 'changes'> | object>(
  decision: D,
  term: number,
): D {
  if (!('changes' in decision) || decision.changes === undefined) return decision;
  const changes = decision.changes.map((change) =>
    change.table === 'ring' && change.value !== undefined
      ? put.ring({
          ...change.value,
          members: change.value.members.map((member) => ({ ...member, admittedAtTerm: term })),
        })
      : change,
  );
  return { ...decision, changes };
}
