/** Sends CloudFormation's events to the real lifecycle and deploy functions and the real control API, on a virtual clock. */
import { DeployRequest, replaceOutputDescription, TeardownRequest } from '@skep/contract';
import { Orders } from '@skep/control-api';
import type { Http, HttpInit } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type DeployComponents, deploy } from '../../../lambdas/src/deploy/deploy.ts';
import { LaunchAgreements } from '../../../lambdas/src/launches/agreement.ts';
import { type LifecycleComponents, serveLifecycle } from '../../../lambdas/src/lifecycle/lifecycle.ts';
import type { Kind, LifecycleEvent } from '../../../lambdas/src/lifecycle/request.ts';
import { Lab, params } from './lab.ts';

const INVENTED_ID = 'Shop-Resource-1A2B3C4D5E6F';
const functionNames = { Deploy: 'deploy', Teardown: 'teardown', Build: 'build' };
const baseRevision = { image: 'skep' };
const specOf = (command: string) => ({ name: params.cluster, groups: { db: { count: 2, command } } });

/** For each kind: its properties, and the account after a creation, an update and a deletion. */
const kinds: Record<Kind, readonly [object, string, string, string]> = {
  'update-check': [{ Fixed: {} }, '', '', ''],
  logs: [{ Name: '/skep/Shop', Deployment: 'Shop' }, 'logs', 'logs', ''],
  'service-linked-role': [{ Service: 'autoscaling.amazonaws.com' }, 'role', 'role', 'role'],
  image: [{ SourceHash: 'abc' }, 'build', 'build', ''],
  'balancer-name': [{}, '', '', ''],
  name: [{ HostedZone: 'Z1', Name: 'control' }, '', '', 'name removed'],
  'control-api': [{ Revision: 'one', ControlGroup: 'group' }, '', '', 'torn down'],
  cluster: [
    { Deployment: 'Shop', RollingUpdate: 'true', BaseRevision: baseRevision },
    'v1, v1',
    'v2, v2',
    '',
  ],
};

type Answer = { Status: string; Reason?: string; PhysicalResourceId: string };

