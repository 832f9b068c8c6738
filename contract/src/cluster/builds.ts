/** The images that Skep builds for groups with `build`. See docs/reference/programs.md#build-an-image. */

import * as z from 'zod';
import { Sha256 } from './identity.ts';

/** A processor architecture, in the words of Docker, Kubernetes and Go. */
export const Architecture = z.enum(['amd64', 'arm64']);
export type Architecture = z.infer<typeof Architecture>;

export const ImageName = z
  .string()
  .regex(/^[\w][\w./:@-]{0,254}$/, 'Write the name of an image, such as my-etcd:dev.');

/** CodeBuild takes 5,500 characters in all its variables, and gets the options in Base64. */
const MAX_ARGS_BYTES = 2_500;
const ArgName = z.string().regex(/^[A-Za-z_][\w.-]{0,99}$/);
const ArgValue = z.union([z.string().regex(/^[^\0]*$/), z.int(), z.boolean()], {
  error: "Write a text. Put a version in quotes, as in '1.10', or YAML reads it as the number 1.1.",
});
const ArgEntry = z
  .string()
  .regex(/^[A-Za-z_][\w.-]{0,99}=[^\0]*$/, 'Write NAME=VALUE. Skep takes no value from its environment.');

const buildOptions = {
  args: z
    .union([z.record(ArgName, ArgValue), z.array(ArgEntry)], {
      error: 'Write names and values, such as { VERSION: v2 }.',
    })
    .refine(
      (args) => new TextEncoder().encode(JSON.stringify(args)).length <= MAX_ARGS_BYTES,
      'the arguments are too long',
    )
    .optional()
    .describe(
      'Values for the `ARG` lines of the Dockerfile. They are not secret: results, logs and the image show them.',
    ),
  target: z
    .string()
    .regex(/^\w[\w.-]{0,99}$/, 'Write the name of a stage of the Dockerfile.')
    .optional()
    .describe('The stage to build. By default, the last one.'),
};

/** Gives each path one spelling, so that `./lib/` in a pack matches `lib` in `files`. */
export function plainPath(path: string): string {
  return path
    .split('/')
    .filter((part) => part !== '' && part !== '.')
    .join('/');
}

const relativePath = (hint: string) =>
  z
    .string(hint)
    .min(1, hint)
    .max(500)
    .regex(/^(?!\/|\w+:\/\/|git@)/, hint)
    .overwrite((path) => plainPath(path) || '.');
const Context = relativePath('Write the relative path of a folder, such as . or ../..');

/** The `build` of a group. Its fields mean what they do in Compose. */
export const BuildPlan = z.union(
  [
    Context,
    z.strictObject({
      context: Context.optional().describe(
        'The folder whose files the build gets. By default, that of this file.',
      ),
      dockerfile: relativePath('Write a path that starts in the context, such as docker/Dockerfile.')
        .optional()
        .describe('The path of the Dockerfile, relative to `context`. By default, `Dockerfile`.'),
      ...buildOptions,
    }),
  ],
  { error: 'Name a folder with a Dockerfile, or write { context: ../.., dockerfile: docker/Dockerfile }.' },
);
export type BuildPlan = z.infer<typeof BuildPlan>;

/** A build whose context is a stored pack. */
export const NewBuild = z
  .strictObject({
    pack: Sha256.describe('The `id` in the response of `POST /v1/packs`.'),
    dockerfile: z
      .string()
      .max(500)
      .regex(/^(?!\/|(.*\/)?\.\.(\/|$))[^\0]+$/, 'Name a file inside the pack.')
      .optional()
      .describe('The path of the Dockerfile in the pack. By default, `Dockerfile`.'),
    ...buildOptions,
    rebuild: z
      .boolean()
      .optional()
      .describe('Builds the image even if it exists, to get a newer base image.'),
  })
  .meta({ id: 'NewBuild' });
export type NewBuild = z.infer<typeof NewBuild>;

/** The id of the pack. A build with options also has a hyphen and a hash of those. */
export const BuildId = z.string().regex(/^[0-9a-f]{64}(-[0-9a-f]{16})?$/, 'use the `id` of a build');

