/** Lets a command that stops programs say whether they have ended in time. */

import {
  type ClusterEvent,
  describeFailedPreStop,
  describeKills,
  formatMachineId,
  type MachineId,
  programTimesOf,
  runsProgram,
} from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { sleep } from '@skep/host/timing';
import type { Context } from '../../basics/context.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { UpdateTarget } from './update.ts';

const POLL_MS = 250;
const PAGE = 1_000;
/** Time for the runner to confirm the end of a machine, after the grace period of its program. */
const MARGIN_MS = 15_000;

/** Waits until the programs among these machines are gone, or their grace period is over. Warns of each one that was killed. */
export async function awaitProgramStops(
  { host: { clock }, interrupts, output }: Context,
  { api, cluster }: UpdateTarget,
  machines: readonly MachineId[],
): Promise<void> {
  const stopping = new Set(machines.map(formatMachineId).filter(runsProgram));
  if (stopping.size === 0) return;
  output.note(`Waiting for ${shortList([...stopping])} to stop.`);
  const params = { cluster };
  const { spec } = await api.getCluster({ params });
  const untilMs = clock.now() + programTimesOf(spec).stopMs + MARGIN_MS;
  const troubles = new Map([...stopping].map((name) => [name, new Set<string>()]));
  let after = 0;
  while (stopping.size > 0 && clock.now() < untilMs) {
    const events = await api.listEvents({ params, query: { after, limit: PAGE } });
    for (const event of events) {
      const { kind, slot, generation, sequence } = event;
      const name = `${slot}@${generation}`;
      after = sequence;
      const trouble = troubleOfStop(name, event);
      if (trouble !== undefined) troubles.get(name)?.add(trouble);
      // Those belonged to an earlier restart.
      if (kind === 'program-started') troubles.get(name)?.clear();
      if (kind === 'generation-gone') stopping.delete(name);
    }
    if (events.length < PAGE && stopping.size > 0) await sleep(clock, POLL_MS, interrupts.signal);
  }
  for (const trouble of [...troubles.values()].flatMap((own) => [...own])) output.note(trouble);
}

/** The warning for an event that shows a stop which was not as graceful as planned. */
export function troubleOfStop(name: string, { kind, data }: ClusterEvent): string | undefined {
  if (kind === 'program-killed') return describeKills([name]);
  return kind === 'pre-stop-failed' ? printable(describeFailedPreStop(name, data.message)) : undefined;
}
