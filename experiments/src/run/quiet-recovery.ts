/**
 * Finds the time at which the adds of a quiet recovery stop. They must go on while the last fault acts, or the run would miss a
 * loss. They must stop before Skep lifts that fault, or one of them could make the store repair itself.
 */
import { faultDurationMs, faultKinds, isFallible, isProgramFault } from '@skep/contract';
import type { LoggedFault } from '../evidence/fault-log.ts';
import type { Monitor } from '../record/monitor.ts';
import type { ActionContext } from './timeline/action-context.ts';

/** The adds stop this long before the fault ends, because the nodes hear of it a little late. */
const MARGIN_MS = 500;
const MIN_DOWN_MS = 2_000;
const POLL_MS = 100;

export interface EndOfAdds {
  readonly fromMs: number;
  /** False if the last fault has ended by itself. */
  readonly isBeforeLift: boolean;
}

export const restartsPrograms = ({ fault }: LoggedFault): boolean =>
  fault.kind === 'restart' || (faultKinds[fault.kind].kills && faultDurationMs(fault) > 0);

/** How long the last fault must keep a program down, so that each other node adds a value meanwhile. `rate` is per second. */
export const timeForAdds = (rate: number, nodes: number): number =>
  Math.max(MIN_DOWN_MS, Math.round((2_000 * nodes) / rate) + MARGIN_MS);

/** Resolves when all faults have taken effect, because only then is their end known. Call it after the last one has begun. */
export async function findEndOfAdds({ monitor, sleep }: ActionContext): Promise<EndOfAdds> {
  const { faults, audit } = monitor;
  do {
    await sleep(POLL_MS);
    await monitor.poll();
    await monitor.readEvents();
  } while (audit.problem === undefined && !faults.all.every((logged) => isEndKnown(logged, monitor)));
  const [last] = faults.all.toSorted((one, other) => other.expectedEndMs - one.expectedEndMs);
  const isBeforeLift = restartsPrograms(last!) || faultDurationMs(last!.fault) > 0;
  const marginMs = Math.min(MARGIN_MS, last!.forMs / 2);
  return { fromMs: Math.max(monitor.now(), last!.expectedEndMs - marginMs), isBeforeLift };
}

function isEndKnown({ fault, id, started, finished }: LoggedFault, { view, audit }: Monitor): boolean {
  if (id === undefined) return false;
  if (!isProgramFault(fault)) return true;
  const hit = view.nodes.filter(({ slot }) => fault.nodes.includes(slot) && !audit.departed.has(slot));
  return hit.every(({ slot, program }) => {
    if (isFallible(fault)) return (faultDurationMs(fault) > 0 ? started : finished).has(slot);
    // A node applies its faults in the order of their ids, and lists only the latest ones.
    return program?.appliedFaults.some((each) => Number(each) >= Number(id)) ?? true;
  });
}