/** The fields of a `build`, also of one that only names a folder. */
export function buildFields(build: BuildPlan) {
  const fields = typeof build === 'string' ? { context: build } : build;
  return { ...fields, context: fields.context ?? '.', dockerfile: fields.dockerfile ?? 'Dockerfile' };
}

/** The options of `docker build` for these fields. Equal builds get equal options. */
export function dockerOptions({
  dockerfile = 'Dockerfile',
  args = {},
  target,
}: Omit<NewBuild, 'pack'>): string[] {
  const pairs = Array.isArray(args)
    ? args
    : Object.entries(args)
        .map((pair) => pair.join('='))
        .sort();
  return [
    ...(dockerfile === 'Dockerfile' ? [] : [`--file=${dockerfile}`]),
    ...(target === undefined ? [] : [`--target=${target}`]),
    ...pairs.map((pair) => `--build-arg=${pair}`),
  ];
}

/** The key of a build in `builds`: its context, and then its options, as in `.. --target=test`. */
export function buildName(build: BuildPlan): string {
  const fields = buildFields(build);
  return [fields.context, ...dockerOptions(fields)].join(' ');
}

/** Other fields are ignored, so that a client can pass on the whole answer about a finished build. */
const BuiltImage = z
  .object({
    sha256: Sha256.describe('The SHA-256 of the pack that has the context.'),
    image: ImageName.describe('The image that was built from this pack.'),
    command: z
      .array(z.string())
      .optional()
      .describe('The `ENTRYPOINT` and the `CMD` of the image. Only Kubernetes needs them.'),
    stopSignal: z
      .string()
      .max(20)
      .optional()
      .describe('The `STOPSIGNAL` of the image. Only Kubernetes needs it.'),
    volumes: z
      .array(z.string())
      .optional()
      .describe('The `VOLUME`s of the image. Only Kubernetes needs them.'),
  })
  .meta({ id: 'BuiltImage' });
export type BuiltImage = z.infer<typeof BuiltImage>;

export const Builds = z
  .record(z.string(), BuiltImage)
  .describe('The image of each `build`. The key is its context, followed by its options for `docker build`.');
export type Builds = z.infer<typeof Builds>;

/** The image that was built for `build`. Undefined on a runner that uses no images. */
export function builtImageOf(build: BuildPlan | undefined, builds: Builds = {}): BuiltImage | undefined {
  return build !== undefined && Object.hasOwn(builds, buildName(build))
    ? builds[buildName(build)]
    : undefined;
}

export const BuildView = z
  .object({
    id: BuildId,
    sha256: Sha256.describe('The id of the pack.'),
    state: z.enum(['building', 'built', 'failed']),
    image: ImageName.optional().describe('Present in the state `built`.'),
    builtAtMs: z.number().optional().describe('When the image was built, in milliseconds since 1970.'),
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
  readonly build?: BuildPlan | undefined;
  readonly files?: readonly string[] | undefined;
}

interface WithBuilds {
  readonly groups?: Readonly<Record<string, GroupCode>> | undefined;
}

/** Explains why `builds` does not fit these groups on this runner. Undefined if it does. */
export function buildsRefusal(
  users: readonly GroupCode[],
  builds: Builds = {},
  { runsImages }: { readonly runsImages?: boolean } = {},
): string | undefined {
  if (!runsImages)
    return Object.keys(builds).length > 0 ? 'This runner cannot run images. Remove `builds`.' : undefined;
  const missing = users.find(({ build }) => build && !builtImageOf(build, builds))?.build;
  if (missing === undefined) return undefined;
  return (
    `The request has no image for \`build: ${buildName(missing)}\`. Start it with the skep command, which builds the image. ` +
    'On AWS, you can also call POST /v1/builds, and pass the result in `builds` under that name.'
  );
}

/** Explains why a stack cannot declare this cluster. Only images reach it from the user's computer. */
export function deploymentRefusal({ groups = {} }: WithBuilds): string | undefined {
  const name = Object.keys(groups).find((each) => groups[each]!.files !== undefined);
  if (name === undefined) return undefined;
  return `groups.${name}.files: A deployment cannot send files. Copy them into the image with a Dockerfile, and name its folder in \`build\`.`;
}

export const CROSS_BUILD_ADVICE =
  'If the build fails with "exec format error", install QEMU (the package qemu-user-static), or set architecture to that of this computer: arm64 or x86_64.';
