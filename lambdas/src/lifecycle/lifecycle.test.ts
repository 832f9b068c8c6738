import { S3Client } from '@aws-sdk/client-s3';
import {
  ClusterSpec,
  CONSTRUCT_OUTPUT,
  LATEST_FORMAT,
  rulesOf,
  runnerAbilities,
  runnerSettingsOf,
} from '@skep/contract';
import { version } from '@skep/contract/versions';
import { FunctionError } from '@skep/control-api/launchers/aws-functions';
import { createVirtualHost } from '@skep/control-api/testing';
import type { Http, HttpInit } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { describe, expect, it } from 'vitest';
import { serveLifecycle } from './lifecycle.ts';
import { type LifecycleEvent, NOT_CREATED } from './request.ts';
import { type StackClients, type StackParts, stackParts } from './stack-parts.ts';

const properties = {
  ServiceToken: 'arn:aws:lambda:eu-north-1:123456789012:function:lifecycle',
  Kind: 'cluster',
  Spec: JSON.stringify({ name: 'bees', bootstrap: 1, peers: 1 }),
  RollingUpdate: 'true',
  BaseRevision: { image: 'v1' },
  Deployment: 'Bees',
  DiskPolicy: 'Retain',
  Bucket: 'bucket',
  Deploy: 'deploy-function',
  Teardown: 'teardown-function',
};
const image = { Kind: 'image', SourceHash: 'abc123', Build: 'build-function' };
const controlApi = { ...properties, Kind: 'control-api', Revision: 'skep@sha256:2', ControlGroup: 'group' };
const uid = 'c'.repeat(32);
const gone = { state: 'gone', left: [], gone: [] };

interface Call {
  readonly name: string;
  readonly request: Record<string, unknown>;
}

/**
 * Handles one event. `answer` fakes the other functions. The response URL fails `refusals` times.
 * `listed` has the uid of the cluster bees for each time that the clusters are listed. Another cluster has `format`.
 */
async function serve(
  event: Partial<LifecycleEvent>,
  answer: (call: Call, count: number) => unknown,
  {
    withinMs = 600_000,
    refusals = 0,
    callsTakeTime = false,
    listed = [] as (string | undefined)[],
    format = LATEST_FORMAT as number,
    parts = { isRollingBack: async () => false } as Partial<StackParts>,
    writeLog = (_stream: string, _line: string): Promise<void> => Promise.reject(new Error('no log group')),
  } = {},
) {
  const { host, advance } = createVirtualHost();
  const calls: Call[] = [];
  const responses: { url: string; init: HttpInit }[] = [];
  const functions = {
    async call(name: string, request: unknown) {
      const call = { name, request: request as Record<string, unknown> };
      if (call.request.action === 'clusters') {
        const found = listed.shift();
        const others = [{ name: 'wasps', uid: 'd'.repeat(32), format }];
        return { clusters: found ? [...others, { name: 'bees', uid: found }] : others } as never;
      }
      if (call.request.action === 'disks') return { disks: [] } as never;
      calls.push(call);
      if (callsTakeTime) await sleep(host.clock, Number(call.request.waitMs ?? 0));
      return answer(call, calls.length) as never;
    },
  };
  const http = {
    async fetch(url: string, init: HttpInit) {
      responses.push({ url, init });
      return new Response(null, { status: responses.length <= refusals ? 503 : 200 });
    },
  } as unknown as Http;
  let isDone = false;
  const removed: string[] = [];
  const names = {
    async remove(hostedZone: string, name: string) {
      removed.push(`${hostedZone} ${name}`);
    },
  };
  const events: LifecycleEvent[] = [
    {
      RequestType: 'Create',
      ResponseURL: 'https://cloudformation-custom-resource-response.s3.amazonaws.com/place?signature=1',
      StackId: 'arn:aws:cloudformation:eu-north-1:123456789012:stack/bees/1',
      RequestId: 'request-1',
      LogicalResourceId: 'ClusterRunning',
      ResourceProperties: properties,
      ...event,
    },
  ];
  const invokeAgain = async (next: LifecycleEvent) => {
    events.push(next);
  };
  const components = {
    ...host,
    http,
    functions,
    names,
    parts: {
      hasFinishedUpdate: async () => false,
      isInUpdate: async () => false,
      status: async () => 'DELETE_IN_PROGRESS',
      saveDeclaration: async () => {},
      ...parts,
    } as StackParts,
    writeLog,
    invokeAgain,
  };
  const serveAll = async () => {
    for (const each of events) await serveLifecycle(components, each, withinMs);
  };
  const served = serveAll().finally(() => {
    isDone = true;
  });
  const fromMs = host.clock.now();
  while (!isDone) await advance(1_000);
  await served;
  const last = responses.at(-1)!;
  return {
    calls,
    responses,
    removed,
    invocations: events.length,
    tookMs: host.clock.now() - fromMs,
    sent: last.init,
    answer: JSON.parse(String(last.init.body)) as Record<string, unknown>,
  };
}

