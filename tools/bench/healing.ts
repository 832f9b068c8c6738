/**
 * Measures how fast a ring heals and how much traffic it sends. Real bootstrap nodes run in virtual time with
 * 50 ms round trips, and each seed is one run with one fault. Also prints memberlist's results on the same
 * network, and figures published for other systems.
 *
 * `node tools/bench/healing.ts [--members N] [--seeds K] [--fault NAME] [--no-anchors] [--json]`
 * Defaults: 5, 20 and 100 members, 20 seeds, all faults. `--no-anchors` skips memberlist.
 *
 * `node tools/bench/healing.ts --curve [--members N] [--seeds K] [--hours H] [--json]`
 * Compares grace periods. Defaults: 5 members, 3 seeds, 100 node-hours.
 */
import { parseArgs } from 'node:util';
import { Memberlist } from './baselines/memberlist.ts';
import { published } from './baselines/published.ts';
import { type CurvePoint, curvePoint, describeCurve, gracePeriodsMs } from './healing/curve.ts';
import { percentile } from './healing/percentiles.ts';
import { type FaultName, faultNames, type Round, runRound } from './healing/round.ts';
import type { TrafficFigures } from './healing/traffic.ts';

const LATENCY_MS = 25;

/** Time of each event in ms since the fault. Absent if the event did not happen. */
type Times = { readonly [time in Time]?: number | undefined };

interface Summary {
  readonly of: 'skep' | 'memberlist';
  readonly members: number;
  readonly fault: FaultName;
  /** The error that stopped the measurement. */
  readonly failure?: string;
  readonly rounds: readonly (Times & Pick<Round, 'atRest' | 'whileHealing'>)[];
  /** Number of healthy nodes that were replaced (Skep) or declared dead (memberlist). */
  readonly falsePositives: number;
  /** CPU time per virtual second. */
  readonly cpuMsPerSecond?: number;
}

async function measure(members: number, fault: FaultName, seeds: number): Promise<Summary> {
  const rounds: Round[] = [];
  let failure: string | undefined;
  for (let seed = 1; seed <= seeds && failure === undefined; seed++) {
    try {
      rounds.push(await runRound(fault, { seed, members, latencyMs: LATENCY_MS }));
    } catch (error) {
      failure = error instanceof Error ? error.message : String(error);
    }
  }
  const falsePositives = rounds.reduce((total, round) => total + round.falseReplacements, 0);
  const cpus = rounds.map(({ cpuMsPerSecond }) => cpuMsPerSecond);
  return {
    of: 'skep',
    members,
    fault,
    ...(failure === undefined ? {} : { failure }),
    rounds,
    falsePositives,
    ...(cpus.length === 0 ? {} : { cpuMsPerSecond: percentile(cpus, 0.5)! }),
  };
}

/** Skips the leader faults, because memberlist has no leader. */
function measureMemberlist(
  memberlist: Memberlist,
  members: number,
  fault: FaultName,
  seeds: number,
): Summary[] {
  if (fault !== 'kill' && fault !== 'silence') return [];
  const rounds = memberlist.runWithFault(fault, { members, rounds: seeds });
  const falsePositives = rounds.reduce((total, { falseDeaths }) => total + falseDeaths, 0);
  return [{ of: 'memberlist', members, fault, rounds, falsePositives }];
}

type Time = 'suspectedMs' | 'agreedMs' | 'electedMs' | 'leadsMs' | 'acceptedMs' | 'replacedMs';
const times: readonly (readonly [title: string, time: Time])[] = [
  ['suspected', 'suspectedMs'],
  ['agreed dead', 'agreedMs'],
  ['elected', 'electedMs'],
  ['leads', 'leadsMs'],
  ['accepted', 'acceptedMs'],
  ['replaced', 'replacedMs'],
];

