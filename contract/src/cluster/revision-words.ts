/** Describes revisions to people. This file imports only types, which keeps zod out of the dashboard. */
import type { Revision, RevisionPart } from './revision.ts';

const partNames: Record<RevisionPart, string> = {
  image: 'Skep’s image',
  groupImage: 'the group’s image',
  instanceTypes: 'the instance types',
  program: 'the command or env',
  ami: 'the AMI',
};

/** For example "Skep’s image and the AMI". */
export function describeParts(parts: readonly RevisionPart[]): string {
  return [...new Set(parts)].map((part) => partNames[part]).join(' and ');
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
