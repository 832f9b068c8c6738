/** The `files` of groups, and the packs that carry them to the nodes. */
import type { GroupSpec } from './group-spec.ts';
import { hasGroupWith, type Layout } from './layout.ts';
import { nodePathOf, type Packs } from './programs.ts';

type WithGroups = Pick<Layout<GroupSpec>, 'groups'>;

/** The spec with the paths that the entries of `files` have on the nodes. Only those may reach a control API. */
export function withNodePaths<Spec extends WithGroups>(spec: Spec): Spec {
  if (filesOf(spec).every((path) => path === nodePathOf(path))) return spec;
  const groups = Object.entries(spec.groups!).map(([name, group]) => [
    name,
    { ...group, ...(group.files && { files: group.files.map(nodePathOf) }) },
  ]);
  return { ...spec, groups: Object.fromEntries(groups) };
}

/** The entries of `files` in all groups. */
export function filesOf({ groups = {} }: WithGroups): string[] {
  return [...new Set(Object.values(groups).flatMap(({ files = [] }) => files))];
}

/** The entry of this path, or else that of the nearest folder around it. `git archive` always lists those folders. */
export function packWith(packs: Packs, path: string): Packs[string] | undefined {
  if (Object.hasOwn(packs, path)) return packs[path];
  return path.includes('/') ? packWith(packs, path.slice(0, path.lastIndexOf('/'))) : undefined;
}

/** Explains which entries of `files` have no pack. Undefined if all have one. */
export function missingFiles(spec: WithGroups, packs: Packs = {}): string | undefined {
  const above = filesOf(spec).find((path) => path !== nodePathOf(path));
  if (above !== undefined)
    return `${above} is outside every pack. Name it as ${nodePathOf(above)} in \`files\`.`;
  const missing = filesOf(spec).filter((path) => packWith(packs, path) === undefined);
  if (missing.length === 0) return undefined;
  return (
    `The request has no pack with ${missing.join(', ')}. Put each entry of \`files\` into a .tar.gz file, ` +
    'send the result to POST /v1/packs, and pass the response as `packs`.'
  );
}

/** Whether a spec needs `directory`, because commands start there or local secrets lie there. */
export function usesDirectory(spec: WithGroups): boolean {
  return hasGroupWith(spec, 'command') || hasGroupWith(spec, 'secrets');
}
