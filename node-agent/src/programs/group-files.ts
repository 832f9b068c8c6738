/** Downloads the `files` of a peer's group from the control API. */
import type { RunProgram } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import type { MachineContext } from '../ports/service.ts';

type Command = Pick<RunProgram, 'packs' | 'directory'>;

const MAX_FAILURES = 8;
const retry: Backoff = { firstMs: 500, maxMs: 30_000 };
const DOWNLOAD_MS = 600_000;

const folderOf = ({ config }: MachineContext) => `${config.dataDirectory}/files`;

/** The variable that tells a program where its files are. */
export function filesVariable(context: MachineContext, { packs }: Command): Record<string, string> {
  return packs ? { SKEP_FILES: folderOf(context) } : {};
}

/** The folder in which the commands of the scenario start. An image without files keeps its own. */
export function startFolder(context: MachineContext, { packs, directory }: Command): string | undefined {
  if (packs) return folderOf(context);
  return context.config.image ? undefined : directory;
}

/** Call this only while the program is down. Rejects if a download fails too often, or with the signal's reason. */
export async function fetchFiles(context: MachineContext, { packs }: Command, signal: AbortSignal) {
  if (packs === undefined) return;
  const { host, shareFiles } = context;
  // An earlier version or machine may have left a copy. Removing it can fail if an image's user owns a file in it.
  await host.files.remove(folderOf(context)).catch(() => undefined);
  const downloadTo = (folder: string) => download(context, packs, folder, signal);
  if (shareFiles === undefined) await downloadTo(folderOf(context));
  else await shareFiles(packs, folderOf(context), downloadTo);
}

async function download(
  context: MachineContext,
  packs: readonly string[],
  folder: string,
  signal: AbortSignal,
) {
  const { host, config, client, unpack, log } = context;
  let failures = 0;
  let at = 0;
  while (at < packs.length) {
    try {
      const params = { cluster: config.cluster, pack: packs[at]! };
      const { body } = await client().getPack({ params, signal, timeoutMs: DOWNLOAD_MS });
      await unpack!(body!, params.pack, folder);
      at += 1;
    } catch (error) {
      signal.throwIfAborted();
      const problem = `Cannot get the files of the group: ${messageOf(error)}`;
      failures += 1;
      if (failures === MAX_FAILURES) throw new Error(problem);
      log.warn(problem);
      await sleep(host.clock, backoffMs(retry, failures), signal);
    }
  }
}