const serving = { cluster: 'bees', uid, complete: true, slots: [] };

describe('the cluster resource', () => {
  it('creates the cluster and responds in CloudFormation’s format', async () => {
    const { calls, answer, sent } = await serve({}, () => serving);
    expect(calls).toMatchObject([
      {
        name: 'deploy-function',
        request: { action: 'stand-up', spec: { name: 'bees', bootstrap: 1, peers: 1 }, waitMs: 60_000 },
      },
    ]);
    expect(sent).toMatchObject({ method: 'PUT', headers: { 'content-type': '' } });
    expect(answer).toEqual({
      Status: 'SUCCESS',
      Data: { Id: uid, OutdatedNodes: 'none' },
      StackId: 'arn:aws:cloudformation:eu-north-1:123456789012:stack/bees/1',
      RequestId: 'request-1',
      LogicalResourceId: 'ClusterRunning',
      PhysicalResourceId: uid,
    });
  });

  it('does not create a cluster that has expired', async () => {
    const ResourceProperties = { ...properties, ExpiresAt: '1970-01-01T00:00:00Z' };
    const { calls, answer } = await serve({ ResourceProperties }, () => serving);
    expect(calls).toEqual([]);
    expect(answer).toMatchObject({ Status: 'FAILED', Reason: expect.stringContaining('time to live ended') });
  });

  it('waits for the nodes and lists the missing ones on timeout', async () => {
    const notYet = {
      ...serving,
      complete: false,
      slots: [
        { slot: 'bootstrap-1', generation: 1, state: 'serving' },
        { slot: 'peer-1', generation: 2, state: 'failed', reason: 'no room for t4g.small' },
      ],
    };
    const soon = await serve({}, (_, count) => (count < 3 ? notYet : serving));
    expect(soon.answer.Status).toBe('SUCCESS');
    const { answer, calls } = await serve({}, () => notYet, { withinMs: 0 });
    expect(calls).toMatchObject([{ request: { waitMs: 0 } }]);
    expect(answer).toMatchObject({
      Status: 'FAILED',
      Reason: 'the cluster is not serving yet: 1 of 2 nodes: peer-1 is failed (no room for t4g.small)',
    });
  });

  it('fails with the control API’s reason if the spec is rejected', async () => {
    const { answer } = await serve(
      { RequestType: 'Update', PhysicalResourceId: 'skep-ClusterRunning' },
      () => {
        throw new Error('deploy-function failed: bees exists with another spec: delete it first');
      },
    );
    expect(answer).toMatchObject({
      Status: 'FAILED',
      Reason: 'deploy-function failed: bees exists with another spec: delete it first',
      PhysicalResourceId: 'skep-ClusterRunning',
    });
  });

  it('retries a call that gets no response', async () => {
    const { calls, answer } = await serve({}, (_, count) => {
      if (count < 4)
        throw new FunctionError('no-answer', 'deploy-function could not be called: AccessDeniedException');
      return serving;
    });
    expect(calls).toHaveLength(4);
    expect(answer.Status).toBe('SUCCESS');
    const never = await serve({}, () => {
      throw new FunctionError('no-answer', 'deploy-function could not be called: AccessDeniedException');
    });
    expect(never.answer).toMatchObject({
      Status: 'FAILED',
      Reason: expect.stringContaining('AccessDeniedException'),
    });
    expect(never.tookMs).toBeLessThan(620_000);
  });

  it('calls teardown on deletion until the cluster is gone', async () => {
    const { calls, answer } = await serve({ RequestType: 'Delete', PhysicalResourceId: uid }, (_, count) => ({
      state: count < 3 ? 'ending' : 'gone',
      left: ['i-1 is shutting-down'],
      gone: [],
    }));
    expect(calls.map(({ name }) => name)).toEqual(Array(3).fill('teardown-function'));
    expect(calls[0]!.request).toEqual({
      scope: 'cluster',
      clusterUid: uid,
      waitMs: 60_000,
    });
    expect(answer).toMatchObject({ Status: 'SUCCESS', PhysicalResourceId: uid });
  });

  const update = { RequestType: 'Update', PhysicalResourceId: uid } as const;

  it('does not blame the control API if only the last call was too short for it', async () => {
    const slots = [{ slot: 'peer-1', generation: 1, state: 'failed', reason: 'no capacity' }];
    const answerTo = ({ request }: Call) =>
      request.waitMs === 60_000
        ? { ...serving, complete: false, slots }
        : { slots: [], message: 'no control API' };
    const { answer } = await serve({}, answerTo, { withinMs: 61_000, callsTakeTime: true });
    expect(answer.Reason).toContain('no capacity');
  });

  it('creates no cluster in a rollback', async () => {
    const { calls, answer } = await serve(update, () => serving, {
      parts: { isRollingBack: async () => true },
    });
    expect([calls, answer.Status]).toEqual([[], 'SUCCESS']);
  });

  it('lists the remaining instances if teardown times out', async () => {
    const { answer } = await serve(
      { RequestType: 'Delete', PhysicalResourceId: uid },
      () => ({ state: 'ending', left: ['i-1 is shutting-down'], gone: [] }),
      { withinMs: 0 },
    );
    expect(answer).toMatchObject({
      Status: 'FAILED',
      Reason: 'teardown timed out: i-1 is shutting-down; destroy again to continue',
    });
  });

  it.each([
    [{ Kind: 'hive' }, NOT_CREATED, 'SUCCESS'],
    [{ Kind: 'hive' }, uid, 'ClusterRunning is damaged'],
    [{ ...properties, Format: '3' }, uid, 'ClusterRunning has the format 3'],
  ])(
    'answers the deletion of %j with the id %s by "%s"',
    async (ResourceProperties, PhysicalResourceId, expected) => {
      const { calls, answer } = await serve(
        { RequestType: 'Delete', ResourceProperties, PhysicalResourceId },
        () => serving,
      );
      expect(calls).toEqual([]);
      expect(answer.Reason ?? answer.Status).toContain(expected);
    },
  );

  it('fails on creation if the properties are invalid', async () => {
    const { answer } = await serve({ ResourceProperties: { ...properties, Spec: '{' } }, () => serving);
    expect(answer.Status).toBe('FAILED');
    const other = await serve({ ResourceProperties: { Kind: 'hive' } }, () => serving);
    expect(other.answer).toMatchObject({
      Status: 'FAILED',
      Reason: expect.stringContaining('is damaged (Kind:'),
    });
  });
});

