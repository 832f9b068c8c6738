/** Prepares the user's code for the nodes, before any of them starts: `setup`, `files` and `build`. */
import { existsSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import {
  type Architecture,
  type BuildPlan,
  type Builds,
  buildFields,
  buildName,
  codeUsersOf,
  dockerOptions,
  filesOf,
  nodePathOf,
  runnerAbilities,
  versionsOf,
} from '@skep/contract';
import { type BuildSource, packBuildFolder } from '../../api/build-folder.ts';
import { describeItems } from '../../api/packs.ts';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { printable } from '../../basics/terminal/format.ts';
import { localArchitecture, type Platform } from '../../runners/interface/platform.ts';
import { requireFittingBinaries } from './binaries.ts';
import { requireUnixLineEnds } from './line-ends.ts';
import { type CodePlan, packFiles } from './program-files.ts';
import { Project } from './project.ts';
import { SecretFiles } from './secret-files.ts';
import { runSetup } from './setup.ts';

export interface CodeRequest {
  /** The path of the scenario or the cluster file. */
  readonly file: string;
  /** All of them have the same `setup`. */
  readonly plans: readonly CodePlan[];
  readonly runner: string;
  readonly platform: Platform;
  /** The files that the command writes beside its results, such as that of --junit. */
  readonly outputs?: readonly string[];
  /** The option --rebuild. */
  readonly rebuild?: boolean | undefined;
}

export interface PreparedCode {
  /** The SHA-256 of the context of each `build`, by its `buildName`. Empty if the runner uses no images. */
  readonly contexts: ReadonlyMap<string, string>;
  /** Builds the images, and sets `builds` in the plans. Rejects with `CliError`. */
  buildImages(): Promise<Builds>;
}

/** Runs the setup, and sets `packs` in the plans. Builds nothing yet. Rejects with `CliError` or `Interrupted`. */
export async function prepareCode(context: Context, request: CodeRequest): Promise<PreparedCode> {
  const { file, plans, runner, platform } = request;
  const { setup } = plans[0]!;
  const versions = plans.flatMap(versionsOf);
  const groups = versions.flatMap(({ cluster }) => Object.entries(cluster.groups ?? {}));
  const builds = new Map(
    plans.flatMap(codeUsersOf).flatMap(({ build }) => (build ? [[buildName(build), build] as const] : [])),
  );
  if (request.rebuild && (builds.size === 0 || platform.buildImage === undefined))
    throw usageError('Skep builds no image for this file on this runner. Remove --rebuild.');
  const files = [...new Set(versions.flatMap(({ cluster }) => filesOf(cluster)))];
  const dependsOnArchitecture = builds.size > 0 || setup?.includes('SKEP_ARCH');
  // Asking a remote runner takes time, and most scenarios have no code.
  const known =
    setup !== undefined || files.length > 0 || builds.size > 0 ? await platform.architecture() : undefined;
  const architecture: Architecture = known ?? localArchitecture;
  if (known === undefined && dependsOnArchitecture)
    context.output.note(`Skep cannot tell the architecture of the nodes, and assumes ${architecture}.`);

  await runSetup(context, file, setup, architecture);
  const project = new Project(dirname(file));
  const items = await packFiles(project, file, plans, runner);
  const secrets = new SecretFiles(dirname(file), versions);
  secrets.requireOutside(stateDirectory(context.env));
  secrets.requireAbsent(dirname(file), items, 'files');
  const leavesFolder = files.some((path) => path !== nodePathOf(path));
  if (leavesFolder || (files.length > 0 && !runnerAbilities[runner]?.isLocal)) {
    const places = files.map((path) => (path === nodePathOf(path) ? path : `${path} as ${nodePathOf(path)}`));
    context.output.note(printable(`The nodes get ${places.join(', ')} (${describeItems(items)}).`));
  }
  for (const { cluster } of versions)
    requireUnixLineEnds(join(dirname(file), cluster.folder ?? ''), Object.values(cluster.groups ?? {}));
  for (const { cluster } of known === undefined ? [] : versions)
    requireFittingBinaries(
      join(dirname(file), cluster.folder ?? ''),
      Object.values(cluster.groups ?? {}),
      architecture,
    );

  const sources = new Map<string, BuildSource>();
  for (const [name, build] of platform.buildImage ? builds : []) {
    const users = new Set(
      groups.flatMap(([group, each]) => (each.build && buildName(each.build) === name ? group : [])),
    );
    const options = builds.size > 1 ? dockerOptions(buildFields(build)).join(' ') : '';
    const title = printable(`the image of ${[...users].join(' and ')}${options && ` (${options})`}`);
    const source = { title, ...(await packContext(project, request, build)) };
    const folder = join(dirname(file), buildFields(build).context);
    secrets.requireAbsent(folder, source.items, 'build');
    context.output.note(`The context of ${title} is ${printable(folder)} (${describeItems(source.items)}).`);
    sources.set(name, source);
  }
  return {
    contexts: new Map([...sources].map(([name, { pack }]) => [name, pack])),
    async buildImages() {
      const built: Builds = {};
      for (const [name, source] of sources)
        built[name] = { sha256: source.pack, ...(await platform.buildImage!(source, architecture)) };
      if (sources.size > 0) for (const plan of plans) plan.builds = built;
      return built;
    },
  };
}

async function packContext(project: Project, { file, outputs, rebuild }: CodeRequest, build: BuildPlan) {
  const { context, dockerfile, args, target } = buildFields(build);
  const folder = join(dirname(file), context);
  const path = join(folder, dockerfile);
  if (existsSync(folder) && !statSync(folder).isDirectory()) {
    const advice = `Write \`build: { context: FOLDER, dockerfile: PATH }\`, where PATH starts in that folder.`;
    throw usageError(printable(`${folder} is no folder. ${advice}`));
  }
  if (!existsSync(path) || !statSync(path).isFile()) {
    const advice =
      'Add one, or correct `build`. Its `dockerfile` starts in its `context`, which starts at the scenario.';
    throw usageError(printable(`${folder} has no ${relative(folder, path)}. ${advice}`));
  }
  project.require(folder);
  project.require(path);
  return { ...(await packBuildFolder(folder, path, outputs)), args, target, rebuild };
}
