/** A disk for a program's data, whose power a fault can cut. skep-disk.py does the work, and needs root. */
import { join } from 'node:path';
import { Semaphore } from '@skep/host/timing';
import { python, runTool } from '../computer/tools.ts';
import type { NodeAccess } from '../programs/programs.ts';

/** The operations run in the order of their calls. Each rejects with the message of the tool that failed. */
export interface Disk {
  /** The folder for the program's data. It is on the disk. */
  readonly dataFolder: string;
  /** Formats the disk if it does not exist yet. */
  mount(): Promise<void>;
  sync(): Promise<void>;
  /** Discards all writes that were not synced, and kills the processes that still use the disk. */
  cutPower(): Promise<{ wasEmpty: boolean }>;
  /** Does nothing if the disk is not mounted. */
  unmount(): Promise<void>;
}

/** An ext4 file system in a loop device, mounted at `mountPoint`. Its image lies beside that folder. */
export function loopDisk(mountPoint: string, access?: NodeAccess): Disk {
  const script = python(join(import.meta.dirname, 'skep-disk.py'));
  const oneAtATime = new Semaphore(1);

  async function run(operation: 'mount' | 'sync' | 'cut' | 'unmount'): Promise<string> {
    const start = () => runTool([...(access?.asAdmin() ?? []), ...script, operation, mountPoint]);
    const { stdout } = await oneAtATime.run(start).catch((error) => {
      throw new Error(
        `Cannot ${operation} the disk for power cuts: ${error.stderr?.trim() || error.message}`,
      );
    });
    return stdout.trim();
  }

  const perform = (operation: 'mount' | 'sync' | 'unmount') => async () => {
    await run(operation);
  };
  return {
    dataFolder: `${mountPoint}/program`,
    mount: perform('mount'),
    sync: perform('sync'),
    cutPower: async () => ({ wasEmpty: (await run('cut')) === 'empty' }),
    unmount: perform('unmount'),
  };
}