describe('a rolling update', () => {
  const event = { RequestType: 'Update', PhysicalResourceId: uid } as const;
  const running = {
    id: 1,
    state: 'running',
    pending: ['peer-1@1'],
    starting: ['bootstrap-1@2'],
    done: [],
    toAdd: [],
    toRemove: [],
    removed: [],
  };
  const updating = (update: object) => ({ ...serving, complete: false, update: { ...running, ...update } });
  const slowly = () => ({ withinMs: 855_000, callsTakeTime: true, listed: Array(9).fill(uid) });

  it('is awaited by several invocations, which send one response', async () => {
    const { answer, calls, invocations, responses } = await serve(
      event,
      (_, count) => (count < 35 ? updating({}) : { ...serving, cluster: undefined }),
      slowly(),
    );
    expect([answer.Status, invocations, responses.length]).toEqual(['SUCCESS', 3, 1]);
    expect(new Set(calls.flatMap(({ request }) => request.requestId ?? [])).size).toBe(1);
  });

  it('of a first deployment is awaited in the same way', async () => {
    const { answer, invocations } = await serve(
      {},
      (_, count) => (count < 20 ? updating({}) : { ...serving, cluster: undefined }),
      slowly(),
    );
    expect([answer.Status, answer.PhysicalResourceId, invocations]).toEqual(['SUCCESS', uid, 2]);
  });

  it.each([
    [false, { Status: 'FAILED', Reason: expect.stringContaining('rollingUpdate=false') }],
    [true, { Status: 'SUCCESS', Data: { OutdatedNodes: 'unknown' } }],
  ])('gets a response within CloudFormation’s hour (in a rollback: %s)', async (isRollback, expected) => {
    const parts = { isRollingBack: async () => isRollback };
    const { answer, tookMs } = await serve(event, () => updating({}), { ...slowly(), parts });
    expect(answer).toMatchObject(expected);
    expect(Math.floor(tookMs / 60_000)).toBe(57);
  });

  it('fails with the end of the log of the new machine', async () => {
    const log = `${'earlier\n'.repeat(300)}Error: boom\n${'    at main (agent.js:1)\n'.repeat(50)}`;
    const { answer } = await serve(
      event,
      () => updating({ state: 'failed', message: 'It has ended.', log }),
      slowly(),
    );
    expect(answer.Reason).toMatch(
      /^Rolling update 1 has stopped. It has ended. Its log ends with: .* Error: boom$/,
    );
  });

  it('fails within half an hour if the control API dies', async () => {
    const silent = { ...serving, complete: false, message: 'no control API' };
    const { answer, tookMs } = await serve(
      event,
      (_, count) => (count === 1 ? updating({}) : silent),
      slowly(),
    );
    expect(answer.Status).toBe('FAILED');
    expect(tookMs).toBeLessThan(1_800_000);
  });

  it.each([
    [3, {}, { image: 'v2' }, 'true', 'SUCCESS'],
    [3, {}, { ami: 'ami-2' }, 'true', 'SUCCESS'],
    [3, { image: 'store:2' }, {}, 'true', 'SUCCESS'],
    [3, { disk: 'none' }, {}, 'true', 'groups.store.disk'],
    [3, { scrape: ':80/metrics', metrics: { up: 'up' } }, {}, 'true', 'SUCCESS'],
    [30, {}, {}, 'true', 'SUCCESS'],
    [30, {}, { ami: 'ami-2' }, 'true', 'about 90 minutes'],
    [30, { maxUnavailable: 5 }, { ami: 'ami-2' }, 'true', 'SUCCESS'],
    // A new version of Skep replaces no machine of a program, and neither does a new default AMI.
    [300, {}, { image: 'v2', defaultAmi: 'ami-2' }, 'true', 'SUCCESS'],
    [1, {}, { image: 'v2' }, 'true', 'SUCCESS'],
  ])(
    'is checked first, for %i programs with %j and %j',
    async (count, fields, revision, RollingUpdate, expected) => {
      const specWith = (more = {}) => ({
        name: 'bees',
        groups: { store: { count, image: 'store:1', ...more } },
      });
      const check = (Declared: object) => ({
        Kind: 'update-check',
        Cluster: 'bees',
        Version: version,
        Fixed: { deploymentName: 'Bees' },
        Declared: { ...properties, ...Declared },
      });
      const spec = ClusterSpec.parse(specWith());
      const settings = runnerSettingsOf(spec, rulesOf({}), runnerAbilities.aws);
      const baseRevision = { image: 'digest of v1' };
      const nodes = Array.from({ length: count }, (_, at) => ({
        slot: `store-${at + 1}`,
        group: 'store',
        isDeclared: true,
        specVersion: 1,
        machine: 'up',
        revision: { ...baseRevision, groupImage: 'store:1' },
      }));
      const after = {
        Spec: JSON.stringify(specWith(fields)),
        RollingUpdate,
        BaseRevision: { image: 'v1', ...revision },
      };
      const { answer } = await serve(
        { ...event, OldResourceProperties: check({}), ResourceProperties: check(after) },
        () => ({
          baseRevision,
          cluster: {
            spec,
            ...settings,
            specVersion: 1,
            earlierSpecs: {},
            lastNumbers: {},
            disks: [],
            stopped: [],
            nodes,
          },
        }),
        {
          parts: {
            isRollingBack: async () => false,
            outputs: async () => new Map([['The deploy function of Bees', 'deploy-function']]),
          },
        },
      );
      expect(answer.Reason ?? answer.Status).toContain(expected);
    },
  );
});

