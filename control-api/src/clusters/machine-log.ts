import type { Compute } from '@skep/host';
import type { MachineRow } from '../decisions/state/rows.ts';
import { type Launcher, machineRef } from '../ports/launcher.ts';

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
