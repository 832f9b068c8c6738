/** A disk for a program's data. A fault can fill it, or cut its power. skep-disk.py does the work, and needs root. */
import { join } from 'node:path';
import { Semaphore } from '@skep/host/timing';
import { python, runTool } from '../computer/tools.ts';
import type { NodeAccess } from '../programs/programs.ts';

/** The operations run in the order of their calls. Each rejects with the message of the tool that failed. */
export interface Disk {
  /** The folder for the program's data. It is on the disk. */
  readonly dataFolder: string;
  /** Where the agent sees the file system. Undefined while it is not mounted. */
  readonly mountedAt: string | undefined;
  /** Formats the disk if it does not exist yet. */
  mount(): Promise<void>;
  sync(): Promise<void>;
  /** Discards all writes that were not synced, and kills the processes that still use the disk. `killed` has their names. */
  cutPower(): Promise<{ wasEmpty: boolean; killed: readonly string[] }>;
  /**
   * Takes all free space, or gives it back. That lasts across power cuts, and may come before `mount`. `wasEmpty` is true if
   * this call has filled a disk on which the program had no file.
   */
  setFull(isFull: boolean): Promise<{ wasEmpty: boolean }>;
  /** Does nothing if the disk is not mounted. */
  unmount(): Promise<void>;
}

/** An ext4 file system in a loop device, mounted at `mountPoint`. Its image lies beside that folder, and grows to `minGiB`. */
export function loopDisk(mountPoint: string, minGiB: number, access?: NodeAccess): Disk {
  const script = python(join(import.meta.dirname, 'skep-disk.py'));
  const oneAtATime = new Semaphore(1);

  let isMounted = false;
  let isFull = false;

  async function run(operation: 'mount' | 'sync' | 'cut' | 'fill' | 'free' | 'unmount') {
    const { stdout } = await runTool([
      ...(access?.asAdmin() ?? []),
      ...script,
      operation,
      mountPoint,
      `${minGiB}`,
    ]).catch((error) => {
      throw new Error(`Cannot ${operation} the node's disk: ${error.stderr?.trim() || error.message}`);
    });
    const lines = stdout.split('\n');
    const killed = new Set(lines.flatMap((line) => /^killed (.+)/.exec(line)?.[1] ?? []));
    return { wasEmpty: lines.includes('empty'), killed: [...killed] };
  }

  async function mountBy(operation: 'mount' | 'cut') {
    const result = await run(operation);
    isMounted = true;
    if (isFull) await run('fill');
    return result;
  }

  async function setFull(shouldBeFull: boolean) {
    const hasChanged = isFull !== shouldBeFull;
    isFull = shouldBeFull;
    return hasChanged && isMounted ? run(isFull ? 'fill' : 'free') : { wasEmpty: false };
  }

  return {
    dataFolder: `${mountPoint}/program`,
    get mountedAt() {
      return isMounted ? (access?.pathOf(mountPoint) ?? mountPoint) : undefined;
    },
    async mount() {
      await oneAtATime.run(() => mountBy('mount'));
    },
    async sync() {
      await oneAtATime.run(() => run('sync'));
    },
    cutPower: () => oneAtATime.run(() => mountBy('cut')),
    setFull: (shouldBeFull) => oneAtATime.run(() => setFull(shouldBeFull)),
    async unmount() {
      await oneAtATime.run(() => {
        isMounted = false;
        return run('unmount');
      });
    },
  };
}
