/** Lets a command that stops programs say whether they have ended in time. */
import { describeKills, formatMachineId, type MachineId, programTimesOf, runsProgram } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { sleep } from '@skep/host/timing';
import type { Context } from '../../basics/context.ts';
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
  const awaited = new Set(stopping);
  const killed = new Set<string>();
  let after = 0;
  while (stopping.size > 0 && clock.now() < untilMs) {
    const events = await api.listEvents({ params, query: { after, limit: PAGE } });
    for (const { kind, slot, generation, sequence } of events) {
      const name = `${slot}@${generation}`;
      after = sequence;
      if (kind === 'program-killed') killed.add(name);
      // That kill belonged to an earlier restart.
      if (kind === 'program-started') killed.delete(name);
      if (kind === 'generation-gone') stopping.delete(name);
    }
    if (events.length < PAGE && stopping.size > 0) await sleep(clock, POLL_MS, interrupts.signal);
  }
  for (const name of killed.intersection(awaited)) output.note(describeKills([name]));
}