async function openStack(Kind: Kind) {
  const lab = await Lab.open('aws');
  const { host, store, launcher } = lab.world;
  const agreements = new LaunchAgreements({ store });
  const account = new Set<string>();
  let orders: Orders;
  let requests = 0;

  async function tearDown(request: TeardownRequest) {
    if (request.scope === 'deployment') account.add('torn down');
    await agreements.close(request.scope === 'cluster' ? request.clusterUid : undefined);
    for (const { agent } of lab.living().values()) launcher.crash(agent.launched.machine, 'terminated');
    return {
      state: 'gone',
      left: [],
      gone: [],
      kept: 'keepDisks' in request && request.keepDisks ? ['vol-1 (db-1)'] : [],
    };
  }
  async function call(name: string, request: object): Promise<unknown> {
    await sleep(host.clock, 40);
    const parts = { ...host, store, agreements, baseRevision } as unknown as DeployComponents;
    if (name === 'deploy') return deploy(parts, DeployRequest.parse(request));
    if (name === 'teardown') return tearDown(TeardownRequest.parse(request));
    account['action' in request ? 'delete' : 'add']('build');
    return { state: 'built', image: 'skep' };
  }
  // As in the deploy function, a closed cluster gets no machine.
  const launch = launcher.launch.bind(launcher);
  launcher.launch = async (request) =>
    (await agreements.isClosed(request.machine.clusterUid))
      ? Promise.reject(new Error('closed'))
      : launch(request);

  const stack = {
    lab,
    phase: 'deploying' as 'deploying' | 'updating' | 'rolling back' | 'cleaning up',
    log: [] as string[],
    outputs: new Map<string, string>(),
    startControlApi() {
      orders = new Orders(
        { ...host, store, client: lab.api },
        { revision: 'one', onError: (line) => stack.log.push(line) },
      );
      orders.start();
    },
    stopControlApi: () => orders.stop(),
    contents: () =>
      [
        ...account,
        ...lab
          .living()
          .values()
          .map(({ started }) => started?.command),
      ].join(', '),
    event(
      RequestType: LifecycleEvent['RequestType'],
      PhysicalResourceId?: string,
      command = RequestType === 'Create' ? 'v1' : 'v2',
    ): LifecycleEvent {
      const ResourceProperties = {
        Kind,
        ...functionNames,
        ...kinds[Kind][0],
        Spec: JSON.stringify(specOf(command)),
      };
      const place = {
        ResponseURL: 'https://cloudformation.invalid',
        StackId: 'Shop',
        LogicalResourceId: 'Resource',
      };
      requests += 1;
      return {
        ...place,
        RequestType,
        RequestId: `request-${requests}`,
        PhysicalResourceId,
        ResourceProperties,
        OldResourceProperties: ResourceProperties,
      };
    },
    /** Sends the events five seconds apart, and resolves with their answers. */
    async send(...events: LifecycleEvent[]): Promise<Answer[]> {
      const answers: Answer[] = [];
      for (const [at, event] of events.entries()) {
        serve(event, (answer) => {
          answers[at] = answer;
        });
        await lab.pass(5);
      }
      while (answers.flat().length < events.length) await lab.pass(5);
      return answers;
    },
    create: async () => (await stack.send(stack.event('Create')))[0]!.PhysicalResourceId,
  };

  function serve(event: LifecycleEvent, onAnswer: (answer: Answer) => void): void {
    async function fetch(_url: string, { body }: HttpInit) {
      onAnswer(JSON.parse(String(body)));
      return new Response();
    }
    const components: LifecycleComponents = {
      ...host,
      http: { fetch } as unknown as Http,
      functions: { call } as LifecycleComponents['functions'],
      names: { remove: async () => void account.add('name removed') },
      parts: {
        isRollingBack: async () => stack.phase === 'rolling back',
        hasFinishedUpdate: async () => stack.phase === 'cleaning up',
        isInUpdate: async () => stack.phase !== 'deploying',
        outputs: async () => stack.outputs,
        createLogGroup: async () => void account.add('logs'),
        deleteLogGroup: async () => void account.delete('logs'),
        createServiceLinkedRole: async () => account.size < account.add('role').size,
        startGroup: async () => undefined,
        hasBalancer: async () => true,
      },
      writeLog: async (_, line) => void stack.log.push(line),
      invokeAgain: async (next) => serve(next, onAnswer),
    };
    void serveLifecycle(components, event, 855_000);
  }

  stack.startControlApi();
  onTestFinished(() => lab.close());
  return stack;
}

describe.each(Object.keys(kinds) as Kind[])('the resource %s', (kind) => {
  const [, created, updated, deleted] = kinds[kind];

  describe.each([
    ['Create', created],
    ['Update', updated],
    ['Delete', deleted],
  ] as const)('takes %s', (type, contents) => {
    async function prepare() {
      const stack = await openStack(kind);
      return { stack, event: stack.event(type, type === 'Create' ? undefined : await stack.create()) };
    }

    it.each([1, 2])('%i times', async (times) => {
      const { stack, event } = await prepare();
      const answers = await stack.send(...Array(times).fill(event));
      const { PhysicalResourceId = answers[0]!.PhysicalResourceId } = event;
      expect(answers).toMatchObject(Array(times).fill({ Status: 'SUCCESS', PhysicalResourceId }));
      expect(stack.contents()).toBe(contents);
    });

    it('after a cancelled creation', async () => {
      const stack = await openStack(kind);
      // The machines boot for so long that the first invocation still waits.
      stack.lab.isCutOff = () => stack.lab.world.host.clock.now() < 30_000;
      const [, answer] = await stack.send(
        stack.event('Create'),
        stack.event(type, type === 'Create' ? undefined : INVENTED_ID),
      );
      expect([answer!.Reason, stack.contents()]).toEqual([undefined, contents]);
    });

    it('without the control API', async () => {
      const { stack, event } = await prepare();
      const before = stack.contents();
      stack.stopControlApi();
      const [answer] = await stack.send(event);
      const needsIt = type !== 'Delete' && (kind === 'cluster' || kind === 'control-api');
      expect([answer!.Reason, stack.contents()]).toEqual(
        needsIt ? [expect.stringContaining('control API'), before] : [undefined, contents],
      );
    });
  });

  it('survives the deletion of an earlier, cancelled attempt', async () => {
    const stack = await openStack(kind);
    await stack.create();
    stack.phase = 'cleaning up';
    await stack.send(stack.event('Delete', INVENTED_ID));
    expect(stack.contents()).toBe(created);
  });
});

