/** Builds an image through a control API, and shows the progress. */
import type { ApiClient, Architecture, BuildView } from '@skep/contract';
import type { Context } from '../basics/context.ts';
import { isTransient } from '../basics/failure.ts';
import { until } from '../basics/timing.ts';
import type { BuildSource } from './build-folder.ts';
import { BuildProgress } from './build-progress.ts';
import { sendPack } from './upload.ts';

/** A little more than CodeBuild's time limits for its queue and for the build. */
const BUILD_MS = 65 * 60_000;
const POLL_MS = 2_000;
const CALL_MS = 60_000;
/** CodeBuild adds its own lines about phases to the log. They would hide the error at the end of Docker's output. */
const codeBuildLine = /^\[Container\] /;

/**
 * Resolves with the image's name. Rejects with `CliError` or `ApiError`, or with `Interrupted` after it has stopped the
 * build. That needs a client which ignores the first Ctrl-C.
 */
export async function buildRemotely(
  context: Context,
  api: ApiClient,
  source: BuildSource,
  architecture: Architecture,
): Promise<{ image: string }> {
  const { signal } = context.interrupts;
  const { pack, dockerfile, args, target, rebuild } = source;
  await sendPack(context, api, pack);
  // Ctrl-C does not abort this call. Otherwise the build could start after we have tried to stop it.
  const started = await api.createBuild({
    body: { pack, dockerfile, args, target, rebuild },
    timeoutMs: CALL_MS,
  });
  if (started.image !== undefined) {
    const time =
      started.builtAtMs &&
      ` at ${new Date(started.builtAtMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
    context.output.note(
      `Reusing ${source.title}, which CodeBuild built from the same files${time ?? ''}. For a newer base image or newer downloads, add --rebuild.`,
    );
    return { image: started.image };
  }

  const params = { build: started.id };
  const progress = new BuildProgress(context, source, architecture);
  if (started.state === 'failed') throw progress.failure(`${started.message}.`);
  const following = follow(context, api, { id: started.id, title: source.title }, progress);
  const build = await progress.during(following).catch(async (error) => {
    if (signal.aborted)
      await api.stopBuild({ params, timeoutMs: CALL_MS }).catch(() => {
        context.output.note('The build could not be stopped. It ends at its time limit.');
      });
    throw error;
  });
  if (build.image === undefined) throw progress.failure(`On AWS, ${build.message}.`);
  progress.finish();
  return { image: build.image };
}

/** Passes on the log, and resolves when the build has ended. */
function follow(
  { host, interrupts }: Context,
  api: ApiClient,
  { id, title }: { id: string; title: string },
  progress: BuildProgress,
): Promise<BuildView> {
  let from: string | undefined;
  async function poll(signal: AbortSignal): Promise<BuildView | undefined> {
    const call = { params: { build: id }, timeoutMs: CALL_MS, signal };
    // The state comes first, so that we have the whole log of a build that has ended.
    const build = await api.getBuild({ ...call, query: {} });
    for (;;) {
      const { lines, next = from } = await api.getBuildLog({ ...call, query: { from } });
      from = next;
      for (const line of lines) if (!codeBuildLine.test(line)) progress.add(line);
      if (lines.length === 0) return build.state === 'building' ? undefined : build;
    }
  }
  const timing = {
    clock: host.clock,
    signal: interrupts.signal,
    timeoutMs: BUILD_MS,
    everyMs: POLL_MS,
    awaited: () => `the build of ${title}`,
  };
  // A tunnel that closes opens again, and the build goes on meanwhile.
  return until(timing, (signal) =>
    poll(signal).catch((error) => (isTransient(error) ? undefined : Promise.reject(error))),
  );
}
