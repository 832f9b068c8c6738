/**
 * Generates all possible steps from a state. Any machine that has joined may send any request: out of order,
 * late, twice or after its death. Launches may complete late. Performing an effect and recording it are
 * separate steps, because the control API can crash between them.
 */
import { currentAgent, type MachineId, type Report } from '@skep/contract';
import {
  type Attempt,
  type Change,
  currentMachine,
  type Decided,
  type Decision,
  type EffectRow,
  formatActor,
  isHeld,
  type LeaseHolder,
  type MachineRow,
  machineActor,
  machineKey,
  type RingReports,
} from '@skep/control-api/decisions';
import type { Guarantees, Rules } from './rules.ts';
import { addressesOf, committed, LONG_AGO, type ModelState, NOW, type Vm, vmKey, withVm } from './state.ts';

export interface Bounds {
  readonly generations: number;
  readonly terms: number;
  readonly attempts: number;
  /** Whether a machine can lose its disk and restart without its credential. */
  readonly reboots?: boolean;
  /** Whether an operator can cancel and request redeployments. */
  readonly operator?: boolean;
  /** Whether the cluster can be deleted. */
  readonly deletion?: boolean;
  /** Lets an operator resize the ring between `min` and `max` slots, with at most `added` additions. */
  readonly sizes?: { readonly min: number; readonly max: number; readonly added: number };
  /** Whether two control API processes can decide concurrently. */
  readonly races?: boolean;
}

/** The details of a step that the invariants need. */
export type Move =
  | { readonly kind: 'world' }
  | { readonly kind: 'rows' }
  | { readonly kind: 'lease'; readonly holder: MachineId }
  | {
      readonly kind: 'ask';
      readonly by: LeaseHolder;
      readonly term: number;
      readonly slot: string;
      readonly generation: number;
      readonly fromGeneration: number;
      readonly toGeneration: number;
    }
  | { readonly kind: 'redeploy-node' }
  | {
      readonly kind: 'join';
      readonly vm: Vm;
      readonly hasSecret: boolean;
      readonly credential: string;
    }
  | { readonly kind: 'report'; readonly machine: MachineRow };

export interface Step {
  readonly label: string;
  readonly move: Move;
  readonly after: ModelState;
  /** In a race, the state after the first commit. Defaults to the step's starting state. */
  readonly before?: ModelState;
  /** True if the step is not a fault. The liveness check uses only these steps. */
  readonly benign: boolean;
  /** The rows that a commit wrote. `guards` lists the tables that it relied on. */
  readonly changes?: readonly Change[];
  readonly guards?: Decided<unknown>['guards'];
}

const secretName = (credential: number): string => ['one', 'two'][credential - 1]!;

export class Steps {
  readonly #rules: Rules;
  readonly #bounds: Bounds;
  #steps: Step[] = [];
  #state!: ModelState;

  constructor(rules: Rules, bounds: Bounds) {
    this.#rules = rules;
    this.#bounds = bounds;
  }

