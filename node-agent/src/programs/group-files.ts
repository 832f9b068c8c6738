/** Downloads the `files` of a peer's group from the control API. */
import type { RunProgram } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import type { MachineContext } from '../ports/service.ts';

type Command = Pick<RunProgram, 'packs' | 'directory'>;

const FILE_TRIES = 8;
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

/**
 * Downloads the files without touching the present ones. Resolves with a function that puts them in their place, which needs the
 * program to be down. Rejects if a download fails too often, or with the signal's reason.
 */
export async function downloadFiles(
  context: MachineContext,
  packs: readonly string[],
  signal: AbortSignal,
): Promise<() => Promise<void>> {
  const { config, client, unpack, stageFiles } = context;
  const install = await stageFiles!(packs, async (folder) => {
    for (const pack of packs)
      await withRetries(
        context,
        { subject: 'the files of the group', tries: FILE_TRIES, signal },
        async () => {
          const params = { cluster: config.cluster, pack };
          const { body } = await client().getPack({ params, signal, timeoutMs: DOWNLOAD_MS });
          await unpack!(body!, pack, folder);
        },
      );
  });
  return () => install(folderOf(context));
}

/** Tries a download several times. The pauses vary, because all nodes of a group begin at the same moment. */
export async function withRetries<T>(
  { host, log }: Pick<MachineContext, 'host' | 'log'>,
  { subject, tries, signal }: { subject: string; tries: number; signal: AbortSignal },
  download: () => Promise<T>,
): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await download();
    } catch (error) {
      signal.throwIfAborted();
      const problem = `Cannot get ${subject}: ${messageOf(error)}`;
      if (failures === tries) throw new Error(problem);
      log.warn(problem);
      await sleep(host.clock, backoffMs(retry, failures, host.random), signal);
    }
  }
}
