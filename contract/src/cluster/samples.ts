/** The history of the nodes' byte counters. Callers compute rates from it, because reported rates lag. */
import * as z from 'zod';
import { InfoHash, SlotName } from './identity.ts';

export const Sample = z
  .object({
    slot: SlotName,
    infoHash: InfoHash,
    sinceMs: z.number().describe('The counters began to change at this time. Before, they stood still.'),
    atMs: z.number().describe('The time of the values, by the control API’s clock. No two samples share it.'),
    haveBytes: z.number(),
    downloadedBytes: z.number().describe('It can fall when the slot gets a new machine.'),
    uploadedBytes: z.number().describe('It can fall when the slot gets a new machine.'),
    dropped: z.literal(true).optional().describe('The node no longer holds the torrent.'),
  })
  .meta({ id: 'Sample', description: 'The counters of one torrent on one node.' });
export type Sample = z.infer<typeof Sample>;

const seriesOf = ({ slot, infoHash }: Pick<Sample, 'slot' | 'infoHash'>): string => `${slot} ${infoHash}`;

/**
 * Keeps the last sample of each node and torrent in each step of time. `stepAt` returns the length of the step
 * in milliseconds, or 0 to keep the sample. The samples must be in order of time.
 */
export function thinSamples(samples: readonly Sample[], stepAt: (atMs: number) => number): Sample[] {
  const kept: (Sample | undefined)[] = [];
  const newest = new Map<string, number>();
  for (let sample of samples) {
    const series = seriesOf(sample);
    const place = newest.get(series) ?? -1;
    const before = kept[place];
    const stepMs = stepAt(sample.atMs);
    if (before && stepMs > 0 && Math.floor(before.atMs / stepMs) === Math.floor(sample.atMs / stepMs)) {
      kept[place] = undefined;
      sample = { ...sample, sinceMs: before.sinceMs };
    }
    newest.set(series, kept.push(sample) - 1);
  }
  return kept.filter((sample) => sample !== undefined);
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const WEEK_MS = 7 * 24 * HOUR_MS;

/**
 * Keeps all samples of the last hour, one a minute for the last week, and the newest older one. If more than `max`
 * remain, it uses longer steps, first for old samples. Each node and torrent always keeps its newest sample.
 */
export function compactSamples(samples: readonly Sample[], nowMs: number, max: number): Sample[] {
  let kept = thinSamples(samples, (atMs) =>
    nowMs - atMs > WEEK_MS ? Infinity : nowMs - atMs > HOUR_MS ? MINUTE_MS : 0,
  );
  // A step grows with the sample's age. Powers of two keep the steps aligned between calls.
  for (let stepPerAge = 1 / 1_024; kept.length > max && stepPerAge < 1_024; stepPerAge *= 2)
    kept = thinSamples(
      kept,
      (atMs) => 2 ** (32 - Math.clz32(Math.min(2 ** 31, stepPerAge * (nowMs - atMs)))),
    );
  return kept;
}