  from(state: ModelState): readonly Step[] {
    this.#steps = [];
    this.#state = state;
    if (this.#rules.decisions.isEnded(state)) {
      // The rows are deleted, but pending launches may still complete.
      this.#launcher();
      return this.#steps;
    }
    this.#launcher();
    this.#machines();
    this.#effects();
    this.#agents();
    this.#leaders();
    if (this.#bounds.operator) this.#operator();
    if (this.#bounds.sizes) this.#sizes(this.#bounds.sizes);
    if (this.#bounds.deletion) {
      this.#decided('delete', { kind: 'rows' }, false, this.#rules.decisions.decideDelete(state, NOW));
    }
    if (this.#bounds.races) this.#races();
    return this.#steps;
  }

  // ---- launcher and machines

  #launcher(): void {
    const { cancelIsFinal } = this.#rules.guarantees;
    for (const vm of this.#state.vms.values()) {
      const key = vmKey(vm);
      if (vm.status === 'pending' || (vm.status === 'cancelled' && !cancelIsFinal)) {
        this.#world(`the launch of ${key} completes`, true, { ...vm, status: 'booting' });
      }
    }
  }

  #machines(): void {
    const { reboots } = this.#bounds;
    for (const vm of this.#state.vms.values()) {
      const key = vmKey(vm);
      if (vm.status === 'booting') this.#world(`${key} boots`, true, { ...vm, status: 'alive' });
      if (vm.status !== 'alive') continue;
      if (!this.#mayExit(vm)) continue;
      // The exit does not count as a fault if the machine has reported `stopping` or has lost its credential.
      const stops = this.#state.machines.get(machineKey(vm.slot, vm.generation))?.state === 'stopping';
      this.#world(`${key} exits`, stops || vm.credential === 2, { ...vm, status: 'exited' });
      if (reboots && vm.credential === 1) {
        this.#world(`${key} loses its disk`, false, { ...vm, credential: 2 });
      }
    }
  }

  /** A machine may exit by itself only if it needs no replacement or the bounds allow one. */
  #mayExit({ slot, generation, attempt }: Attempt): boolean {
    const row = this.#state.slots.get(slot);
    const machine = this.#state.machines.get(machineKey(slot, generation));
    if (row?.generation !== generation || machine?.attempt !== attempt) return true;
    if (this.#state.about.state === 'deleting') return true;
    return machine.tokenSha256 === undefined
      ? attempt < this.#bounds.attempts
      : generation < this.#bounds.generations;
  }

  // ---- reconciler

  #effects(): void {
    const { guarantees, decisions } = this.#rules;
    const first = new Map<string, string>();
    for (const [key, { slot }] of this.#state.effects) {
      const known = first.get(slot);
      if (known === undefined || key < known) first.set(slot, key);
    }
    for (const [key, effect] of this.#state.effects) {
      if (guarantees.effectsInOrder && first.get(effect.slot) !== key) continue;
      if (effect.kind === 'launch') this.#launch(effect);
      else if (effect.kind === 'stop') this.#stop(effect);
    }
    for (const vm of this.#state.vms.values()) {
      const ended = vm.status === 'exited' || vm.status === 'cancelled';
      if (ended || !guarantees.exitsAreTrue) this.#exit(vm);
    }
    for (const slot of this.#state.slots.values()) {
      const machine = currentMachine(this.#state, slot);
      const unjoined = machine.name !== undefined && machine.tokenSha256 === undefined && !slot.held;
      if (!unjoined || machine.attempt >= this.#bounds.attempts) continue;
      this.#decided(
        `${vmKey(machine)} did not join in time`,
        { kind: 'rows' },
        false,
        decisions.decideGivenUp(this.#state, machine, 'late', 0, NOW),
      );
    }
  }

  #launch(effect: EffectRow): void {
    const { decisions, guarantees } = this.#rules;
    const { slot, generation, attempt } = effect;
    const key = vmKey(effect);
    const vm = this.#state.vms.get(key);
    const move: Move = { kind: 'rows' };
    if (vm === undefined) {
      const asked: Vm = { slot, generation, attempt, status: 'pending', credential: 1, duplicates: 0 };
      this.#world(`${key} is launched`, true, asked);
    } else if (vm.status === 'cancelled') {
      if (attempt < this.#bounds.attempts) {
        this.#decided(
          `${key} is recorded as cancelled`,
          move,
          true,
          decisions.decideGivenUp(this.#state, effect, 'cancelled', 0, NOW),
        );
      }
    } else if (vm.status !== 'pending') {
      this.#decided(
        `${key} is recorded as launched`,
        move,
        true,
        decisions.decideLaunched(this.#state, effect, { name: 'machine' }, NOW),
      );
      if (!guarantees.tokensAreUnique && vm.duplicates === 0) {
        this.#world(`${key} is launched again`, true, { ...vm, duplicates: 1 });
      }
    }
    this.#decided(
      `the launch of ${key} has no known outcome`,
      move,
      false,
      decisions.decideLaunchError(this.#state, effect, 'no answer'),
    );
  }

  #stop(effect: EffectRow): void {
    const key = vmKey(effect);
    const { slot, generation, attempt } = effect;
    const vm = this.#state.vms.get(key);
    const isStopped = vm?.status === 'cancelled' || vm?.status === 'exited';
    if (!isStopped) {
      const status = vm?.status === 'alive' ? 'exited' : 'cancelled';
      const ended: Vm = { slot, generation, attempt, credential: 1, duplicates: 0, ...vm, status };
      this.#world(`${key} is stopped`, true, ended);
    }
    if (isStopped || !this.#rules.guarantees.stopWaitsForExit) {
      this.#decided(
        `${key} is recorded as gone`,
        { kind: 'rows' },
        true,
        this.#rules.decisions.decideStopped(this.#state, effect, NOW),
      );
    }
  }