describe('the control API’s resource', () => {
  const update = {
    RequestType: 'Update',
    PhysicalResourceId: 'skep-Serving',
    ResourceProperties: controlApi,
  } as const;
  const parts = { isRollingBack: async () => false, startGroup: async () => {} };
  const old = { serving: true, revision: 'skep@sha256:1' };
  const silent = { serving: false };

  it('waits for the new control API, and changes no cluster', async () => {
    const answers = [old, silent, { serving: true, revision: controlApi.Revision }];
    const { calls, answer } = await serve(update, () => answers.shift(), { parts });
    expect(calls.map(({ request }) => request.action)).toEqual(['ping', 'ping', 'ping']);
    // A new id would make CloudFormation delete the old resource, and with it all clusters.
    expect(answer).toMatchObject({ Status: 'SUCCESS', PhysicalResourceId: 'skep-Serving' });
  });

  it.each([
    ['does not answer', silent],
    ['still has the old settings skep@sha256:1', old],
  ])('fails if the control API %s', async (reason, ping) => {
    const { answer } = await serve(update, () => ping, { parts, withinMs: 0 });
    expect(answer).toMatchObject({ Status: 'FAILED', Reason: expect.stringContaining(reason) });
  });

  it('tears down the whole deployment on deletion', async () => {
    const { calls } = await serve({ ...update, RequestType: 'Delete' }, () => gone);
    expect(calls).toMatchObject([{ name: 'teardown-function', request: { scope: 'deployment' } }]);
  });
});

