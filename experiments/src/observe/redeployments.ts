/** Splits each redeployment into its steps, from the cluster's journal. */
import type { FaultRecord, RedeploymentRecord, RunEvent } from '@skep/contract';

const kinds = new Set([
  'node-dead',
  'member-dead',
  'lease-granted',
  'redeployment-accepted',
  'node-joined',
  'node-serving',
]);

export class RedeploymentLog {
  readonly #events: RunEvent[] = [];

  /** `atMs` is the time at which the event happened. Events of the startup are ignored. */
  observe(event: RunEvent): void {
    if (event.atMs > 0 && kinds.has(event.kind)) this.#events.push(event);
  }

  /** The number of leases that ring members won. The watchdog's leases have no slot. */
  get elections(): number {
    return this.#times(({ kind, slot }) => kind === 'lease-granted' && slot !== undefined).length;
  }

  records(faults: readonly FaultRecord[]): RedeploymentRecord[] {
    return this.#events
      .filter(({ kind }) => kind === 'redeployment-accepted')
      .map(({ slot, generation, atMs }) => this.#record(slot!, generation!, atMs, faults));
  }

  #record(
    slot: string,
    generation: number,
    acceptedMs: number,
    faults: readonly FaultRecord[],
  ): RedeploymentRecord {
    const timesOf = (kind: string, machine: number) =>
      this.#times((event) => event.kind === kind && event.slot === slot && event.generation === machine);
    const old = generation - 1;
    const [bornMs = 0] = timesOf('redeployment-accepted', old);
    const [exitedMs = Infinity] = timesOf('node-dead', old);
    const knownMs = Math.min(exitedMs, acceptedMs);
    const cause = faults.findLast(
      ({ nodes, atMs, forMs }) => nodes.includes(slot) && atMs <= knownMs && atMs + forMs >= bornMs,
    );
    const hitMs = Math.max(bornMs, cause?.atMs ?? 0);
    const verdicts = this.#times(
      ({ kind, data, atMs }) => kind === 'member-dead' && data.member === `${slot}@${old}` && atMs >= hitMs,
    );
    const detectedMs = Math.min(knownMs, ...verdicts);
    const electedMs = Math.max(
      detectedMs,
      ...this.#times(({ kind, atMs }) => kind === 'lease-granted' && atMs <= acceptedMs),
    );
    const joinedMs = timesOf('node-joined', generation).at(-1);
    const servingMs = timesOf('node-serving', generation).at(-1);
    const atMs = cause === undefined ? detectedMs : hitMs;
    return {
      slot,
      generation,
      atMs,
      detectMs: detectedMs - atMs,
      electMs: electedMs - detectedMs,
      ...(joinedMs === undefined ? {} : { replaceMs: joinedMs - electedMs }),
      ...(joinedMs === undefined || servingMs === undefined ? {} : { joinMs: servingMs - joinedMs }),
    };
  }

  #times(matches: (event: RunEvent) => boolean): number[] {
    return this.#events.filter(matches).map(({ atMs }) => atMs);
  }
}
