/**
 * The builds from which the daemon runs. Its agents start scripts of their own build as long as they live, and a failed upgrade
 * starts the old control API again. So a build's files must outlast the installation of the next version.
 */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { allCommandLines, commandLineOf, type ProcessIdentity } from '@skep/host/process-identity';
import { fullVersion } from '@skep/host/version';
import { notFoundError } from '../../basics/failure.ts';
import { builtFile, isInstalled } from '../../basics/programs.ts';

export const CONTROL_API = 'control-api.mjs';
export const SUPERVISOR = 'supervisor.mjs';

const copiesIn = (directory: string): string => join(directory, 'builds');

export const isBuild = (folder: string | undefined): folder is string =>
  folder !== undefined && existsSync(join(folder, CONTROL_API));

/**
 * Returns a folder with this command's build that no later installation changes. A clone has one for each build. npm overwrites
 * a package, so the state directory gets a copy of it.
 */
export function ownBuild(directory: string): string {
  const original = dirname(builtFile(CONTROL_API));
  if (!isInstalled) return original;
  const copy = join(copiesIn(directory), fullVersion);
  if (!existsSync(copy)) {
    mkdirSync(copiesIn(directory), { recursive: true, mode: 0o700 });
    const draft = mkdtempSync(`${copy}.`);
    cpSync(original, join(draft, 'skep'), { recursive: true });
    // The build is the folder dist/package of its package. npm puts the dependencies inside that package, or beside it.
    const ownPackage = join(original, '../..');
    symlinkSync(join(ownPackage, 'node_modules'), join(draft, 'skep/node_modules'));
    symlinkSync(dirname(ownPackage), join(draft, 'node_modules'));
    renameSync(draft, copy);
  }
  return join(copy, 'skep');
}

/** Removes each copy that no process uses, except for those with one of the builds in `kept`. */
export function removeUnusedBuilds(directory: string, kept: readonly string[]): void {
  if (!existsSync(copiesIn(directory))) return;
  const uses = [...kept, ...allCommandLines()];
  for (const name of readdirSync(copiesIn(directory))) {
    const copy = join(copiesIn(directory), name);
    if (!uses.some((text) => text.includes(`${copy}/`))) rmSync(copy, { recursive: true, force: true });
  }
}

/** The build from which a control API or a supervisor runs. Undefined for the main process of a service. */
export function buildOf({ pid }: ProcessIdentity): string | undefined {
  // The first word is Node, and an option may follow it.
  const [, program] =
    /\/node\S*(?: --\S+)* (\/.*?\/(?:control-api|supervisor)\.mjs)/.exec(commandLineOf(pid)) ?? [];
  return program && dirname(program);
}

/** Asks the build's own command, because npm may have put another version into its folder. */
export function versionOfBuild(folder: string): string {
  return execFileSync(process.execPath, [join(folder, 'skep.mjs'), '--version'], { encoding: 'utf8' }).trim();
}

/** The build of another installation: a clone, a package, or a project that has the package. Throws `CliError`. */
export function buildOfInstallation(folder: string): string {
  const installed = [folder, join(folder, 'node_modules/skep')].find(isBuild);
  if (installed !== undefined) return installed;
  const command = join(folder, 'cli/bin/skep.js');
  if (!existsSync(command))
    throw notFoundError(`${folder} has no Skep. Name a clone, or a project that has the package skep.`);
  try {
    // A clone builds itself at its first command.
    execFileSync(process.execPath, [command, '--version'], { stdio: 'ignore' });
  } catch {
    throw notFoundError(`The Skep in ${folder} does not start. Run \`npm ci\` there.`);
  }
  const dist = join(folder, 'cli/dist');
  return join(dist, basename(JSON.parse(readFileSync(join(dist, 'bundle.json'), 'utf8')).folder));
}
