/** The recipe of docs/how-to/keep-data.md#restore-a-group. */
import { Template } from 'aws-cdk-lib/assertions';
import * as backup from 'aws-cdk-lib/aws-backup';
import { Stack } from 'aws-cdk-lib/core';
import { expect, it } from 'vitest';
import { newApp } from '../testing/synthesis.ts';
import { Cluster } from './cluster.ts';

it('keeps the vault in a stack that does not depend on the cluster', { tags: ['slow'] }, () => {
  const app = newApp();
  const stack = new Stack(app, 'Bees');
  const cluster = new Cluster(stack, 'Cluster', {});
  const backups = new Stack(app, 'Backups', { env: { account: stack.account, region: stack.region } });
  const plan = backup.BackupPlan.daily35DayRetention(backups, 'Plan');
  plan.addSelection('Disks', { resources: [cluster.disks] });

  const template = Template.fromStack(backups);
  template.resourceCountIs('AWS::Backup::BackupVault', 1);
  template.hasResourceProperties('AWS::Backup::BackupSelection', {
    BackupSelection: { ListOfTags: [{ ConditionKey: 'skep:backup', ConditionValue: 'Bees' }] },
  });
  Template.fromStack(stack).resourceCountIs('AWS::Backup::BackupVault', 0);
  expect([backups.dependencies, stack.dependencies]).toEqual([[], []]);
});
