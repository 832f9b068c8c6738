/**
 * Lets a container start before it is assigned to a slot. The container polls for its configuration file.
 * Meanwhile, a file named `waiting` in the same directory shows that the container is available.
 */
import type { Clock, Files } from '@skep/host';
import { sleep } from '@skep/host/timing';

const POLL_MS = 100;
const MAX_CONFIG_BYTES = 1_000_000;

/** Removes files from the container's previous run, then waits for a complete configuration. */
export async function awaitConfig(
  { files, clock }: { files: Files; clock: Clock },
  configPath: string,
): Promise<void> {
  const beside = (name: string) => `${configPath.slice(0, configPath.lastIndexOf('/'))}/${name}`;
  for (const path of [configPath, beside('machine.json')]) await files.remove(path);
  await files.writeAtomic(beside('waiting'), new Uint8Array());
  while (!(await isComplete(files, configPath))) await sleep(clock, POLL_MS);
  await files.remove(beside('waiting'));
}

/** Checks that the file is fully written by parsing it: a partly written file is not valid JSON. */
async function isComplete(files: Files, path: string): Promise<boolean> {
  try {
    JSON.parse(new TextDecoder().decode(await files.read(path, MAX_CONFIG_BYTES)));
    return true;
  } catch {
    return false;
  }
}
