/** Prepares the user's code for the nodes, before any of them starts: `setup`, `files` and `build`. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Architecture, type Builds, buildFoldersOf, filesOf } from '@skep/contract';
import { packBuildFolder } from '../../api/build-folder.ts';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { localArchitecture, type Platform } from '../../runners/interface/platform.ts';
import { requireFittingBinaries } from './binaries.ts';
import { type CodePlan, packFiles } from './program-files.ts';
import { runSetup } from './setup.ts';

export interface CodeRequest {
  /** The path of the scenario or the cluster file. */
  readonly file: string;
  /** All of them have the same `setup`. */
  readonly plans: readonly CodePlan[];
  readonly runner: string;
  readonly platform: Platform;
  /** The folder into which the command writes its results. */
  readonly results?: string;
}

export interface PreparedCode {
  /** The SHA-256 of each folder that a `build` names. Empty if the runner uses no images. */
  readonly folders: ReadonlyMap<string, string>;
  /** Builds the images that do not exist yet, and sets `builds` in the plans. Rejects with `CliError`. */
  buildImages(): Promise<void>;
}

/** Runs the setup, and sets `packs` in the plans. Builds nothing yet. Rejects with `CliError` or `Interrupted`. */
export async function prepareCode(context: Context, request: CodeRequest): Promise<PreparedCode> {
  const { file, plans, runner, platform } = request;
  const { setup } = plans[0]!;
  const groups = plans.flatMap(({ cluster }) => Object.entries(cluster.groups ?? {}));
  const names = [...new Set(plans.flatMap(({ cluster }) => buildFoldersOf(cluster)))];
  const hasFiles = plans.some(({ cluster }) => filesOf(cluster).length > 0);
  const dependsOnArchitecture = names.length > 0 || setup?.includes('SKEP_ARCH');
  // Asking a remote runner takes time, and most scenarios have no code.
  const known =
    setup !== undefined || hasFiles || names.length > 0 ? await platform.architecture() : undefined;
  const architecture: Architecture = known ?? localArchitecture;
  if (known === undefined && dependsOnArchitecture)
    context.output.note(`Skep cannot tell the architecture of the nodes, and assumes ${architecture}.`);

  await runSetup(context, file, setup, architecture);
  await packFiles(file, plans, runner);
  if (known !== undefined)
    requireFittingBinaries(
      dirname(file),
      groups.map(([, group]) => group),
      known,
    );

  const folders = new Map<string, string>();
  for (const name of platform.buildImage ? names : []) folders.set(name, await packFolder(request, name));
  return {
    folders,
    async buildImages() {
      const builds: Builds = {};
      for (const [name, sha256] of folders) {
        const users = new Set(groups.flatMap(([group, { build }]) => (build === name ? group : [])));
        const source = { title: `the image of ${[...users].join(' and ')}`, sha256 };
        builds[name] = { sha256, image: await platform.buildImage!(source, architecture) };
      }
      if (folders.size > 0) for (const plan of plans) plan.builds = builds;
    },
  };
}

function packFolder({ file, results }: CodeRequest, name: string): Promise<string> {
  const folder = join(dirname(file), name);
  if (!existsSync(join(folder, 'Dockerfile')))
    throw usageError(printable(`${folder} has no Dockerfile. Add one, or correct \`build: ${name}\`.`));
  // With its own results, the folder would change in every run.
  const defaultResults = join(dirname(file), 'runs');
  return packBuildFolder(folder, [defaultResults, results ?? defaultResults]);
}
