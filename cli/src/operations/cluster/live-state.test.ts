import type { ClusterView } from '@skep/contract';
import { expect, it } from 'vitest';
import { describeNewerAmi } from './live-state.ts';

const cluster = { name: 'bees', newerAmi: { id: 'ami-2', slots: ['db-1'] } } as unknown as ClusterView;

it('names a newer AMI, and the command that brings it to the nodes', () => {
  expect(describeNewerAmi(cluster, {})).toEqual([
    expect.stringMatching(/ami-2.* db-1\. .*`skep nodes redeploy all --cluster bees`/),
  ]);
});

it('gives no advice about an AMI during an update, which would refuse the command', () => {
  expect(describeNewerAmi({ ...cluster, update: { state: 'running' } } as ClusterView, {})).toEqual([]);
});
