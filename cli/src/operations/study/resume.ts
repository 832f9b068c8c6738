/** Rule 6 of docs/reference/verdicts.md: results belong to the code that made them. */

import { createHash } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { imagesOfRun, timelineCommands, versionsOf, workloadCommands } from '@skep/contract';
import { StudyFolder } from '@skep/experiments/study';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { PENDING_FILE } from '../../runners/interface/run-options.ts';
import type { Assignment } from '../assignment/assignment.ts';
import { saving } from '../run/saving.ts';
import { hasOtherCode, namedFiles } from '../scenario/program-files.ts';
import type { PreparedCode } from '../scenario/user-code.ts';

/** The folder that the command continues, if any. */
export function earlierFolder({ study, path, flags, isNamed }: Assignment): StudyFolder | undefined {
  const found = flags.fresh ? undefined : StudyFolder.find(path, study, isNamed);
  const isPending = found !== undefined && existsSync(join(found.path, PENDING_FILE));
  return !hasOtherCode(study) || isNamed || isPending || (flags.shard?.count ?? 1) > 1 ? found : undefined;
}

/** Rejects with `CliError` if the runs that are still to do do not fit into the account. Call this before anything is built. */
export async function requireRoom(context: Context, assignment: Assignment): Promise<void> {
  const { runner, runs, jobs, flags } = assignment;
  if (runner.billing === undefined) return;
  const folder = assignment.isSingle ? undefined : earlierFolder(assignment);
  // A study that was already sent may be running, and its nodes would count twice.
  if (folder !== undefined && existsSync(join(folder.path, PENDING_FILE))) return;
  const plans = runs.filter((run) => !folder?.isDecided(run)).map(({ variant }) => variant.plan);
  if (plans.length > 0) await runner.billing.requireRoom(context, plans, Math.min(jobs, plans.length), flags);
}

/**
 * Builds the images, and opens the study's folder. Rejects before that if the code has changed since the saved study
 * `before` began.
 */
export async function openFolder(
  assignment: Assignment,
  prepared: PreparedCode,
  before?: StudyFolder,
): Promise<StudyFolder> {
  const { study, path, flags, file, isNamed } = assignment;
  if (!hasOtherCode(study)) return saving(() => StudyFolder.open(path, study, { ...flags, isNamed }));
  const code = await digestsOf(assignment, prepared);
  const requireSame = (
    now: Record<string, string>,
    saved: Record<string, string> = {},
    subject = (name: string) => name,
  ) => {
    const changed = Object.keys({ ...saved, ...now }).find((name) => saved[name] !== now[name]);
    if (changed === undefined) return;
    const advice = `Restore it, or start a new study with ${flags.shard ? 'another --out' : '--fresh'}.`;
    throw usageError(`${subject(changed)} has changed since the study in ${before!.path} began. ${advice}`);
  };
  const saved = before?.study.manifest;
  if (saved) requireSame(code, saved.code);
  // The same files can give another image, for example after a change of the base image.
  const built = Object.entries(await prepared.buildImages());
  const builtImages = Object.fromEntries(built.map(([name, { image }]) => [name, image]));
  if (saved?.builtImages)
    requireSame(builtImages, saved.builtImages, (name) => `The image of \`build: ${name}\``);
  const isWhole = (flags.shard?.count ?? 1) === 1;
  // Shards that start at the same time must find the folder that the first one creates.
  const fresh = before === undefined && isWhole;
  const manifest = { ...study.manifest, file, code, ...(isWhole && built.length > 0 && { builtImages }) };
  return saving(() => StudyFolder.open(path, { ...study, manifest }, { fresh, isNamed }));
}

/** The digests of `files`, of the contexts of `build` and of the files that the commands name, and the IDs of the images. */
async function digestsOf(
  { study, file, runner, flags }: Assignment,
  { contexts }: PreparedCode,
): Promise<Record<string, string>> {
  const plans = study.variants.map(({ plan }) => plan);
  const code: Record<string, string> = {};
  const named = plans.flatMap(versionsOf).flatMap((plan) => {
    const { folder = '', groups: byName = {} } = plan.cluster;
    const groups = Object.values(byName);
    const commands = [
      ...groups,
      ...groups.map(({ ready }) => ready),
      ...timelineCommands(plan),
      ...workloadCommands(plan),
    ];
    return namedFiles(join(dirname(file), folder), commands).map((path) => join(folder, path));
  });
  for (const path of new Set(named.sort())) {
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(join(dirname(file), path))) hash.update(chunk);
    code[`The file ${path}`] = hash.digest('hex');
  }
  for (const [path, { id }] of plans.flatMap(({ packs = {} }) => Object.entries(packs)))
    code[`The entry ${path} of \`files\``] = id;
  for (const [name, sha256] of contexts) code[`The context of \`build: ${name}\``] = sha256;
  const ofGroups = plans.flatMap(imagesOfRun);
  const images = runner.software?.images;
  for (const image of new Set([flags.image, ...ofGroups]))
    if (images) code[`The image ${image ?? 'of the nodes'}`] = images.idOf(image);
  return code;
}
