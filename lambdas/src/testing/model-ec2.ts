/**
 * A model of EC2 with delayed listings. The schedule decides whether a call succeeds, is rejected, loses its
 * response or takes effect after its timeout. Like EC2 Fleet, it repeats the first result of a fleet's token,
 * even if that was a failure or the instance has been terminated.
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
export const LAG_MS = 15_000;
export const LATE_MS = 10_000;

export type CallBehaviour =
  | 'answered'
  | 'response lost'
  | 'applied late'
  | 'no capacity'
  | 'no quota'
  | 'throttled';

export class ModelEc2 implements InstanceRuns, Instances {
  readonly #gates: Gates;
  readonly #behaviours: readonly CallBehaviour[];
  readonly #made: ModelInstance[] = [];
  readonly #failedFleets = new Map<string, RunOutcome>();
  #calls = 0;

  constructor(gates: Gates, behaviours: readonly CallBehaviour[]) {
    this.#gates = gates;
    this.#behaviours = behaviours;
  }

  /** The tokens of all instances that were ever created. */
  tokens(): string[] {
    return this.#made.map(({ machine }) => machine.token);
  }

  /** Ids of all running instances, including those not listed yet. */
  living(): string[] {
    return this.#made.filter(({ terminated }) => !terminated).map(({ instanceId }) => instanceId);
  }

  async run(parameters: RunParameters, timeoutMs: number): Promise<RunOutcome> {
    await this.#gates.pass('run');
    // Only the first two calls can fail, which limits the number of schedules.
    const behaviour =
      this.#calls < 2 ? this.#behaviours[this.#gates.choose(this.#behaviours.length)]! : 'answered';
    this.#calls += 1;
    if (behaviour === 'no capacity' || behaviour === 'no quota')
      return this.#fail(parameters, {
        kind: behaviour === 'no quota' ? 'refused' : 'no-capacity',
        message: behaviour,
      });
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
    for (const made of this.#made) {
      if (instanceIds.includes(made.instanceId)) made.terminated = true;
    }
    return [];
  }

  async consoleOutput(): Promise<string> {
    return '';
  }

  #fail(parameters: RunParameters, failure: RunOutcome): RunOutcome {
    if (parameters.address !== undefined) return failure;
    const { token } = parameters.machine;
    if (!this.tokens().includes(token) && !this.#failedFleets.has(token))
      this.#failedFleets.set(token, failure);
    return this.#make(parameters);
  }

  #make({ machine, address }: RunParameters): RunOutcome {
    const failed = this.#failedFleets.get(machine.token);
    if (failed !== undefined) return failed;
    let made = this.#made.find((each) => each.machine.token === machine.token);
    if (made === undefined) {
      made = {
        instanceId: `i-${this.#made.length + 1}`,
        machine,
        madeAtMs: this.#gates.clock.now(),
        terminated: false,
      };
      this.#made.push(made);
    }
    if (address !== undefined && made.terminated)
      return { kind: 'terminated', message: 'IdempotentInstanceTerminated' };
    return { kind: 'instance', instance: { instanceId: made.instanceId, machine, state: 'pending' } };
  }

  #listed(): Instance[] {
    const nowMs = this.#gates.clock.now();
    return this.#made.filter(({ madeAtMs }) => nowMs >= madeAtMs + LAG_MS).map(toInstance);
  }
}

function toInstance({ instanceId, machine, terminated }: ModelInstance): Instance {
  return {
    instanceId,
    machine,
    host: `10.0.16.${instanceId.slice(2)}`,
    state: terminated ? 'terminated' : 'running',
  };
}