describe('the check of an update', () => {
  const deployed = { Kind: 'update-check', Cluster: 'bees', Fixed: { zones: 'a,b' } };

  it.each([
    [{}, { Cluster: 'wasps', Given: [] }, 'add -c replace=bees'],
    [{}, { Cluster: undefined }, 'declares no cluster'],
    [{}, { Cluster: 'wasps', Replace: 'ants' }, "the property replace: 'bees'"],
    [{}, { Fixed: { zones: 'a,b,c' } }, 'cannot change zones from a,b to a,b,c'],
    [{}, { Cluster: 'wasps', Replace: 'bees' }, 'SUCCESS'],
    [{}, { Cluster: undefined, Replace: 'bees' }, 'SUCCESS'],
    [{ Cluster: undefined }, {}, 'SUCCESS'],
    [{ Replace: 'ants' }, {}, 'SUCCESS'],
    [{ Given: ['expiresAt', 'spec'] }, { Given: [] }, 'add --set unset=expiresAt,spec'],
    [{ Given: ['expiresAt', 'spec'] }, { Unset: ['spec'] }, 'leaves out expiresAt,'],
    [{ Given: ['expiresAt', 'spec'] }, { Given: ['spec'], Unset: ['expiresAt'] }, 'SUCCESS'],
    [{ Given: ['spec'] }, { Given: ['expiresAt', 'spec'] }, 'SUCCESS'],
  ])('answers a change from %j to %j with "%s", and allows its rollback', async (before, after, expected) => {
    const change = async (from: object, to: object, isRollingBack: boolean) => {
      const event = {
        OldResourceProperties: { ...deployed, ...from },
        ResourceProperties: { ...deployed, ...to },
      };
      const parts = { isRollingBack: async () => isRollingBack };
      const { answer } = await serve({ RequestType: 'Update', ...event }, () => undefined, { parts });
      return answer.Reason ?? answer.Status;
    };
    expect(await change(before, after, false)).toContain(expected);
    expect(await change(after, before, true)).toBe('SUCCESS');
  });
});

describe('the check of Skep’s version', () => {
  const declaring = (db: object) => ({
    Cluster: 'bees',
    Declared: {
      ...properties,
      Spec: JSON.stringify({ name: 'bees', groups: { db: { command: 'db', ...db } } }),
    },
  });
  const withHook = declaring({ preStop: 'drain' });
  const [first, later] = [{ Version: undefined }, { Version: '90.0.0' }];

  it.each([
    [first, declaring({}), 0, 'SUCCESS'],
    [
      { ...first, ...declaring({}) },
      withHook,
      0,
      /preStop.* format 3.*upgrades Skep from 0\.1\.0.*Deploy twice/,
    ],
    // The rollback would also find the rows of a new cluster.
    [first, withHook, 0, 'Deploy twice'],
    [declaring({}), withHook, 0, 'SUCCESS'],
    [later, {}, 0, "the property downgradeFrom: '90.0.0'"],
    [{ ...later, Given: ['laterOption'] }, { Given: [] }, 0, 'add --set downgradeFrom=90.0.0'],
    [later, { DowngradeFrom: '80.0.0' }, 0, 'The stack has Skep 90.0.0'],
    [later, { DowngradeFrom: '90.0.0' }, 0, 'SUCCESS'],
    [later, { DowngradeFrom: '90.0.0' }, 1, /Cluster wasps has the format.*skep down -c wasps/],
  ])('answers case %#, and allows it in a rollback', async (before, after, formatsAhead, expected) => {
    const deployed = { Kind: 'update-check', Version: version, Fixed: { deploymentName: 'Bees' } };
    const event = {
      RequestType: 'Update',
      OldResourceProperties: { ...deployed, ...before },
      ResourceProperties: { ...deployed, ...after },
    } as const;
    const logged: string[] = [];
    const change = async (isRollingBack: boolean) => {
      const { answer } = await serve(event, () => ({}), {
        format: LATEST_FORMAT + formatsAhead,
        parts: {
          isRollingBack: async () => isRollingBack,
          outputs: async () => new Map([['The deploy function of Bees', 'deploy-function']]),
        },
        writeLog: async (_, line) => void logged.push(line),
      });
      return answer.Reason ?? answer.Status;
    };
    expect([await change(true), logged]).toEqual(['SUCCESS', []]);
    expect(await change(false)).toMatch(expected);
  });

  const instances = (state: string) => [{ instanceId: 'i-1', state }];
  const nodes = (machine: string, abilities: string[]) => ({ nodes: [{ slot: 'db-1', machine, abilities }] });
  it.each([
    [undefined, { serving: true }, 'runs the control API. First upgrade to 0.2.0'],
    [undefined, { serving: false, instances: instances('running') }, 'runs i-1. First upgrade'],
    [undefined, { serving: false, instances: instances('terminated') }, 'SUCCESS'],
    ['0.2.0', { cluster: nodes('up', []) }, 'runs db-1 of wasps. First upgrade'],
    ['0.2.0', { cluster: nodes('none', []) }, 'SUCCESS'],
    ['0.2.0', { cluster: nodes('up', ['members']) }, 'SUCCESS'],
  ])('answers an upgrade from %s, where the function says %j, by "%s"', async (Version, said, expected) => {
    const check = { Kind: 'update-check', Fixed: { deploymentName: 'Bees' } };
    const event = {
      RequestType: 'Update',
      OldResourceProperties: { ...check, Version },
      ResourceProperties: { ...check, Version: version },
    } as const;
    const parts = {
      isRollingBack: async () => false,
      outputs: async () => new Map([['The deploy function of Bees', 'deploy-function']]),
    };
    const { answer } = await serve(event, () => said, { parts });
    expect(answer.Reason ?? answer.Status).toContain(expected);
  });
});

