import { withoutQuotedLog } from '@skep/contract/cluster/failure-reason';
import { agentLinesOf, withoutColours } from '@skep/contract/cluster/log-lines';
import { messageOf } from '@skep/contract/unknown-values';
import type { Compute } from '@skep/host';
import type { MachineRow } from '../decisions/state/rows.ts';
import { type Launcher, machineRef } from '../ports/launcher.ts';

const END_BYTES = 4_000;

/** Returns the last `tailBytes` of a machine's log. Rejects with the launcher's errors. */
export async function readMachineLog(
  { host, launcher }: { host: { compute: Compute }; launcher: Launcher },
  clusterUid: string,
  machine: MachineRow,
  tailBytes: number,
): Promise<string> {
  const read = (attempt: number) =>
    launcher.logs(machineRef(host.compute, { ...machine, clusterUid, attempt }), tailBytes);
  // Until an attempt joins, the log of the failed attempt before it explains more.
  const failed = machine.tokenSha256 ? 0 : (machine.failedStarts?.attempt ?? machine.attempt - 1);
  return (failed > 0 && (await read(failed))) || (await read(machine.attempt));
}

/** The end of a machine's log as plain text, without the earlier starts of its program. Each line appears once. Never rejects. */
export async function readLatestStart(
  components: Parameters<typeof readMachineLog>[0],
  clusterUid: string,
  machine: MachineRow,
): Promise<string> {
  try {
    const log = await readMachineLog(components, clusterUid, machine, END_BYTES);
    const lines = agentLinesOf(log, 0).map(({ text }) => withoutQuotedLog(withoutColours(text)));
    const isCut = new TextEncoder().encode(log).length >= END_BYTES && lines.length > 1;
    const startAt = lines.findLastIndex((line) => line.startsWith('skep: program-started'));
    const own = lines.slice(Math.max(startAt, isCut ? 1 : 0));
    return own.filter((line, index) => own.lastIndexOf(line) === index).join('\n');
  } catch (error) {
    return `The log could not be read: ${messageOf(error)}`;
  }
}
