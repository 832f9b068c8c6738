/** Tells the run whether a fault on ports has met a packet. If none has, the fault had no effect, for example after a typo. */
import type { Command, PathConditions } from '@skep/contract';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import type { KernelTarget } from '@skep/linux';
import type { MachineContext, Service } from '../ports/service.ts';

/** Each look starts a process, and most nodes of a large cluster may never send such a packet. */
const looks: Backoff = { firstMs: 500, maxMs: 8_000 };

export function createPortFaultService(
  { host: { clock }, emit, reportNow }: MachineContext,
  kernel: KernelTarget,
): Service {
  /** The faults of the latest command, by their id. Each aborts when it is no longer listed. */
  const known = new Map<string, AbortController>();

  async function watch(fault: string, paths: readonly PathConditions[], endMs: number, signal: AbortSignal) {
    const counter = await kernel.countSent(fault, paths);
    let packets = 0;
    let count = 0;
    do {
      const waitMs = Math.min(backoffMs(looks, count), Math.max(0, endMs - clock.now()));
      await sleep(clock, Math.ceil(waitMs), signal).catch(() => undefined);
      packets = await counter.read();
      count += 1;
    } while (packets === 0 && clock.now() < endMs && !signal.aborted);
    if (packets > 0) {
      emit({ kind: 'fault-matched', data: { fault } });
      reportNow();
    }
    await counter.close();
  }

  function apply(commands: readonly Command[]): void {
    const faults = commands.find((each) => each.kind === 'set-conditions')?.faults ?? [];
    for (const [id, end] of known) {
      if (faults.some((fault) => fault.id === id)) continue;
      end.abort();
      known.delete(id);
    }
    for (const { id, conditions, forMs, ageMs } of faults) {
      if (known.has(id) || !conditions.paths?.some(({ ports }) => ports)) continue;
      const end = new AbortController();
      known.set(id, end);
      // `kernel.lost` reports a failure.
      watch(id, conditions.paths, clock.now() + forMs - ageMs, end.signal).catch(() => undefined);
    }
  }

  return { apply, close: () => apply([]) };
}