describe('the check of an upgrade', () => {
  const x86 = { Output: 'Architecture', Value: 'amd64' };
  const arm = { ...x86, Value: 'arm64' };
  const type = (Value: string) => ({ nodeInstanceType: { Output: 'NodeInstanceType', Value } });
  const byDefault = { Architecture: x86, Defaults: { architecture: x86, ...type('t3.small') } };
  const onArm = { Architecture: arm, Defaults: type('t4g.small') };
  const none = { instances: [], volumes: [] };

  it.each([
    [{}, byDefault, none, "set the construct's property architecture to arm64."],
    [{}, { ...byDefault, Given: [] }, none, 'add --set architecture=arm64'],
    [{ Defaults: { architecture: arm } }, byDefault, none, 'has the architecture arm64, but the default'],
    [onArm, { ...onArm, Defaults: type('t5g.small') }, none, 'property nodeInstanceType to t4g.small'],
    [{}, onArm, none, 'SUCCESS'],
    // The user removes the property, or sets another value.
    [onArm, byDefault, none, 'SUCCESS'],
    [{}, { Architecture: x86, Defaults: type('t3.small') }, none, 'SUCCESS'],
    [{}, onArm, { ...none, instances: ['i-1'] }, '`skep aws migrate --stack bees --region eu-north-1`'],
    [
      {},
      byDefault,
      { ...none, volumes: [{ id: 'vol-1', uid, slot: 'db-1' }] },
      'to arm64. The nodes of this stack',
    ],
  ])(
    'answers a change from %j to %j, with the old resources %j, by "%s"',
    async (before, after, old, expected) => {
      const deployed = { Kind: 'update-check', Fixed: { deploymentName: 'Bees' } };
      const parts = {
        isRollingBack: async () => false,
        outputsByKey: async () =>
          new Map(Object.entries({ Architecture: 'arm64', NodeInstanceType: 't4g.small' })),
        oldResources: async () => old,
      };
      const event = {
        OldResourceProperties: { ...deployed, ...before },
        ResourceProperties: { ...deployed, ...after },
      };
      const { answer } = await serve({ RequestType: 'Update', ...event }, () => undefined, { parts });
      expect(answer.Reason ?? answer.Status).toContain(expected);
    },
  );
});

it.each([
  [['Database'], 'Other', 'would replace the construct Nodes'],
  [['Nodes', 'Database'], 'Shop', 'would replace the construct Nodes'],
  [['Nodes', 'Database'], 'Other', 'SUCCESS'],
])('checks a new construct among %j with the name %s', async (Constructs, deploymentName, expected) => {
  const ResourceProperties = { Kind: 'update-check', Constructs, Fixed: { deploymentName } };
  const parts = { outputs: async () => new Map([[`${CONSTRUCT_OUTPUT}Nodes`, 'Shop']]) };
  const { answer } = await serve({ ResourceProperties }, () => undefined, { parts });
  expect(answer.Reason ?? answer.Status).toContain(expected);
});

describe('the control API’s DNS name', () => {
  const ResourceProperties = { Kind: 'name', HostedZone: 'Z1', Name: 'control.bees.internal' };

  it('is removed only on deletion', async () => {
    expect((await serve({ ResourceProperties }, () => serving)).removed).toEqual([]);
    const { removed, answer } = await serve({ RequestType: 'Delete', ResourceProperties }, () => serving);
    expect(removed).toEqual(['Z1 control.bees.internal']);
    expect(answer.Status).toBe('SUCCESS');
  });
});

