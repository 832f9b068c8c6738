import type { ClusterView, Disk, NodeView } from '@skep/contract';
import { expect, it } from 'vitest';
import { describeAbsent, describeNewerAmi, describeTroubles, describeUnusedDisks } from './live-state.ts';

const cluster = { name: 'bees', newerAmi: { id: 'ami-2', slots: ['db-1'] } } as unknown as ClusterView;

it('names a newer AMI, and the command that brings it to the nodes', () => {
  expect(describeNewerAmi(cluster, {})).toEqual([
    expect.stringMatching(/ami-2.* db-1\. .*`skep nodes redeploy all --cluster bees`/),
  ]);
});

it('gives no advice about an AMI during an update, which would refuse the command', () => {
  expect(describeNewerAmi({ ...cluster, update: { state: 'running' } } as ClusterView, {})).toEqual([]);
});

it('does not say that a node gets a disk again that a restore has left over', () => {
  const disks = [undefined, 'replaced', 'prepared'].map(
    (assignment, at) => ({ cluster: 'mq', slot: `db-${at + 1}`, state: 'unused', assignment }) as Disk,
  );
  expect(describeUnusedDisks(disks)).toEqual([
    expect.stringMatching(/^Unused disks: db-1 of mq\. A node of the same name gets/),
    expect.stringMatching(/restore.*: db-2 of mq.* db-3 of mq\. No node/),
  ]);
  expect(describeUnusedDisks(disks.slice(1))).toHaveLength(1);
});

it('says that a group has no leader only if all its nodes have answered', () => {
  const troublesWith = (...answers: (boolean | undefined)[]) =>
    describeTroubles(
      answers.map(
        (isLeader, at) =>
          ({
            slot: `db-${at + 1}`,
            group: 'db',
            program: isLeader === undefined ? {} : { leader: { isLeader } },
          }) as NodeView,
      ),
    );
  expect(troublesWith(false, false)).toEqual([expect.stringContaining('No node of db leads')]);
  expect([...troublesWith(false, true), ...troublesWith(false, undefined)]).toEqual([]);
});

it.each([
  [{}, 'with its disk'],
  [{ members: { join: 'join' } }, 'with a new disk'],
])('says which disk a missing node of the group %j gets', (db, words) => {
  const cluster = { name: 'lab', nodes: [], missing: ['db-2'], spec: { groups: { db } } };
  expect(describeAbsent(cluster as never, {})[0]).toContain(words);
});
