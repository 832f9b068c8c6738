/** Injects one fault into a simulated ring, and reads the healing times from the logs and the journal. */
import { RandomStream } from '@skep/sim';
import type { TrafficFigures } from './traffic.ts';
import { type LogEntry, RingWorld, type RingWorldOptions } from './world.ts';

/**
 * - `kill`: a follower crashes, and the launcher sees it exit.
 * - `silence`: a follower is cut off from the network.
 * - `leader`: the leader crashes.
 * - `transfer`: the leader stops gracefully and hands over its leadership.
 */
export const faultNames = ['kill', 'silence', 'leader', 'transfer'] as const;
export type FaultName = (typeof faultNames)[number];

/** Times are in ms since the fault, and are undefined if the event did not happen. */
export interface Round {
  /** The first survivor suspects the victim or declares it dead. */
  readonly suspectedMs: number | undefined;
  /** The last survivor declares the victim dead, or adopts a ring configuration without it. */
  readonly agreedMs: number | undefined;
  /** A survivor is elected. Set only if the victim was the leader. */
  readonly electedMs: number | undefined;
  /** The new leader gets the lease. */
  readonly leadsMs: number | undefined;
  /** The control API accepts the redeployment, which ends the victim's authority. */
  readonly acceptedMs: number | undefined;
  /** The replacement is serving. */
  readonly replacedMs: number | undefined;
  /** Number of healthy machines that were replaced. */
  readonly falseReplacements: number;
  readonly atRest: TrafficFigures;
  readonly whileHealing: TrafficFigures;
  /** CPU time of the whole simulation per virtual second. */
  readonly cpuMsPerSecond: number;
}

const SETTLE_MS = 5_000;
const REST_MS = 10_000;
const LIMIT_MS = 60_000;
const POLL_MS = 500;
const AFTER_MS = 2_000;
/** Measure traffic for at least a second, so that per-second rates are meaningful. */
const MIN_WINDOW_MS = 1_000;

export async function runRound(fault: FaultName, options: RingWorldOptions): Promise<Round> {
  const ring = await RingWorld.start(options);
  const random = new RandomStream(options.seed, 'benchmark');
  const cpu = process.cpuUsage();
  const cpuFromMs = ring.nowMs;
  await ring.advance(SETTLE_MS);
  const restFromMs = ring.nowMs;
  // The random delay keeps the fault from lining up with the probe interval.
  await ring.advance(REST_MS + random.between(0, 1_000));
  const faultMs = ring.nowMs;
  const atRest = ring.traffic.between(restFromMs, faultMs);

  const leader = await ring.leader();
  const followers = ring.machines().filter(({ ref }) => ref.slot !== leader);
  const targetsLeader = fault === 'leader' || fault === 'transfer';
  const victim = targetsLeader
    ? ring.machineIn(leader)
    : followers[Math.floor(random.float() * followers.length)]!;
  const { slot } = victim.ref;
  const fromMs = ring.nowMs;
  if (fault === 'silence') ring.cutOff(victim);
  else if (fault === 'transfer') ring.fleet.terminate(victim);
  else ring.fleet.crash(victim, 'process');
  const replacedMs = await replacement(ring, slot, fromMs);
  await ring.advance(AFTER_MS);

  const { user, system } = process.cpuUsage(cpu);
  const since = (atMs: number | undefined) => (atMs === undefined ? undefined : atMs - fromMs);
  const events = (await ring.events()).filter(({ virtualMs }) => virtualMs >= fromMs);
  const accepted = events.filter(({ kind }) => kind === 'redeployment-accepted');
  const logged = ring.logged(fromMs).filter((entry) => entry.slot !== slot);
  const name = `${slot}@1`;
  const held = logged.filter(
    ({ message, fields }) =>
      (message === 'member-suspected' || message === 'member-dead') && fields.member === name,
  );
  const first = (message: string) => earliest(logged.filter((entry) => entry.message === message));
  // The first ring version without the victim. Versions start at 1, and each redeployment adds 1.
  const versionWithout = 2 + accepted.findIndex((event) => event.slot === slot);
  return {
    suspectedMs: since(earliest(held)),
    agreedMs: since(agreement(logged, options.members - 1, name, versionWithout)),
    electedMs: targetsLeader ? since(first('elected')) : undefined,
    leadsMs: targetsLeader ? since(first('agent-lease-granted')) : undefined,
    acceptedMs: since(accepted.find((event) => event.slot === slot)?.virtualMs),
    replacedMs: since(replacedMs),
    falseReplacements: accepted.filter((event) => event.slot !== slot).length,
    atRest,
    whileHealing: ring.traffic.between(fromMs, Math.max(replacedMs ?? ring.nowMs, fromMs + MIN_WINDOW_MS)),
    cpuMsPerSecond: (user + system) / (ring.nowMs - cpuFromMs),
  };
}

/** Runs until the slot's next generation is serving. Returns that time, or undefined on timeout. */
async function replacement(ring: RingWorld, slot: string, fromMs: number): Promise<number | undefined> {
  while (ring.nowMs < fromMs + LIMIT_MS) {
    await ring.advance(POLL_MS);
    const serving = (await ring.events()).find(
      (event) => event.kind === 'node-serving' && event.slot === slot && event.virtualMs >= fromMs,
    );
    if (serving !== undefined) return serving.virtualMs;
  }
  return undefined;
}

/** Returns when the last survivor learned that `member` was gone, or undefined if one never did. */
function agreement(
  logged: readonly LogEntry[],
  survivors: number,
  member: string,
  versionWithout: number,
): number | undefined {
  const knewAtMs = new Map<string, number>();
  for (const { slot, atMs, message, fields } of logged) {
    const knows =
      ((message === 'member-dead' || message === 'member-left') && fields.member === member) ||
      (message === 'configuration-adopted' && Number(fields.version) >= versionWithout);
    if (knows) knewAtMs.set(slot, Math.min(atMs, knewAtMs.get(slot) ?? atMs));
  }
  return knewAtMs.size === survivors ? Math.max(...knewAtMs.values()) : undefined;
}

function earliest(entries: readonly LogEntry[]): number | undefined {
  return entries.length === 0 ? undefined : Math.min(...entries.map(({ atMs }) => atMs));
}
