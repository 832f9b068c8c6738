/** Finds running agents in /proc by their environment variables. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, relative, sep } from 'node:path';
import { identifyProcess, type ProcessIdentity } from '@skep/host/process-identity';

export interface MachineProcess {
  readonly slot: string;
  readonly generation: number;
  readonly attempt: number;
  readonly process: ProcessIdentity;
}

/** Lists agents whose SKEP_CONFIG file is in `directory/<cluster>/<slot>/<generation>.<attempt>/`. */
export function machinesBelow(directory: string): MachineProcess[] {
  return processesWith('SKEP_CONFIG=').flatMap(({ process, value }) => {
    const [, slot, machine, ...rest] = relative(directory, dirname(value)).split(sep);
    const [, generation, attempt] = /^(\d+)\.(\d+)$/.exec(machine ?? '') ?? [];
    if (slot === undefined || attempt === undefined || rest.length > 0) return [];
    return [{ slot, generation: Number(generation), attempt: Number(attempt), process }];
  });
}

/** Lists processes with an environment entry that starts with `prefix`. `value` is the rest of the entry. */
export function processesWith(prefix: string): { process: ProcessIdentity; value: string }[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const environment = readFileSync(`/proc/${name}/environ`, 'utf8').split('\0');
      const entry = environment.find((candidate) => candidate.startsWith(prefix));
      const process = entry === undefined ? undefined : identifyProcess(Number(name));
      return process === undefined ? [] : [{ process, value: entry!.slice(prefix.length) }];
    } catch {
      return [];
    }
  });
}
