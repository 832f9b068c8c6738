/** The scenario that `skep new rehearsal` writes. */
import { type ClusterSpec, isPerNode, programGroups } from '@skep/contract';
import { stringify } from 'yaml';

export const TEST_SECRETS = 'test-secrets';

/** The groups that can run a workload. */
export function workloadGroups(spec: ClusterSpec): string[] {
  return programGroups(spec).flatMap(({ name, count }) => (count > 0 ? name : []));
}

/** The paths are relative to the scenario. The empty commands make Skep refuse it until the user has written them. */
export function rehearsalText(spec: ClusterSpec, file: string, next: string): string {
  const [group, ...others] = workloadGroups(spec);
  const choices = others.length > 0 ? ` # or ${others.join(', ')}` : '';
  return `name: ${spec.name}-rehearsal
question: Do the update and its rollback keep all data?

${clusterText(spec, file)}
# The next version. Skep sees new code only if its \`files\`, \`build\` or \`image\` name another place.
# If you edit one file in place, name that here, and let \`cluster\` name its copy in a \`git worktree\` of the deployed commit.
${stringify({ update: next })}
# If your program promises no way back after the whole update, write part-way. If it promises none at all, write never.
rollback: always
${lostDiskText(spec)}
# The nodes of this group run both commands all the time. Each command must exit with 0 only if it has succeeded.
workload:
  nodes: ${stringify(group).trim()}${choices}
  # Stores $SKEP_VALUE, for example: curl -fs -d $SKEP_VALUE $SKEP_ADDRESS:7000
  add: ''
  # Prints all stored values, for example: curl -fs $SKEP_ADDRESS:7000
  read: ''
`;
}

function lostDiskText(spec: ClusterSpec): string {
  const group = programGroups(spec).find(({ name, count }) => count > 1 && spec.groups![name]!.members);
  if (group === undefined) return '';
  return `# After the update, this member leaves, loses its disk, and joins again.
loseDisk: ${group.name}-1
`;
}

function clusterText({ groups = {} }: ClusterSpec, file: string): string {
  const overrides = Object.entries(groups).flatMap(([group, { secrets = {} }]) => {
    const sources = Object.entries(secrets).map(([name, source]) => [
      name,
      `${TEST_SECRETS}/${isPerNode(source) ? '$SKEP_SLOT' : group}-${name}`,
    ]);
    return sources.length > 0 ? [[group, { secrets: Object.fromEntries(sources) }]] : [];
  });
  if (overrides.length === 0) return `# The version that is deployed.\n${stringify({ cluster: file })}`;
  return `# The version that is deployed. A rehearsal must not use its secrets, so both versions get the ones below.
${stringify({ cluster: { file, groups: Object.fromEntries(overrides) } })}`;
}
