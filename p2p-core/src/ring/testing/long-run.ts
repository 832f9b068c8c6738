/**
 * Measures the failure detector's false positives over many simulated node-hours. No node dies in these runs,
 * so every declared death (verdict) and every redeployment is a mistake.
 */
import type { RingTiming } from '../timing.ts';
import { World } from './world.ts';

export interface LongRunOptions {
  readonly members: number;
  readonly seed: number;
  readonly nodeHours: number;
  /** Fraction of datagrams lost, from 0 to 1. @default 0 */
  readonly loss?: number;
  /** One-way latency. @default 25 */
  readonly latencyMs?: number;
  /** Pauses one random node for `forMs`, once every `everyMs`. */
  readonly pauses?: { readonly everyMs: number; readonly forMs: number };
  /**
   * Number of CPU-starved nodes. They pause for 0.9 s of each second, and their timers take ten times as
   * long. @default 0
   */
  readonly starved?: number;
  readonly timing?: Partial<RingTiming>;
}

export interface FalseVerdicts {
  /** Simulated node-hours. May slightly exceed the requested number. */
  readonly nodeHours: number;
  /** Number of `member-dead` events, summed over all nodes. */
  readonly verdicts: number;
  /** Number of accepted redeployment requests. */
  readonly replacements: number;
  readonly suspicions: number;
  /** Number of leader changes after the first election. */
  readonly elections: number;
  /** Virtual time of the first verdict. */
  readonly firstVerdictMs: number | undefined;
}

const STARVED_FACTOR = 10;
const LEASE_MS = 5_000;
const HOUR_MS = 3_600_000;
const SLICE_MS = 1_000;
const STARVED_MS = 900;

/** Simulates one ring for `nodeHours` and counts its mistakes. */
export function falseVerdicts(options: LongRunOptions): FalseVerdicts {
  const { members, seed, pauses, starved = 0, latencyMs = 25 } = options;
  const slots = Array.from({ length: members }, (_, index) => `bootstrap-${index + 1}`);
  const starvedSlots = slots.slice(0, starved);
  const counts = { verdicts: 0, suspicions: 0, elections: -1 };
  let firstVerdictMs: number | undefined;
  const world: World = new World({
    seed,
    slots,
    latencyMs: [latencyMs, latencyMs],
    loss: options.loss ?? 0,
    leaseMs: LEASE_MS,
    timing: options.timing ?? {},
    slowTimers: new Map(starvedSlots.map((slot) => [slot, STARVED_FACTOR])),
    onEvent: ({ event }) => {
      if (event.type === 'member-suspected') counts.suspicions += 1;
      else if (event.type === 'lease-granted') counts.elections += 1;
      else if (event.type === 'member-dead') {
        counts.verdicts += 1;
        firstVerdictMs ??= world.nowMs;
      }
    },
  });
  const durationMs = (options.nodeHours * HOUR_MS) / members;
  let nextPauseMs = pauses?.everyMs ?? Number.POSITIVE_INFINITY;
  while (world.nowMs < durationMs) {
    for (const slot of starvedSlots) world.pause(slot, STARVED_MS);
    world.run(Math.min(SLICE_MS, Math.max(1, nextPauseMs - world.nowMs)));
    if (pauses === undefined || world.nowMs < nextPauseMs) continue;
    nextPauseMs += pauses.everyMs;
    world.pause(slots[Math.floor(world.random() * members)]!, pauses.forMs);
  }
  const nodeHours = (world.nowMs * members) / HOUR_MS;
  return { nodeHours, ...counts, replacements: world.asked.length, firstVerdictMs };
}
