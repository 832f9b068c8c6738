/** `--keep-data`: copies the data folders of a run's programs into its bundle. */
import { chmod, copyFile, lstat, mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type ApiClient, BUNDLE_DATA, isRunning, type NodeView } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { dataFolderInProcess } from '@skep/control-api/process-access';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';

const KILL_MS = 30_000;
const POLL_MS = 100;

export interface KeptData {
  readonly slots: string[];
  readonly warnings: string[];
}

interface Source {
  readonly api: ApiClient;
  readonly cluster: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Call this while the machines still run, because a disk for power cuts is mounted only in them. Never rejects. */
export async function keepData(source: Source, bundle: string): Promise<KeptData> {
  const kept: KeptData = { slots: [], warnings: [] };
  const nodes = await source.api.listNodes({ params: { cluster: source.cluster } }).catch((error) => {
    kept.warnings.push(`Skep could not keep the data of the nodes: ${messageOf(error)}`);
    return [];
  });
  const programs = nodes.filter((node) => node.program !== undefined && isRunning(node));
  if (programs.length === 0) return kept;
  await killPrograms(source, programs).catch((error) => {
    kept.warnings.push(`The programs may have written while Skep copied their data: ${messageOf(error)}`);
  });
  for (const { slot, machine } of programs) {
    const copy = join(bundle, BUNDLE_DATA, slot);
    try {
      const folder = dataFolderInProcess(machine!);
      if (!(await lstat(folder)).isDirectory()) throw new Error('SKEP_DATA is no longer a folder.');
      await copyPrivately(folder, copy, source.signal);
      kept.slots.push(slot);
    } catch (error) {
      kept.warnings.push(`Skep could not keep the data of ${slot}: ${messageOf(error)}`);
      // The copy may have filled the disk, and the result of the run needs room too.
      await rm(copy, { recursive: true, force: true }).catch(() => undefined);
    }
  }
  return kept;
}

/** Uses SIGKILL, because a program that shuts down could repair or rewrite the files that show its bug. */
async function killPrograms({ api, cluster, clock, signal }: Source, programs: readonly NodeView[]) {
  const params = { cluster };
  const slots = programs.map(({ slot }) => slot);
  const { id } = await api.injectFault({ params, body: { kind: 'crash', nodes: slots } });
  const giveUpAtMs = clock.now() + KILL_MS;
  for (;;) {
    const nodes = await api.listNodes({ params });
    const alive = nodes.find(
      ({ slot, program }) => slots.includes(slot) && !program?.appliedFaults.includes(id),
    );
    if (alive === undefined) return;
    if (clock.now() > giveUpAtMs) throw new Error(`${alive.slot} did not end in time.`);
    await sleep(clock, POLL_MS, signal);
  }
}

/** Copies only folders and regular files. Only the owner can read the copy, because the data may hold keys. */
async function copyPrivately(from: string, to: string, signal: AbortSignal): Promise<void> {
  await mkdir(to, { recursive: true, mode: 0o700 });
  for (const entry of await readdir(from, { withFileTypes: true })) {
    signal.throwIfAborted();
    const original = join(from, entry.name);
    const copy = join(to, entry.name);
    if (entry.isDirectory()) await copyPrivately(original, copy, signal);
    if (!entry.isFile()) continue;
    await copyFile(original, copy);
    await chmod(copy, 0o600);
  }
}
