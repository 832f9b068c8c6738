/**
 * A breadth-first model checker. It visits every reachable state once, and reports the first violated
 * invariant with the shortest trace to it. It then checks liveness: from every state, steps without faults
 * must be able to reach a healthy state.
 */

import { currentMachine, isHeld, machineKey } from '@skep/control-api/decisions';
import { checkState, checkStep, type Finding } from './invariants.ts';
import type { Rules } from './rules.ts';
import { canonical, isLiving, type ModelState, NOW, vmKey } from './state.ts';
import { type Bounds, Steps } from './steps.ts';

export interface World {
  readonly start: ModelState;
  readonly bounds: Bounds;
}

export interface Explored {
  readonly states: number;
  readonly steps: number;
  /** Number of steps from the start to the most distant state. */
  readonly depth: number;
  readonly found?: Finding & { readonly trace: readonly string[] };
  /** Whether all states were visited without finding a violation. */
  readonly complete: boolean;
}

const HEALS = 'the cluster heals once faults stop';

export function explore(world: World, rules: Rules, maxStates = Number.POSITIVE_INFINITY): Explored {
  return new Exploration(world, rules).run(maxStates);
}

class Exploration {
  readonly #rules: Rules;
  readonly #world: World;
  readonly #steps: Steps;
  readonly #ids = new Map<string, number>();
  /** Each state's parent, indexed by state ID. `#by` holds the index of the step taken from that parent. */
  readonly #parents: number[] = [];
  readonly #by: number[] = [];
  readonly #depths: number[] = [];
  readonly #healthy: boolean[] = [];
  /** The steps without faults, as a flat list of (from, to) state IDs. */
  readonly #benign: number[] = [];
  #frontier: (readonly [id: number, state: ModelState])[] = [];
  #count = 0;

  constructor(world: World, rules: Rules) {
    this.#world = world;
    this.#rules = rules;
    this.#steps = new Steps(rules, world.bounds);
  }

  run(maxStates: number): Explored {
    this.#frontier = [[this.#idOf(this.#world.start, -1, -1).id, this.#world.start]];
    while (this.#frontier.length > 0 && this.#ids.size < maxStates) {
      const layer = this.#frontier;
      this.#frontier = [];
      for (const [id, state] of layer) {
        const found = this.#follow(id, state);
        if (found !== undefined) return this.#result(found);
      }
    }
    const stuck = this.#frontier.length > 0 ? undefined : this.#stuck();
    return stuck === undefined
      ? this.#result()
      : this.#result({
          invariant: HEALS,
          detail: 'no healthy state is reachable',
          trace: this.#traceTo(stuck),
        });
  }

  #follow(id: number, state: ModelState): Explored['found'] {
    const steps = this.#steps.from(state);
    this.#count += steps.length;
    for (const [index, step] of steps.entries()) {
      const wrong = checkStep(step.before ?? state, step);
      if (wrong !== undefined) return { ...wrong, trace: [...this.#traceTo(id), step.label] };
      if (step.after === state) continue;
      const { id: to, isNew } = this.#idOf(step.after, id, index);
      if (step.benign) this.#benign.push(id, to);
      if (!isNew) continue;
      const finding = checkState(step.after, this.#rules.decisions.isEnded(step.after));
      if (finding !== undefined) return { ...finding, trace: this.#traceTo(to) };
      this.#frontier.push([to, step.after]);
    }
    return undefined;
  }

  #idOf(state: ModelState, parent: number, by: number): { readonly id: number; readonly isNew: boolean } {
    const key = canonical(state);
    const known = this.#ids.get(key);
    if (known !== undefined) return { id: known, isNew: false };
    const id = this.#ids.size;
    this.#ids.set(key, id);
    this.#parents.push(parent);
    this.#by.push(by);
    this.#depths.push(parent < 0 ? 0 : this.#depths[parent]! + 1);
    this.#healthy.push(this.#isHealthy(state));
    return { id, isNew: true };
  }

  /** Whether the cluster needs no more repairs, or the bounds allow none. */
  #isHealthy(state: ModelState): boolean {
    if (state.about.state === 'deleting') return this.#rules.decisions.isEnded(state);
    if (this.#outOfTerms(state)) return true;
    if (state.effects.size > 0 || state.ring.members.some(({ voter }) => !voter)) return false;
    for (const slot of state.slots.values()) {
      if (slot.leaving) return false;
      const machine = currentMachine(state, slot);
      const lives = isLiving(state.vms.get(vmKey(machine)));
      if (slot.held ? lives : machine.state !== 'serving' || !lives) return false;
    }
    return true;
  }

  /** Whether a repair would need a term beyond the bounds. */
  #outOfTerms({ lease, slots, vms, machines }: ModelState): boolean {
    const { terms } = this.#world.bounds;
    if (terms === 0 || lease.term < terms) return false;
    if (!isHeld(lease, NOW)) return true;
    if (lease.holder?.kind !== 'machine') return false;
    const machine = machines.get(machineKey(lease.holder.slot, lease.holder.generation));
    if (machine === undefined) return false;
    return (
      slots.get(machine.slot)?.generation !== machine.generation ||
      vms.get(vmKey(machine))?.status !== 'alive'
    );
  }

  /** Finds a state from which steps without faults cannot reach a healthy state. */
  #stuck(): number | undefined {
    const before: number[][] = this.#parents.map(() => []);
    for (let at = 0; at < this.#benign.length; at += 2) {
      before[this.#benign[at + 1]!]!.push(this.#benign[at]!);
    }
    const canHeal = [...this.#healthy];
    const open = canHeal.flatMap((healthy, id) => (healthy ? [id] : []));
    for (let id = open.pop(); id !== undefined; id = open.pop()) {
      for (const from of before[id]!) {
        if (canHeal[from]) continue;
        canHeal[from] = true;
        open.push(from);
      }
    }
    const stuck = canHeal.indexOf(false);
    return stuck < 0 ? undefined : stuck;
  }

  /** Replays the steps from the start to state `id` and returns their labels. */
  #traceTo(id: number): string[] {
    const ids: number[] = [];
    for (let at = id; this.#parents[at]! >= 0; at = this.#parents[at]!) ids.unshift(at);
    let state = this.#world.start;
    return ids.map((at) => {
      const step = this.#steps.from(state)[this.#by[at]!]!;
      state = step.after;
      return step.label;
    });
  }

  #result(found?: Explored['found']): Explored {
    return {
      states: this.#ids.size,
      steps: this.#count,
      depth: this.#depths.reduce((max, depth) => Math.max(max, depth), 0),
      complete: found === undefined && this.#frontier.length === 0,
      ...(found === undefined ? {} : { found }),
    };
  }
}
