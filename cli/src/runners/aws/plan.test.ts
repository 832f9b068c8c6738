import {
  ClusterSpec,
  emptyPlan,
  LATEST_FORMAT,
  rulesOf,
  runnerAbilities,
  runnerSettingsOf,
} from '@skep/contract';
import { version } from '@skep/contract/versions';
import { describe, expect, it } from 'vitest';
import { describeDeployment, planUpdate } from './plan.ts';
import { StackOutputs } from './stack-outputs.ts';

it.each([
  [20_000, 'about 1 minute for'],
  [80_000, 'about 2 minutes for'],
])('gives an estimate of %i ms in whole minutes', (estimatedMs, words) => {
  expect(describeDeployment({ ...emptyPlan, controlApi: 'restarts', estimatedMs }).join()).toContain(words);
});

it('says who can reach a cluster that takes the place of another', async () => {
  const cluster = { spec: { name: 'old' }, nodes: [] };
  const account = {
    outputs: async () => ({ ClusterName: 'old', SkepVersion: version }),
    invoke: async () => ({ cluster, baseRevision: {} }),
    instancesOf: async () => [],
  };
  const Outputs = { Image: { Value: 'skep' }, ControlSettings: { Value: '' }, ClusterName: { Value: 'new' } };
  const Resources = { check: { Type: 'Custom::SkepUpdateCheck', Properties: {} } };
  const spec = ClusterSpec.parse({ name: 'new', public: { from: ['203.0.113.7'] } });
  const { notes } = await planUpdate(
    { Outputs, Resources } as never,
    { deployment: { account } } as never,
    spec,
  );
  expect(notes.join()).toMatch(/old is deleted.*203.0.113.7\/32 can reach bootstrap/);
});

describe('another version of Skep', () => {
  const specWith = (db: object = {}) => ({
    name: 'lab',
    groups: { db: { count: 300, command: 'db', ...db } },
  });

  /** Plans this version for a stack whose 300 programs have another image of Skep. */
  function plan(deployed?: string, { db = {}, check = {}, format = LATEST_FORMAT, serving = false } = {}) {
    const spec = ClusterSpec.parse(specWith());
    const baseRevision = { image: 'old' };
    const node = { group: 'db', isDeclared: true, specVersion: 1, machine: 'up', revision: baseRevision };
    const cluster = {
      spec,
      ...runnerSettingsOf(spec, rulesOf({ owner: 'stack' }), runnerAbilities.aws),
      specVersion: 1,
      earlierSpecs: {},
      lastNumbers: {},
      disks: [],
      stopped: ['db-1'],
      nodes: Array.from({ length: 300 }, (_, at) => ({ ...node, slot: `db-${at + 1}` })),
    };
    const account = {
      outputs: async () => ({
        ClusterName: 'lab',
        SkepVersion: StackOutputs.shape.SkepVersion.parse(deployed),
      }),
      invoke: async () => ({ cluster, baseRevision, serving, clusters: [{ name: 'lab', format }] }),
      instancesOf: async () => ['i-1'],
    };
    const declared = { Spec: JSON.stringify(specWith(db)), RollingUpdate: 'true' };
    const template = {
      Outputs: { Image: { Value: 'new' }, ControlSettings: { Value: '' }, ClusterName: { Value: 'lab' } },
      Resources: {
        check: { Type: 'Custom::SkepUpdateCheck', Properties: check },
        cluster: { Type: 'Custom::SkepCluster', Properties: declared },
      },
    };
    const change = { deployment: { account, region: 'eu-north-1' } };
    return planUpdate(template, change as never, ClusterSpec.parse(specWith(db)));
  }

  it('needs no time for 300 programs, which keep running', async () => {
    const planned = await plan('0.2.0');
    expect(planned).toMatchObject({ replace: [], restart: [], stayOutdated: [], estimatedMs: 0 });
    expect(describeDeployment(planned)).toEqual([
      'Plan:',
      `  upgrade       Skep from 0.2.0 to ${version}`,
      '  control API   restarts, while the nodes keep running',
      '  No node needs a change.',
      expect.stringMatching(/^ {2}These programs keep running, with their old agents: db-2, db-3/),
    ]);
  });

  it('promises nothing for programs that the spec restarts', async () => {
    const { notes, restart } = await plan('0.2.0', { db: { command: 'new', maxUnavailable: 50 } });
    expect([restart.length, notes.join()]).toEqual([299, expect.not.stringContaining('keep running')]);
  });

  it('does not take over from a control API that is too old', async () => {
    await expect(plan(undefined, { serving: true })).rejects.toThrow(
      /First upgrade to 0.2.0.*Nothing was changed/,
    );
  });

  it('cannot come together with a new format', async () => {
    await expect(plan(undefined, { db: { preStop: 'drain' } })).rejects.toThrow(
      /Deploy twice.*Nothing was changed/,
    );
  });

  it('may be an earlier one only on request, and only if it reads the store', async () => {
    const check = { DowngradeFrom: '90.0.0' };
    await expect(plan('90.0.0')).rejects.toThrow('add --set downgradeFrom=90.0.0');
    await expect(plan('90.0.0', { check, format: LATEST_FORMAT + 1 })).rejects.toThrow(
      'Cluster lab has the format',
    );
    expect(describeDeployment(await plan('90.0.0', { check }))).toContain(
      `  downgrade     Skep from 90.0.0 to ${version}`,
    );
  });
});