describe('the cluster', () => {
  it.each([
    ['Update', 'v2, v2'],
    ['Delete', ''],
  ] as const)('ignores a Create that arrives again after the %s', async (type, contents) => {
    const stack = await openStack('cluster');
    const creation = stack.event('Create');
    const [answer] = await stack.send(creation);
    await stack.send(stack.event(type, answer!.PhysicalResourceId));
    await stack.send(creation);
    expect(stack.contents()).toBe(contents);
  });

  it.each([
    ['the stack', 'crash', ''],
    ['someone else', 'v1', 'own, own'],
  ])('of %s, after the rollback of a failed creation', async (owner, command, contents) => {
    const stack = await openStack('cluster');
    if (owner !== 'the stack') await stack.lab.api.applySpec({ params, body: specOf('own') });
    const [answer] = await stack.send(stack.event('Create', undefined, command));
    expect(answer!.Reason).toContain(owner === 'the stack' ? 'keeps failing' : 'did not create it');
    await stack.send(stack.event('Delete', answer!.PhysicalResourceId));
    expect(stack.contents()).toBe(contents);
  });

  it.each([
    [undefined, 'v1, v1'],
    ['Update', 'v3, v3'],
    ['Delete', ''],
  ] as const)('gets its rollback when the control API returns, unless %s follows', async (type, contents) => {
    const stack = await openStack('cluster');
    const id = await stack.create();
    await stack.send(stack.event('Update', id));
    stack.stopControlApi();
    stack.phase = 'rolling back';
    expect(await stack.send(stack.event('Update', id, 'v1'))).toMatchObject([{ Status: 'SUCCESS' }]);
    expect(stack.log.join()).toMatch(/rollback .* not complete.*when it returns/);
    stack.phase = 'deploying';
    await stack.lab.pass(3_600);
    stack.lab.world.host.clock.setTimer(20_000, stack.startControlApi);
    if (type) await stack.send(stack.event(type, id, 'v3'));
    await stack.lab.pass(120);
    expect(stack.contents()).toBe(contents);
    if (type !== 'Delete')
      expect(await stack.lab.api.getCluster({ params })).toMatchObject({ specVersion: 3 });
  });

  it.each([
    ['cluster', 'deploying', undefined, false],
    ['cluster', 'updating', undefined, true],
    ['cluster', 'rolling back', undefined, false],
    ['cluster', 'cleaning up', params.cluster, false],
    ['cluster', 'cleaning up', 'another', true],
    ['cluster', 'cleaning up', undefined, true],
    ['control-api', 'deploying', undefined, false],
    ['control-api', 'rolling back', undefined, true],
    ['control-api', 'cleaning up', undefined, true],
  ] as const)(
    'in the Delete of %s while %s with `replace: %s` keeps its disks: %s',
    async (kind, phase, replace, keeps) => {
      const stack = await openStack(kind);
      const id = await stack.create();
      stack.phase = phase;
      if (replace) stack.outputs.set(replaceOutputDescription('Shop'), replace);
      await stack.send(stack.event('Delete', id));
      expect(stack.log.join().includes('vol-1 (db-1)')).toBe(keeps);
    },
  );

  it('names the lack of capacity in a first deployment', async () => {
    const stack = await openStack('cluster');
    stack.lab.world.launcher.full.has = () => true;
    expect(await stack.send(stack.event('Create'))).toMatchObject([
      { Reason: expect.stringContaining('no room for') },
    ]);
  });
});
