/** Packs the `files` of groups and sends them to a control API. A pack is a .tar.gz file of one entry of `files`. */
import fs from 'node:fs';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import {
  filesOf,
  hasOwnCommand,
  nodePathOf,
  type Packs,
  packKey,
  type ScenarioPlan,
  timelineCommands,
  versionsOf,
  workloadCommands,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { StudyPlan } from '@skep/experiments';
import { isResult } from '../../api/own-results.ts';
import { type PackItem, pack, requireSmallPack } from '../../api/packs.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { isInside, type Project } from './project.ts';

/** The parts of a scenario or a cluster file that name the user's code. */
export type CodePlan = Pick<ScenarioPlan, 'cluster'> &
  Partial<Pick<ScenarioPlan, 'next' | 'timeline' | 'hunt' | 'workload' | 'setup' | 'packs' | 'builds'>>;
type Command = Pick<NonNullable<CodePlan['cluster']['groups']>[string], 'command' | 'env'>;

/** The existing files that the words of some commands name, relative to `folder`. */
export function namedFiles(folder: string, commands: readonly (Command | undefined)[]): string[] {
  const paths = commands
    .flatMap(({ command = [], env = {} } = {}) => [command, Object.values(env)].flat().map(String))
    // The word after > is an output, which each run changes.
    .flatMap((text) => [text, ...text.replace(/>+\s*[^\s;&|]+/g, '').split(/[\s=:,;&|<()"']/)])
    .filter((word) => !isAbsolute(word) || word.startsWith(folder))
    .map((word) => resolve(folder, word))
    .filter((path) => fs.existsSync(path) && fs.statSync(path).isFile());
  return [...new Set(paths)].sort().map((path) => relative(folder, path));
}

/** Throws `CliError` if a command names a file of `folder` that its nodes would not have. */
function requireNamedFiles(folder: string, plan: CodePlan, seesFolder: boolean): void {
  const { cluster, workload } = plan;
  const groups = Object.entries(cluster.groups ?? {}).filter(([, each]) => hasOwnCommand(each));
  const steps = timelineCommands(plan);
  const users = [
    ...groups.map((entry) => ({ among: [entry], commands: [entry[1], entry[1].ready] })),
    { among: groups.filter(([name]) => name === workload?.nodes), commands: workloadCommands(plan) },
    // A selector picks its nodes only during the run, so any group may be the one that needs the file.
    ...(groups.length > 0 ? [{ among: groups, commands: steps }] : []),
  ];
  for (const { among, commands } of users) {
    // An image may have its own copy of the file.
    const isMissing = (path: string) =>
      !among.some(
        ([, { files, image, build }]) =>
          files?.some((each) => isInside(nodePathOf(each), path)) ?? (seesFolder || image || build),
      );
    const missing = namedFiles(folder, commands).filter(isMissing);
    if (missing.length === 0) continue;
    const [name, { files = [] }] = among[0]!;
    const unlisted = missing.filter((path) => !files.some((each) => isInside(each, path)));
    const above = missing.find((path) => path !== nodePathOf(path));
    const place = among.length > 1 ? 'its group' : `the group ${name}`;
    const advice = [
      ...(unlisted.length > 0 ? [`Set \`files: [${[...files, ...unlisted].join(', ')}]\` in ${place}.`] : []),
      ...(above ? [`On a node, ${above} is ${nodePathOf(above)}, so write that in the command.`] : []),
    ].join(' ');
    throw usageError(
      printable(`A command names ${missing.join(', ')}, which its nodes would not have. ${advice}`),
    );
  }
}

/** Lists a file or a folder. A link stays a link if it is relative and leads to a place inside `root`. */
function itemsOf(project: Project, folder: string, root: string, path = root): PackItem[] {
  const source = join(folder, path);
  const own = fs.lstatSync(source);
  const linkpath = own.isSymbolicLink() && path !== root ? fs.readlinkSync(source) : undefined;
  if (linkpath && !isAbsolute(linkpath) && isInside(root, join(dirname(path), linkpath)))
    return [{ path: nodePathOf(path), stat: own, linkpath }];
  if (path === root || own.isSymbolicLink()) project.require(source);
  const stat = fs.statSync(source);
  if (!stat.isFile() && !stat.isDirectory()) throw new Error(`${path} is neither a file nor a folder`);
  if (path !== root && isResult(source, stat.isDirectory())) return [];
  const names = stat.isDirectory() ? fs.readdirSync(source).sort() : [];
  const content = names.flatMap((name) => itemsOf(project, folder, root, join(path, name)));
  return [{ path: nodePathOf(path), stat, source }, ...content];
}

/** Throws `CliError` if two entries of `files` come from different places, but would share one on the nodes. */
function requireOwnPlaces(paths: readonly string[]): void {
  for (const path of paths) {
    const other = paths.find((each) => isInside(nodePathOf(path), nodePathOf(each)) && !isInside(path, each));
    if (other !== undefined)
      throw usageError(
        printable(
          `${path} and ${other} in \`files\` would both be in ${nodePathOf(path)} on a node. Rename one of them.`,
        ),
      );
  }
}

/**
 * Sets `packs` for the plans of the scenario `file`, and resolves with their content. Call this after the setup. Rejects with
 * `CliError` if a file is missing, on this computer or for a command, or if the files are too large or outside the project.
 */
export async function packFiles(
  project: Project,
  file: string,
  plans: readonly CodePlan[],
  runner: string,
): Promise<PackItem[]> {
  const packs: Packs = {};
  const items: PackItem[] = [];
  const byFolder = Map.groupBy(plans.flatMap(versionsOf), ({ cluster }) => cluster.folder ?? '');
  for (const [folder, versions] of byFolder) {
    const packed = await packFolder(project, join(dirname(file), folder), versions, runner);
    for (const [path, each] of packed.packs) packs[packKey(versions[0]!.cluster, path)] = each;
    items.push(...packed.items);
  }
  if (items.length > 0) for (const plan of plans) plan.packs = packs;
  return items;
}

/** Packs the files of the clusters whose paths start in `folder`. The packs are by their paths on the nodes. */
async function packFolder(project: Project, folder: string, plans: readonly CodePlan[], runner: string) {
  const refuse = (error: unknown): never => {
    if (error instanceof CliError) throw error;
    const cause = printable(messageOf(error));
    throw usageError(
      `The files of a group cannot be read (${cause}). Correct \`files\`, or create them in \`setup\`.`,
    );
  };
  const paths = [...new Set(plans.flatMap(({ cluster }) => filesOf(cluster)))];
  requireOwnPlaces(paths);
  const lists = await Promise.all(paths.map(async (path) => itemsOf(project, folder, path))).catch(refuse);
  for (const plan of plans) requireNamedFiles(folder, plan, runner === 'process');
  requireSmallPack(
    lists.flat(),
    'The files of the groups',
    'Remove some from `files`, or put them into an image.',
  );
  const packs = new Map<string, Packs[string]>();
  // The node's umask reduces the modes, unless the program runs as the user of an image.
  for (const [at, path] of paths.entries())
    packs.set(nodePathOf(path), await pack(folder, lists[at]!).catch(refuse));
  return { packs, items: lists.flat() };
}

/** Whether the study runs code that its scenario does not contain. */
export const hasOtherCode = ({ variants, manifest }: StudyPlan) =>
  manifest.image !== undefined ||
  variants
    .flatMap(({ plan }) => Object.values(plan.cluster.groups ?? {}))
    .some((group) => hasOwnCommand(group) || (group.client ?? 'skep') !== 'skep');
