/** The images that Skep builds for groups with `build`. See "Build an image" in docs/reference/programs.md. */

import * as z from 'zod';
import { Sha256 } from './identity.ts';

/** A processor architecture, in the words of Docker, Kubernetes and Go. */
export const Architecture = z.enum(['amd64', 'arm64']);
export type Architecture = z.infer<typeof Architecture>;

export const ImageName = z
  .string()
  .regex(/^[\w][\w./:@-]{0,254}$/, 'Write the name of an image, such as my-etcd:dev.');

/** Other fields are ignored, so that a client can pass on the whole answer about a finished build. */
const BuiltImage = z
  .object({
    sha256: Sha256.describe('The SHA-256 of the pack that has the folder’s content.'),
    image: ImageName.describe('The image that was built from this pack.'),
  })
  .meta({ id: 'BuiltImage' });

export const Builds = z
  .record(z.string(), BuiltImage)
  .describe('The image of each folder that a `build` names.');
export type Builds = z.infer<typeof Builds>;

interface WithBuilds {
  readonly groups?: Readonly<Record<string, { readonly build?: string | undefined }>> | undefined;
}

/** The folders that the groups name in `build`. */
export function buildFoldersOf({ groups = {} }: WithBuilds): string[] {
  return [...new Set(Object.values(groups).flatMap(({ build }) => build ?? []))];
}

/** Explains why `builds` does not fit the groups on this runner. Undefined if it does. */
export function buildsRefusal(
  spec: WithBuilds,
  builds: Builds = {},
  { runsImages }: { readonly runsImages?: boolean } = {},
): string | undefined {
  if (!runsImages)
    return Object.keys(builds).length > 0 ? 'This runner cannot run images. Remove `builds`.' : undefined;
  const missing = buildFoldersOf(spec).find((folder) => !Object.hasOwn(builds, folder));
  if (missing === undefined) return undefined;
  return (
    `The request has no image for \`build: ${missing}\`. Start it with the skep command, which builds the image. ` +
    'On AWS, you can also call POST /v1/builds, and pass the result in `builds`.'
  );
}