describe('the image resource', () => {
  it('builds the image and returns its digest', async () => {
    const { calls, answer } = await serve({ ResourceProperties: image }, (_, count) =>
      count < 3 ? { state: 'building' } : { state: 'built', image: 'registry/skep@sha256:1' },
    );
    expect(calls[0]).toEqual({ name: 'build-function', request: { sourceHash: 'abc123', waitMs: 60_000 } });
    expect(answer).toMatchObject({ Status: 'SUCCESS', Data: { Image: 'registry/skep@sha256:1' } });
  });

  it('fails with the build’s error', async () => {
    const { answer } = await serve({ ResourceProperties: image }, () => ({
      state: 'failed',
      message: 'npm ci: disk full',
    }));
    expect(answer).toMatchObject({ Status: 'FAILED', Reason: 'npm ci: disk full' });
  });

  it('only stops the builds of groups on deletion', async () => {
    const deletion = {
      RequestType: 'Delete',
      PhysicalResourceId: 'skep-Image',
      ResourceProperties: image,
    } as const;
    const { calls, answer } = await serve(deletion, () => ({}));
    expect(calls).toEqual([{ name: 'build-function', request: { action: 'stop' } }]);
    expect(answer.Status).toBe('SUCCESS');
  });
});

describe('the response to CloudFormation', () => {
  it('names a log stream that has only the reason for a failure', async () => {
    const written: string[][] = [];
    const writeLog = async (...entry: string[]) => void written.push(entry);
    const fail = () => ({ state: 'failed', message: 'No space.' });
    const { answer } = await serve({ ResourceProperties: image }, fail, { writeLog });
    expect(written).toEqual([['failures/request-1', 'No space.']]);
    expect(answer.Reason).toBe('No space. CloudWatch Log Stream: failures/request-1');
  });

  it('is sent before the function times out, even if a call hangs', async () => {
    const { answer, tookMs } = await serve({}, () => new Promise(() => undefined), { withinMs: 100_000 });
    expect(answer).toMatchObject({
      Status: 'FAILED',
      Reason: 'timed out after 100 s; run the operation again',
    });
    expect(tookMs).toBeLessThan(120_000);
  });

  it('is retried if sending fails', async () => {
    const { responses, answer } = await serve({}, () => serving, { refusals: 3 });
    expect(responses).toHaveLength(4);
    expect(answer.Status).toBe('SUCCESS');
  });

  it('has its reason truncated to 1,000 characters', async () => {
    const { answer } = await serve({}, () => {
      throw new Error('x'.repeat(5_000));
    });
    expect(String(answer.Reason)).toHaveLength(1_000);
  });
});

