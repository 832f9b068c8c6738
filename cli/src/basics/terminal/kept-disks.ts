/** Tells the user about disks, such as those that a command has left. */
import { type Disk, describeDisks, type RestoreSource } from '@skep/contract';
import { prices } from '@skep/contract/aws/prices';

/** `deletion` is the command that deletes them. Returns no lines without disks. */
export function describeKeptDisks(disks: readonly Disk[], deletion: string): string[] {
  if (disks.length === 0) return [];
  return [
    `These disks stay: ${describeDisks(disks)}.`,
    `  ${describeCost(disks)}`,
    `  To delete them with their data: ${deletion}`,
  ];
}

export function describeCost(disks: readonly Disk[]): string {
  const totalGiB = Math.ceil(disks.reduce((sum, { sizeGiB = 0 }) => sum + sizeGiB, 0));
  if (totalGiB === 0) return 'They cost only the space of their files on this computer.';
  const regions: Record<string, { gp3PerGiBMonth: number } | undefined> = prices.regions;
  const price = regions[disks[0]!.zone?.slice(0, -1) ?? '']?.gp3PerGiBMonth;
  if (price === undefined) return `They hold ${totalGiB} GiB of storage, for which your provider may charge.`;
  return `Their ${totalGiB} GiB cost about $${(totalGiB * price).toFixed(2)} a month.`;
}

/** The volume of a snapshot, such as `vol-0123 (replaced)`. */
export function describeVolume({ volume, volumeRole }: Pick<RestoreSource, 'volume' | 'volumeRole'>) {
  return volumeRole ? `${volume} (${volumeRole})` : volume;
}
