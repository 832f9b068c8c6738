/** Builds the image of `skep container` from the build that this command runs from. */
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { builtFile } from '../../basics/programs.ts';

export interface ImageSettings {
  readonly baseImage: string;
  /** Names of Debian packages. */
  readonly packages: readonly string[];
  readonly userId: number;
}

/** Empty if the engine lacks the image. */
const idOf = (image: string) =>
  spawnSync('docker', ['image', 'inspect', '--format={{.Id}}', '--', image], {
    encoding: 'utf8',
  }).stdout.trim();

/** Returns the name of the image, and builds it if it is missing. Rejects with `CliError` or `Interrupted`. */
export async function ensureImage({ output, interrupts }: Context, settings: ImageSettings): Promise<string> {
  const { baseImage, packages, userId } = settings;
  const image = `skep-container:${hashOf(settings)}`;
  if (idOf(image) !== '') return image;
  output.note(`Building the image ${image}. The first build takes a few minutes.`);
  const values = [`BASE_IMAGE=${baseImage}`, `PACKAGES=${packages.join(' ')}`, `USER_ID=${userId}`];
  // The host's network also reaches a proxy or a package mirror on the host's loopback.
  const options = [
    '--network=host',
    '--force-rm',
    `--tag=${image}`,
    ...values.map((value) => `--build-arg=${value}`),
  ];
  const { signal } = interrupts;
  const build = spawn('docker', ['build', ...options, builtFile('.')], { stdio: ['ignore', 2, 2], signal });
  const [code] = await once(build, 'exit').finally(() => signal.throwIfAborted());
  if (code === 0) return image;
  throw new CliError(
    'image',
    exitCodes.machine,
    `The image could not be built. Check your network, the base image ${baseImage} and the names after --install.`,
  );
}

/** Changes with the settings, with the content of the base image and with Skep's code. */
function hashOf(settings: ImageSettings): string {
  const hash = createHash('sha256').update(JSON.stringify([settings, idOf(settings.baseImage)]));
  for (const entry of readdirSync(builtFile('.'), { withFileTypes: true, recursive: true }))
    if (entry.isFile()) hash.update(readFileSync(`${entry.parentPath}/${entry.name}`));
  return hash.digest('hex').slice(0, 12);
}
