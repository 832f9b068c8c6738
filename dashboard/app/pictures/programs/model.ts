/** A cluster of programs at one moment: the state of each node, the traffic between them, and a headline. */
import type { WorkloadCounts } from '@skep/contract';
import { describeStates } from '@skep/contract/cluster/node-status';
import { runsProgram } from '@skep/contract/cluster/roles';
import { failuresOf, flagsOf, nodeRowsOf } from '@skep/contract/events/node-rows';
import type { Story } from '@skep/contract/events/story';
import { stateDuring } from '@skep/contract/faults/kinds';
import { firstLineOf } from '@skep/contract/words';
import { countOf, formatDuration } from '../../model/format.ts';
import { adviceOn, type Words } from '../../model/headline.ts';
import { faultLabel } from '../../model/lines.ts';
import type { Moment } from '../../model/moment.ts';
import type { Recording } from '../../model/recording.ts';
import { cached } from '../shared.ts';

export interface Link {
  readonly ends: readonly [string, string];
  /** The sum of both directions. It is 0 for a link that a partition has cut. */
  readonly bytesPerSecond: number;
}

const rowsOfStory = cached((story: Story, { events, statuses }: Recording) =>
  nodeRowsOf(events, story, statuses),
);
export const rowsOf = (recording: Recording) => rowsOfStory(recording.story, recording);

export const programsOf = ({ nodes }: Moment) => nodes.filter(({ slot }) => runsProgram(slot));

function trafficAt({ traffic }: Recording, timeMs: number): Map<string, number> {
  const rates = new Map<string, number>();
  for (const [from, bySlot] of traffic.lines)
    for (const to of bySlot.keys()) {
      const [key, rate] = [[from, to].sort().join(), traffic.at(from, to, timeMs)];
      if (rate) rates.set(key, (rates.get(key) ?? 0) + rate);
    }
  return rates;
}

/** The busiest link comes first. A link is cut if it carried data until a fault separated its ends. */
export const linksAt = cached(({ timeMs, faults }: Moment, recording: Recording): Link[] => {
  const rates = trafficAt(recording, timeMs);
  for (const fault of faults.filter((each) => stateDuring(each) === 'cut off'))
    for (const key of trafficAt(recording, fault.fromMs).keys())
      if (!rates.has(key) && separates(fault, key.split(','))) rates.set(key, 0);
  return [...rates]
    .map(([key, bytesPerSecond]) => ({ ends: key.split(',') as [string, string], bytesPerSecond }))
    .sort((one, other) => other.bytesPerSecond - one.bytesPerSecond);
});

function separates({ kind, slots }: Story['faults'][number], ends: readonly string[]): boolean {
  const count = ends.filter((slot) => slots.includes(slot)).length;
  // Only a partition spares the links among its own nodes.
  return kind === 'partition' ? count === 1 : count > 0;
}

function listOf(slots: readonly string[]): string {
  return slots.length > 3 ? `${slots.length} nodes` : new Intl.ListFormat('en').format(slots);
}

/** The counts of all nodes, including those that have left. */
function workloadWords({ workload }: Recording, timeMs: number): string[] {
  const total = (name: keyof WorkloadCounts) =>
    [...(workload.lines.get(name)?.keys() ?? [])].reduce(
      (sum, slot) => sum + (workload.at(name, slot, timeMs) ?? 0),
      0,
    );
  const [acknowledged, unknown, reads] = [total('acknowledged'), total('unknown'), total('reads')];
  if (acknowledged + unknown + reads === 0) return [];
  return [
    `Workload: ${countOf(acknowledged, 'add')} acknowledged, ${unknown} unknown, ${countOf(reads, 'read')}.`,
  ];
}

export function wordsOf(moment: Moment, recording: Recording): Words {
  const { timeMs, faults, isDeleting } = moment;
  const nodes = programsOf(moment);
  if (isDeleting) return ['The cluster is shutting down.'];
  const others = nodes.filter(({ state }) => state !== 'serving');
  const troubles = describeStates(others, listOf).map((clause) => `${clause}.`);
  const state =
    troubles.join(' ') ||
    `${nodes.length === 1 ? 'The program runs' : `All ${countOf(nodes.length, 'program')} run`}.`;
  const flags = flagsOf(recording.readings).flatMap((name) => {
    const slots = nodes
      .map(({ slot }) => slot)
      .filter((slot) => recording.readings.at(name, slot, timeMs) === 1);
    return slots.length === 0 ? [] : `${name} is 1 on ${listOf(slots)}.`;
  });
  const ends = faults
    .slice(-2)
    .map((fault) => `${faultLabel(fault)}, ${formatDuration(fault.untilMs - timeMs)} left.`);
  const background = [adviceOn(others), ...workloadWords(recording, timeMs), ...ends, ...flags.slice(0, 3)];
  const [failure] = failuresOf(recording.outcomes, recording.endMs).filter(({ atMs }) => atMs <= timeMs);
  if (failure === undefined) return [state, ...background];
  return [
    `The expectation “${failure.expectation}” is broken.`,
    `${firstLineOf(failure.detail).replace(/\.$/, '')}.`,
    state,
    ...background,
  ];
}
