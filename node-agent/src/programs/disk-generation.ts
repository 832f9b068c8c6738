/**
 * A disk outlives its cluster, and the next cluster counts its generations from 1 again. So the disk counts its own machines.
 * Otherwise `SKEP_INCARNATION` would repeat numbers that are already in the program's data.
 */
import type { AgentConfig } from '@skep/contract';
import { jsonOf } from '@skep/contract/unknown-values';
import type { Files } from '@skep/host';

const MAX_BYTES = 1_024;

/** Returns a number above that of each earlier machine on the disk, and at least this machine's generation. */
export async function generationOnDisk(
  files: Files,
  { diskDirectory, generation }: Pick<AgentConfig, 'diskDirectory' | 'generation'>,
): Promise<number> {
  if (diskDirectory === undefined) return generation;
  const path = `${diskDirectory}/generation`;
  const stored = await files.read(path, MAX_BYTES).then(
    (bytes) => jsonOf(new TextDecoder().decode(bytes)),
    () => 0,
  );
  const next = Math.max(generation, Number.isSafeInteger(stored) ? Number(stored) + 1 : 0);
  // A full disk must not keep the program from starting, because that may be the way to free it.
  await files.writeAtomic(path, new TextEncoder().encode(`${next}\n`)).catch(() => undefined);
  return next;
}
