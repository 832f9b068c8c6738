/**
 * A disk outlives its cluster, and the next cluster counts its generations from 1 again. So the disk counts its own machines.
 * Otherwise `SKEP_INCARNATION` would repeat numbers that are already in the program's data.
 */
import type { AgentConfig } from '@skep/contract';
import { type Host, HostError } from '@skep/host';

const MAX_BYTES = 1_024;
const HOUR_MS = 3_600_000;
/** No disk has had more machines than hours have passed since this time. */
const BEGINNING_MS = Date.UTC(2026, 0);

/** Returns a number above that of each earlier machine on the disk, and at least this machine's generation. */
export async function generationOnDisk(
  { files, clock }: Pick<Host, 'files' | 'clock'>,
  { diskDirectory, generation }: Pick<AgentConfig, 'diskDirectory' | 'generation'>,
  warn: (message: string) => void,
): Promise<number> {
  if (diskDirectory === undefined) return generation;
  const path = `${diskDirectory}/generation`;
  const text = await files.read(path, MAX_BYTES).then(
    (bytes) => new TextDecoder().decode(bytes),
    (error) => (error instanceof HostError && error.code === 'not-found' ? '0\n' : ''),
  );
  const isWhole = /^\d{1,9}\n$/.test(text);
  if (!isWhole) warn(`${path} was damaged, so SKEP_INCARNATION continues with much higher numbers.`);
  const last = isWhole ? Number(text) : Math.floor((clock.wallTime() - BEGINNING_MS) / HOUR_MS);
  const next = Math.max(generation, last + 1);
  // A full disk must not keep the program from starting, because that may be the way to free it.
  await files.writeAtomic(path, new TextEncoder().encode(`${next}\n`)).catch(() => undefined);
  return next;
}
