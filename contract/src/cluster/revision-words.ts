/** Describes revisions and updates to people. This file imports only types, which keeps zod out of the dashboard. */

import type { UpdateView } from './redeployment.ts';
import type { Revision } from './revision.ts';

const partNames: Record<string, string> = {
  image: 'Skep’s image',
  agent: 'the agent',
  groupImage: 'the group’s image',
  instanceTypes: 'the instance types',
  ami: 'the AMI',
  securityGroup: 'the security group',
  iamRole: 'the IAM role',
  override: 'the settings that were made by hand',
  secretValue: 'the value of a secret',
  machine: 'the slot has no machine',
};

/** Describes why nodes are outdated, as in "Skep’s image, env and ready". A field of the spec keeps its name. */
export function describeParts(parts: readonly string[]): string {
  const names = [...new Set(parts)].map((part) => partNames[part] ?? part);
  return names.join(', ').replace(/, (?=[^,]*$)/, ' and ');
}

/** The tags of a revision's images, or the starts of their digests. */
export function shortRevision({ image, groupImage }: Revision): string {
  const shorten = (name: string) =>
    name
      .split(':')
      .at(-1)!
      .replace(/^([0-9a-f]{8})[0-9a-f]+$/, '$1');
  return groupImage === undefined ? shorten(image) : `${shorten(image)}+${shorten(groupImage)}`;
}

/** The number of nodes that an update has finished, and of all that it changes. */
export function progressOf(update: UpdateView): { finished: number; total: number } {
  const finished = update.done.length + update.removed.length;
  const open = [update.pending, update.starting, update.toAdd, update.toRemove].flat();
  return { finished, total: finished + open.length };
}

/** For example "2 of 8 nodes are updated. peer-1@2 is launching." */
export function describeProgress(update: UpdateView): string {
  const { finished, total } = progressOf(update);
  return `${finished} of ${total} nodes are updated. ${update.message ?? ''}`.trim();
}
