/**
 * A model of EC2 with delayed listings. The schedule decides whether a call succeeds, is rejected, loses its
 * response or takes effect after its timeout.
 */
import type { MachineToken } from '@skep/contract';
import type { Instance, InstanceRuns, Instances, RunOutcome, RunParameters } from '../ec2/instances.ts';
import type { Gates } from './interleaving.ts';

interface ModelInstance {
  readonly instanceId: string;
  readonly machine: MachineToken;
  readonly madeAtMs: number;
  terminated: boolean;
}

/**
 * Listing delay, and how long after its timeout a late call takes effect. Together they fit in `MARGIN_MS`.
 */
const LAG_MS = 15_000;
const LATE_MS = 10_000;

export type CallBehaviour = 'answered' | 'response lost' | 'applied late' | 'no capacity' | 'throttled';

export class ModelEc2 implements InstanceRuns, Instances {
  readonly #gates: Gates;
  readonly #behaviours: readonly CallBehaviour[];
  readonly #made = new Map<string, ModelInstance>();
  #calls = 0;

  constructor(gates: Gates, behaviours: readonly CallBehaviour[]) {
    this.#gates = gates;
    this.#behaviours = behaviours;
  }

  /** Ids of all running instances, including those not listed yet. */
  living(): string[] {
    return [...this.#made.values()]
      .filter(({ terminated }) => !terminated)
      .map(({ instanceId }) => instanceId);
  }

  async run(parameters: RunParameters, timeoutMs: number): Promise<RunOutcome> {
    await this.#gates.pass('run');
    // Only the first two calls can fail, which limits the number of schedules.
    const behaviour =
      this.#calls < 2 ? this.#behaviours[this.#gates.choose(this.#behaviours.length)]! : 'answered';
    this.#calls += 1;
    if (behaviour === 'no capacity') return { kind: 'no-capacity', message: 'InsufficientInstanceCapacity' };
    if (behaviour === 'throttled') return { kind: 'throttled', message: 'RequestLimitExceeded' };
    const timedOut = new Promise<RunOutcome>((resolve) => {
      this.#gates.clock.setTimer(timeoutMs, () => resolve({ kind: 'unknown', message: 'timed out' }));
    });
    if (behaviour === 'applied late') {
      this.#gates.clock.setTimer(timeoutMs + LATE_MS, () => void this.#make(parameters));
      return timedOut;
    }
    const outcome = this.#make(parameters);
    return behaviour === 'response lost' ? timedOut : outcome;
  }

  async find(machines: readonly Pick<MachineToken, 'token'>[]): Promise<readonly Instance[]> {
    await this.#gates.pass('find');
    return this.#listed().filter(({ machine }) => machines.some(({ token }) => token === machine!.token));
  }

  async list(): Promise<readonly Instance[]> {
    await this.#gates.pass('list');
    return this.#listed().filter(({ state }) => state !== 'terminated');
  }

  async terminate(instanceIds: readonly string[]): Promise<readonly string[]> {
    await this.#gates.pass('terminate');
    for (const made of this.#made.values()) {
      if (instanceIds.includes(made.instanceId)) made.terminated = true;
    }
    return [];
  }

  async consoleOutput(): Promise<string> {
    return '';
  }

  #make({ machine }: RunParameters): RunOutcome {
    const known = this.#made.get(machine.token);
    if (known?.terminated) return { kind: 'terminated', message: 'IdempotentInstanceTerminated' };
    const made = known ?? {
      instanceId: `i-${this.#made.size + 1}`,
      machine,
      madeAtMs: this.#gates.clock.now(),
      terminated: false,
    };
    this.#made.set(machine.token, made);
    return { kind: 'instance', instance: toInstance(made) };
  }

  #listed(): Instance[] {
    const nowMs = this.#gates.clock.now();
    return [...this.#made.values()].filter(({ madeAtMs }) => nowMs >= madeAtMs + LAG_MS).map(toInstance);
  }
}

function toInstance({ instanceId, machine, terminated }: ModelInstance): Instance {
  return { instanceId, machine, state: terminated ? 'terminated' : 'running' };
}