describe('the parts that CloudFormation cannot manage alone', () => {
  /** Handles an event with one fake AWS client. Its answers are by command, and a string is an error's name. */
  async function serveWith(event: Partial<LifecycleEvent>, answers: Record<string, unknown[]> = {}) {
    const sent: [string, unknown][] = [];
    const client = {
      async send({ constructor: command, input }: { input: unknown }) {
        const name = command.name.replace('Command', '');
        sent.push([name, input]);
        const answer = answers[name]?.shift() ?? {};
        if (typeof answer === 'string') throw Object.assign(new Error(answer), { name: answer });
        return typeof answer === 'function' ? answer(input) : answer;
      },
    };
    const clients = {
      autoScaling: client,
      balancing: client,
      cloudFormation: client,
      iam: client,
      logs: client,
      s3: Object.assign(Object.create(S3Client.prototype), client),
    };
    const parts = stackParts(clients as unknown as StackClients);
    const { answer } = await serve(event, () => ({ serving: true, revision: controlApi.Revision }), {
      parts,
    });
    expect(answer.Status).toBe('SUCCESS');
    return { sent: Object.fromEntries(sent), id: answer.PhysicalResourceId };
  }
  const logs = { ResourceProperties: { Kind: 'logs', Name: '/skep/Bees', Deployment: 'Bees' } };

  it('reuses the log group of a failed deployment, once its permissions have arrived', async () => {
    const { sent } = await serveWith(logs, {
      CreateLogGroup: ['AccessDeniedException', 'ResourceAlreadyExistsException'],
    });
    expect(sent.PutRetentionPolicy).toEqual({ logGroupName: '/skep/Bees', retentionInDays: 14 });
  });

  it.each([
    ['ROLLBACK_IN_PROGRESS', undefined],
    ['DELETE_IN_PROGRESS', { logGroupName: '/skep/Bees' }],
  ])('in %s, deletes the log group %j', async (StackStatus, deleted) => {
    const { sent } = await serveWith(
      { ...logs, RequestType: 'Delete' },
      { DescribeStacks: Array(2).fill({ Stacks: [{ StackStatus }] }) },
    );
    expect(sent.DeleteLogGroup).toEqual(deleted);
  });

  it.each([
    ['DELETE_IN_PROGRESS', 'Retain', 'declarations/lab.json', true],
    ['DELETE_IN_PROGRESS', 'Retain', 'studies/results/a/run.json', false],
    ['DELETE_IN_PROGRESS', 'Retain', 'uploads/abc', false],
    ['DELETE_IN_PROGRESS', 'Delete', 'uploads/abc', true],
    ['ROLLBACK_IN_PROGRESS', 'Delete', 'uploads/abc', false],
    ['UPDATE_ROLLBACK_COMPLETE_CLEANUP_IN_PROGRESS', 'Delete', 'declarations/lab.json', false],
  ])('in %s with %s, a bucket with %s is deleted: %s', async (StackStatus, DiskPolicy, Key, isDeleted) => {
    const list = ({ Prefix = '' }) => ({ Contents: Key.startsWith(Prefix) ? [{ Key }] : [] });
    const { sent } = await serveWith(
      { RequestType: 'Delete', ResourceProperties: { Kind: 'bucket', Name: 'files', DiskPolicy } },
      { DescribeStacks: Array(2).fill({ Stacks: [{ StackStatus }] }), ListObjectsV2: Array(3).fill(list) },
    );
    expect(['DeleteObjects' in sent, 'DeleteBucket' in sent]).toEqual([isDeleted, isDeleted]);
  });

  const role = { ResourceProperties: { Kind: 'service-linked-role', Service: 'autoscaling.amazonaws.com' } };

  it.each([
    ['a new account', {}],
    ['an account that has it', 'InvalidInputException'],
  ])('creates a service-linked role in %s, once its permissions have arrived', async (_, answer) => {
    const { sent } = await serveWith(role, { CreateServiceLinkedRole: ['AccessDenied', answer] });
    expect(sent).toEqual({ CreateServiceLinkedRole: { AWSServiceName: 'autoscaling.amazonaws.com' } });
  });

  it('never deletes a service-linked role', async () => {
    expect((await serveWith({ ...role, RequestType: 'Delete' })).sent).toEqual({});
  });

  it('renames the load balancer only if it is gone', async () => {
    const update = {
      RequestType: 'Update',
      PhysicalResourceId: 'skep-1',
      ResourceProperties: { Kind: 'balancer-name' },
    } as const;
    const after = async (answer: unknown) =>
      (await serveWith(update, { DescribeLoadBalancers: [answer] })).id;
    expect(await after({ LoadBalancers: [{}] })).toBe('skep-1');
    expect(await after('LoadBalancerNotFoundException')).toMatch(/^skep-[0-9a-f]{16}$/);
  });

  it('starts the control API of an expired deployment again', async () => {
    const { sent } = await serveWith({
      RequestType: 'Update',
      ResourceProperties: controlApi,
    });
    expect(sent.UpdateAutoScalingGroup).toEqual({
      AutoScalingGroupName: 'group',
      MinSize: 1,
      DesiredCapacity: 1,
    });
  });

  const expired = {
    RequestType: 'Update',
    ResourceProperties: { ...controlApi, ExpiresAt: '1970-01-01T00:00:00Z' },
  } as const;

  it('rolls back to an expired deployment without starting its control API', async () => {
    const { sent } = await serveWith(expired, {
      DescribeStacks: [{ Stacks: [{ StackStatus: 'UPDATE_ROLLBACK_IN_PROGRESS' }] }],
    });
    expect(Object.keys(sent)).toEqual(['DescribeStacks']);
  });

  it('rejects an update to a time that has passed', async () => {
    const { answer } = await serve(expired, () => serving);
    expect(answer).toMatchObject({ Status: 'FAILED', Reason: expect.stringContaining('time to live ended') });
  });

  it('finishes a rollback during which the nodes cannot start', async () => {
    const { answer } = await serve(
      { RequestType: 'Update', PhysicalResourceId: uid },
      () => ({ ...serving, complete: false }),
      {
        listed: [uid],
        withinMs: 0,
        parts: { isRollingBack: async () => true },
      },
    );
    expect(answer.Status).toBe('SUCCESS');
  });
});
