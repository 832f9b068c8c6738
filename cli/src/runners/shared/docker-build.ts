/** Builds images with the `docker` command, and pushes them. The runners for Docker and Kubernetes both use it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Architecture } from '@skep/contract';
import { describeRemedy, installing } from '@skep/linux/computer';
import type { BuildSource } from '../../api/build-folder.ts';
import { BuildProgress } from '../../api/build-progress.ts';
import { packed } from '../../api/upload.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';

/** The repository of the images that groups get from `build`. */
const BUILD_REPOSITORY = 'skep-build';
const TAG_HASH_CHARACTERS = 24;
const QEMU_ADVICE =
  'To build for another architecture, the engine needs BuildKit and QEMU (on Debian, docker-buildx and qemu-user-static).';

/**
 * Builds an image in the local engine, unless it is there. Resolves with its name in `repository`, whose tag depends only
 * on the source and the architecture. Rejects with `CliError`, or with `Interrupted` after it has stopped the build.
 */
export async function buildLocally(
  context: Context,
  source: BuildSource,
  architecture: Architecture,
  repository = BUILD_REPOSITORY,
): Promise<string> {
  const image = `${repository}:${source.sha256.slice(0, TAG_HASH_CHARACTERS)}-${architecture}`;
  const engine = await docker(context, ['version', '--format={{.Server.Arch}}']);
  if (!engine.isOk) {
    const message = `Skep needs a Docker engine to build ${source.title}. ${engine.lastLine}`;
    throw new CliError('engine', exitCodes.machine, message);
  }
  const inspect = () => docker(context, ['image', 'inspect', '--format={{.Architecture}}', image]);
  if ((await inspect()).isOk) return image;

  const isForeign = engine.lastLine !== architecture;
  const mismatch = `The nodes run on ${architecture}, but this Docker engine runs on ${engine.lastLine}. ${QEMU_ADVICE}`;
  const progress = new BuildProgress(context, source, architecture);
  const platform = isForeign ? [`--platform=linux/${architecture}`] : [];
  const build = await docker(context, ['build', '--force-rm', ...platform, `--tag=${image}`, '-'], {
    input: packed.get(source.sha256)!,
    onLine: (line) => progress.add(line),
  });
  if (!build.isOk) throw progress.failure(isForeign ? mismatch : undefined);
  // An old builder ignores --platform if it has the base image, and a Dockerfile can name its own platform.
  const { lastLine: built } = await inspect();
  if (built !== architecture) {
    await docker(context, ['image', 'rm', image]);
    const reason = isForeign ? mismatch : `The nodes run on ${architecture}. Use a base image for that.`;
    throw progress.failure(`The result is an image for ${built}. ${reason}`);
  }
  progress.finish();
  return image;
}

/** Pushes a local image under the same name to `registry`. Resolves with its name there. Rejects with `CliError`. */
export async function pushImage(context: Context, image: string, registry: string): Promise<string> {
  const name = `${registry}/${image}`;
  context.output.note(`Pushing ${name}.`);
  const tagged = await docker(context, ['tag', image, name]);
  const pushed = tagged.isOk ? await docker(context, ['push', name]) : tagged;
  if (pushed.isOk) return name;
  const [host] = registry.split('/');
  const [repository] = image.split(':');
  const advice = `Check --registry, and run \`docker login ${host}\`. On ECR, create the repository ${repository} first.`;
  throw new CliError('push-failed', exitCodes.refused, `The push failed: ${pushed.lastLine} ${advice}`);
}

interface DockerOptions {
  readonly input?: Uint8Array;
  /** Receives the lines of both outputs. */
  readonly onLine?: (line: string) => void;
}

async function docker(
  { env, interrupts: { signal } }: Context,
  args: string[],
  { input, onLine }: DockerOptions = {},
) {
  const child = spawn('docker', args, { env: { ...env, BUILDKIT_PROGRESS: 'plain' }, signal });
  child.stdin.on('error', () => undefined).end(input);
  let lastLine = '';
  for (const output of [child.stdout, child.stderr]) {
    createInterface({ input: output }).on('line', (line) => {
      if (line.trim() !== '') lastLine = printable(line.trim());
      onLine?.(line);
    });
  }
  const [code] = await once(child, 'close').catch((error) => {
    signal.throwIfAborted();
    if (error.code !== 'ENOENT') throw error;
    const message = `Skep needs the docker command to build an image. ${describeRemedy(installing('docker.io'))}`;
    throw new CliError('missing-program', exitCodes.machine, message);
  });
  // Ctrl-C in a terminal also reaches the child, which may end first.
  signal.throwIfAborted();
  return { isOk: code === 0, lastLine };
}