function describe({ of, members, fault, failure, rounds, falsePositives, cpuMsPerSecond }: Summary): string {
  const lines = [`\n## ${of}: ${members} members, ${fault}: ${rounds.length} runs`];
  if (failure !== undefined) lines.push(`  could not run: ${failure}`);
  if (rounds.length === 0) return lines.join('\n');
  for (const [title, time] of times) {
    const values = rounds.flatMap((round) => round[time] ?? []);
    if (values.length === 0) continue;
    const [p50, p99] = [0.5, 0.99].map((share) => `${Math.round(percentile(values, share)!)} ms`);
    const missing = rounds.length - values.length;
    const never = missing === 0 ? '' : `, did not happen in ${missing} runs`;
    lines.push(`  ${title.padEnd(12)} p50 ${p50!.padStart(9)}   p99 ${p99!.padStart(9)}${never}`);
  }
  if (falsePositives > 0) lines.push(`  healthy nodes treated as dead: ${falsePositives}`);
  lines.push(`  at rest      ${describeTraffic(rounds.map(({ atRest }) => atRest))}`);
  lines.push(`  healing      ${describeTraffic(rounds.map(({ whileHealing }) => whileHealing))}`);
  if (cpuMsPerSecond !== undefined)
    lines.push(`  CPU          ${cpuMsPerSecond.toFixed(0)} ms per virtual second`);
  return lines.join('\n');
}

function describeTraffic(figures: readonly TrafficFigures[]): string {
  const median = (of: (figure: TrafficFigures) => number) =>
    Math.round(percentile(figures.map(of), 0.5)!).toLocaleString('en-US');
  const peak = Math.max(...figures.map(({ peakBytesPerSecond }) => peakBytesPerSecond));
  return (
    `${median((figure) => figure.bytesPerSecond)} B/s and ${median((figure) => figure.packetsPerSecond)} packets/s per node; ` +
    `busiest node ${median((figure) => figure.maxBytesPerSecond)} B/s and ${median((figure) => figure.maxPacketsPerSecond)} packets/s, ` +
    `${Math.round(peak).toLocaleString('en-US')} B in the peak second`
  );
}

async function reportRounds(
  sizes: readonly number[],
  faults: readonly FaultName[],
  seeds: number,
): Promise<void> {
  const memberlist = values['no-anchors'] ? 'memberlist: skipped' : Memberlist.build();
  const summaries: Summary[] = [];
  for (const members of sizes) {
    for (const fault of faults) {
      const ours = await measure(members, fault, seeds);
      const theirs =
        typeof memberlist === 'string' ? [] : measureMemberlist(memberlist, members, fault, seeds);
      summaries.push(ours, ...theirs);
      if (!values.json) for (const summary of [ours, ...theirs]) console.log(describe(summary));
    }
  }
  if (typeof memberlist !== 'string') memberlist.remove();
  if (values.json) {
    console.log(JSON.stringify({ latencyMs: LATENCY_MS, summaries, published }, null, 2));
    return;
  }
  if (typeof memberlist === 'string') console.log(`\n${memberlist}`);
  console.log('\n## published');
  for (const { name, summary, source } of published) console.log(`  ${name}: ${summary}\n    ${source}`);
}

async function reportCurve(members: number, seeds: number, nodeHours: number): Promise<void> {
  const points: CurvePoint[] = [];
  for (const graceMs of gracePeriodsMs) {
    points.push(await curvePoint(graceMs, { members, nodeHours, seeds, latencyMs: LATENCY_MS }));
  }
  if (values.json) console.log(JSON.stringify({ latencyMs: LATENCY_MS, points }, null, 2));
  else
    console.log(
      `\n## grace period, ${members} members: time to replace a silent node, and requests to replace live nodes\n\n${describeCurve(points)}`,
    );
}

const { values } = parseArgs({
  options: {
    members: { type: 'string' },
    seeds: { type: 'string' },
    fault: { type: 'string' },
    curve: { type: 'boolean', default: false },
    hours: { type: 'string', default: '100' },
    'no-anchors': { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});
const faults = faultNames.filter((name) => values.fault === undefined || values.fault === name);
const sizes = values.members === undefined ? undefined : [Number(values.members)];
const seeds = Number(values.seeds ?? (values.curve ? 3 : 20));
const hours = Number(values.hours);
if (faults.length === 0 || !(sizes ?? [1]).every((size) => size >= 1) || !(seeds >= 1 && hours > 0)) {
  console.error(
    `--members and --seeds must be at least 1, --hours must be positive, and --fault must be one of ${faultNames.join(', ')}.`,
  );
  process.exit(2);
}
if (values.curve) await reportCurve(sizes?.[0] ?? 5, seeds, hours);
else await reportRounds(sizes ?? [5, 20, 100], faults, seeds);
