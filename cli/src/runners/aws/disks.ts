/** The disks of programs in an AWS account. The user's own rights reach them, so this needs no stack. */
import type { Disk, DiskStore } from '@skep/contract';
import { shellCommand } from '@skep/experiments/shell-command';
import { describeKeptDisks } from '../../basics/terminal/kept-disks.ts';
import { placeOptions } from '../interface/flags.ts';
import type { AwsAccount } from './account.ts';
import type { TargetDeployment } from './deployment.ts';

/** `stack` is the name of a stack or of a deployment. Without it, the store has all disks of the region. Rejects with `CliError`. */
export async function openDisks(account: AwsAccount, stack: string | undefined): Promise<DiskStore> {
  const { EC2Client } = await import('@aws-sdk/client-ec2');
  const { EbsDisks } = await import('@skep/control-api/disks/aws');
  const deployment = stack && ((await account.stack(stack))?.deployment ?? stack);
  const store = new EbsDisks({ ec2: new EC2Client(account.settings) }, { deployment });
  return {
    list: async (which) =>
      (await account.ask(() => store.list(which))).map(({ token, isCreating, ...disk }) => disk),
    delete: (disk) => account.ask(() => store.delete(disk)),
  };
}

/** The options with which `skep disks` reaches this deployment. */
export function diskOptions({
  stack,
  region,
  profile,
}: Pick<TargetDeployment, 'stack' | 'region' | 'profile'>): string {
  return shellCommand(['--runner', 'aws', ...placeOptions({ stack, region, ...(profile && { profile }) })]);
}

/** Says which disks stay, what they cost, and how to delete those of each cluster. */
export function describeKept(disks: readonly Disk[], deployment: TargetDeployment): string[] {
  return [...Map.groupBy(disks, ({ cluster }) => cluster)].flatMap(([cluster, own]) => {
    const place = diskOptions({ ...deployment, stack: own[0]!.deployment });
    return describeKeptDisks(own, `skep disks delete --all --cluster ${cluster} ${place}`);
  });
}
