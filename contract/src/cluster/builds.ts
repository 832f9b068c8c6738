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

export const BuildView = z
  .object({
    sha256: Sha256.describe('The id of the pack.'),
    state: z.enum(['building', 'built', 'failed']),
    image: ImageName.optional().describe('Present in the state `built`.'),
    message: z.string().optional().describe('The phase of a running build, or the reason for a failure.'),
  })
  .meta({ id: 'Build' });
export type BuildView = z.infer<typeof BuildView>;

export const LogCursor = z.string().regex(/^[!-~]{1,500}$/, 'use the `next` of the previous response');

export const BuildLogPage = z
  .object({
    lines: z.array(z.string()).describe('Empty if there are no further lines yet.'),
    next: LogCursor.optional().describe('Pass it as `from` to get the following lines.'),
  })
  .meta({ id: 'BuildLog' });
export type BuildLogPage = z.infer<typeof BuildLogPage>;

interface GroupCode {
  readonly build?: string | undefined;
  readonly files?: readonly string[] | undefined;
}

interface WithBuilds {
  readonly groups?: Readonly<Record<string, GroupCode>> | undefined;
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

/** Explains why a stack cannot declare this cluster. CloudFormation cannot send it anything from the user's computer. */
export function deploymentRefusal({ groups = {} }: WithBuilds): string | undefined {
  for (const [name, group] of Object.entries(groups)) {
    const field = (['build', 'files'] as const).find((each) => group[each]?.length);
    if (field === undefined) continue;
    return (
      `A deployment cannot send the \`${field}\` of the group ${name}. Deploy with --context cluster=false. ` +
      'Then use `skep run FILE --runner aws`, or `skep aws connect` and `skep up FILE --api URL`.'
    );
  }
  return undefined;
}
