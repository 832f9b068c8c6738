import { expect, it } from 'vitest';
import type { CdkEvent } from './cdk.ts';
import { advanceProgress, noProgress, progressRows } from './cdk-progress.ts';

const event = (status: string, path: string, more = {}): CdkEvent => ({
  kind: 'resource',
  path,
  status,
  type: 'Custom::SkepCluster',
  done: 1,
  total: 9,
  ...more,
});
const after = (events: CdkEvent[]) => events.reduce(advanceProgress, noProgress);

it('shows no percentage until the number of resources is known', () => {
  expect(progressRows(noProgress)).toEqual([
    { label: 'template', fraction: undefined, detail: 'in progress' },
  ]);
  expect(progressRows(after([{ kind: 'asset' }]))).toMatchObject([{ label: 'upload', fraction: undefined }]);
  const deleted = after([event('DELETE_COMPLETE', 'Queue', { done: 3, total: undefined })]);
  expect(progressRows(deleted)).toEqual([{ label: 'resources', fraction: undefined, detail: '3 changed' }]);
});

it('records the reasons of failures, without the link to a log that repeats them', () => {
  const reason = 'No node has started. CloudWatch Log Stream: failures/abc';
  const events = [
    event('CREATE_IN_PROGRESS', 'X', { reason: 'Initiated' }),
    event('CREATE_FAILED', 'X', { reason }),
  ];
  expect(after(events).failures).toEqual(['X: No node has started']);
});

it('names the oldest pending resource, even if events arrive out of order', () => {
  const events = [
    event('CREATE_IN_PROGRESS', 'Skep', { type: 'AWS::CloudFormation::Stack' }),
    event('CREATE_IN_PROGRESS', 'Cluster/Image'),
    event('CREATE_COMPLETE', 'Cluster/Role'),
    event('CREATE_IN_PROGRESS', 'Cluster/Role'),
    event('CREATE_IN_PROGRESS', 'Cluster/Running'),
  ];
  expect([...after(events).busy.keys()]).toEqual(['Cluster/Image', 'Cluster/Running']);
  expect(progressRows(after([...events, event('CREATE_COMPLETE', 'Cluster/Image')]))).toEqual([
    {
      label: 'resources',
      fraction: 1 / 9,
      detail: '1 of 9, waiting for Cluster/Running (Custom::SkepCluster)',
    },
  ]);
});