  #exit(vm: Vm): void {
    const machine = this.#state.machines.get(machineKey(vm.slot, vm.generation));
    const unjoined = machine?.attempt === vm.attempt && machine.tokenSha256 === undefined;
    if (unjoined && vm.attempt >= this.#bounds.attempts) return;
    this.#decided(
      `${vmKey(vm)} is recorded as exited`,
      { kind: 'rows' },
      true,
      this.#rules.decisions.decideExit(this.#state, vm, 'exited', 0, NOW),
    );
  }

  // ---- requests from machines

  #agents(): void {
    const { decisions } = this.#rules;
    for (const vm of this.#state.vms.values()) {
      if (vm.status !== 'alive' && vm.status !== 'exited') continue;
      const { slot, generation, attempt } = vm;
      // An exited machine can still join, because its request may be in flight. Skip that case if the bounds
      // allow no replacement.
      if (vm.status === 'exited' && generation >= this.#bounds.generations) continue;
      const credential = `${vmKey(vm)}:${secretName(vm.credential)}`;
      for (const hasSecret of [true, false]) {
        const decision = decisions.decideJoin(
          this.#state,
          {
            machine: { slot, generation },
            attempt,
            joinSecret: '',
            tokenSha256: credential,
            agent: currentAgent,
          } as never,
          hasSecret,
          NOW,
        );
        const move: Move = { kind: 'join', vm, hasSecret, credential };
        this.#decided(`${credential} joins${hasSecret ? '' : ' without the secret'}`, move, true, decision);
      }
    }
    for (const machine of this.#state.machines.values()) {
      if (machine.tokenSha256 === undefined) continue;
      for (const state of ['serving', 'stopping'] as const) {
        const { slot, generation, attempt } = machine;
        // Only a machine that is about to exit reports `stopping`.
        if (state === 'stopping' && !this.#mayExit(machine)) continue;
        const report = { machine: { slot, generation }, attempt, state, events: [] } as unknown as Report;
        const move: Move = { kind: 'report', machine };
        this.#decided(
          `${vmKey(machine)} reports ${state}`,
          move,
          state === 'serving',
          decisions.decideReport(this.#state, report, NOW),
        );
      }
    }
  }

  /** Lets every bootstrap machine that has ever joined act as a leader. */
  #leaders(): void {
    const { decisions } = this.#rules;
    const { lease, slots, machines } = this.#state;
    const askers: LeaseHolder[] = lease.holder?.kind === 'watchdog' ? [{ kind: 'watchdog' }] : [];
    for (const { slot, generation, tokenSha256 } of machines.values()) {
      if (tokenSha256 === undefined || slots.get(slot)?.role !== 'bootstrap') continue;
      askers.push(machineActor({ slot, generation }));
      for (let term = 1; term <= Math.min(lease.term + 1, this.#bounds.terms); term++) {
        const request = { action: 'acquire' as const, holder: { slot, generation }, term };
        this.#decided(
          `${slot}@${generation} asks for the lease of term ${term}`,
          { kind: 'lease', holder: request.holder },
          true,
          decisions.decideLease(this.#state, request as never, NOW),
        );
      }
    }
    for (const by of askers) {
      for (const term of new Set([lease.term, Math.max(1, lease.term - 1)])) this.#asks(by, term);
    }
    if (isHeld(lease, NOW) && lease.term < this.#bounds.terms) {
      const ended = { ...lease, untilMs: LONG_AGO };
      this.#steps.push({
        label: `the lease of ${formatActor(lease.holder)} expires`,
        move: { kind: 'world' },
        benign: true,
        after: { ...this.#state, lease: ended },
      });
    }
    if ([...this.#state.redeployments.values()].some(({ times }) => times.acceptedMs > LONG_AGO))
      this.#minute();
    this.#watchdog();
  }

  #asks(by: LeaseHolder, term: number): void {
    for (const slot of this.#state.slots.values()) {
      if (slot.generation >= this.#bounds.generations && slot.generation > 1) {
        this.#ask(by, term, slot.slot, slot.generation - 1);
        continue;
      }
      if (slot.generation < this.#bounds.generations) this.#ask(by, term, slot.slot, slot.generation);
      if (slot.generation > 1) this.#ask(by, term, slot.slot, slot.generation - 1);
    }
  }

  #ask(by: LeaseHolder, term: number, slot: string, generation: number): void {
    const row = this.#state.slots.get(slot)!;
    const decision = this.#rules.decisions.decideRedeployment(
      this.#state,
      { slot, generation, term, by, cause: 'silence', reason: '', heard: false, drainMs: 0, reportedTerm: 0 },
      NOW,
    );
    if (!('answer' in decision)) return;
    const { fromGeneration, toGeneration } = decision.answer;
    // Replacing a live machine counts as a fault.
    const dead = currentMachine(this.#state, row).state === 'dead';
    this.#decided(
      `${formatActor(by)} asks under term ${term} to replace ${slot}@${generation}`,
      { kind: 'ask', by, term, slot, generation, fromGeneration, toGeneration },
      dead,
      decision,
    );
  }

  #minute(): void {
    const { redeploymentsPerCluster } = this.#state.about.spec;
    if (redeploymentsPerCluster >= 100) return;
    const aged = [...this.#state.redeployments].map(
      ([id, row]) => [id, { ...row, times: { ...row.times, acceptedMs: LONG_AGO } }] as const,
    );
    this.#steps.push({
      label: 'a minute passes',
      move: { kind: 'world' },
      benign: true,
      after: { ...this.#state, redeployments: new Map(aged) },
    });
  }

  #watchdog(): void {
    const { lease, ring } = this.#state;
    if (lease.term >= this.#bounds.terms && !(lease.holder?.kind === 'watchdog' && isHeld(lease, NOW)))
      return;
    const decision = this.#rules.decisions.decideWatchdog(
      this.#state,
      new Set(ring.members.map(({ slot }) => slot)),
      LONG_AGO,
      NOW,
    );
    this.#decided('the watchdog runs', { kind: 'rows' }, true, decision);
  }

  #operator(): void {
    const { decisions } = this.#rules;
    for (const id of this.#state.redeployments.keys()) {
      this.#decided(
        `an operator cancels ${id}`,
        { kind: 'rows' },
        false,
        decisions.decideCancelRedeployment(this.#state, id, NOW),
      );
    }
    for (const { slot, generation } of this.#state.slots.values()) {
      if (generation >= this.#bounds.generations) continue;
      const ask = { slot, heard: false, drainMs: 0, reportedTerm: 0 };
      this.#decided(
        `an operator redeploys ${slot}`,
        { kind: 'redeploy-node' },
        true,
        decisions.decideRedeployNode(this.#state, ask, NOW),
      );
    }
  }

  /** Resizes the ring. Members may adopt the new configuration at any time. */
  #sizes({ min, max, added }: NonNullable<Bounds['sizes']>): void {
    const { decisions, guarantees } = this.#rules;
    const { ring, about, slots, vms } = this.#state;
    for (const vm of vms.values()) {
      const machine = this.#state.machines.get(machineKey(vm.slot, vm.generation));
      const mayAdopt = vm.status === 'alive' && machine?.tokenSha256 !== undefined && isMember(ring, vm);
      if (!mayAdopt || vm.ring === ring) continue;
      this.#world(`${vmKey(vm)} adopts version ${ring.version}`, true, { ...vm, ring });
    }
    const reports: RingReports = ({ slot, generation }) => {
      const machine = this.#state.machines.get(machineKey(slot, generation));
      const adopted = machine === undefined ? undefined : vms.get(vmKey(machine))?.ring?.version;
      if (machine?.tokenSha256 === undefined) return undefined;
      const configurationVersion = guarantees.reportsAreTrue ? (adopted ?? 0) : ring.version;
      return { configurationVersion, term: this.#state.lease.term };
    };
    const move: Move = { kind: 'rows' };
    const present = [...slots.values()].filter(({ role, leaving }) => role === 'bootstrap' && !leaving);
    const begun = about.lastNumbers.bootstrap! - about.spec.bootstrap!;
    if (present.length < max && begun < added) {
      const node = { group: 'bootstrap' };
      const addresses = addressesOf(about.spec.bootstrap! + begun + 100);
      this.#decided(
        'a slot is added',
        move,
        false,
        decisions.decideAddNode(this.#state, node, addresses, NOW),
      );
    }
    for (const { slot } of present.length > min ? present : []) {
      const decision = decisions.decideRemoveNode(this.#state, slot, reports, 0, NOW);
      this.#decided(`${slot} is removed`, move, false, decision);
    }
    this.#decided(
      'the ring change advances',
      move,
      true,
      decisions.decideRingStep(this.#state, reports, 0, NOW),
    );
  }

  /** Two processes decide in this state, and commit one after the other. */
  #races(): void {
    const { commitsCompare } = this.#rules.guarantees;
    const decided = this.#steps.filter(({ changes = [] }) => changes.length > 0);
    for (const first of decided) {
      for (const second of decided) {
        if (first === second || conflicts(first, second, commitsCompare)) continue;
        this.#steps.push({
          ...second,
          label: `${first.label}, and concurrently ${second.label}`,
          benign: false,
          before: first.after,
          after: committed(first.after, second.changes!),
        });
      }
    }
  }

  #world(label: string, benign: boolean, vm: Vm): void {
    this.#steps.push({ label, move: { kind: 'world' }, benign, after: withVm(this.#state, vm) });
  }

  /** Adds a step for a decision. Skips rejections, which change only timestamps. */
  #decided(label: string, move: Move, benign: boolean, decision: Decision<unknown>): void {
    if (!('answer' in decision)) return;
    const { changes = [], guards = [] } = decision;
    const after = changes.length === 0 ? this.#state : committed(this.#state, changes);
    this.#steps.push({ label, move, benign, after, changes, guards });
  }
}

function isMember({ members }: ModelState['ring'], { slot, generation }: Vm): boolean {
  return members.some((member) => member.slot === slot && member.generation === generation);
}

/** Whether the first commit's writes make the second commit fail. */
function conflicts(first: Step, second: Step, compared: Guarantees['commitsCompare']): boolean {
  if (compared === 'nothing') return false;
  const written = new Set(first.changes!.map(({ table, id }) => `${table}/${id}`));
  if (second.changes!.some(({ table, id }) => written.has(`${table}/${id}`))) return true;
  if (compared === 'written') return false;
  const tables = new Set(first.changes!.map(({ table }) => table));
  return second.guards!.some((table) => tables.has(table));
}
