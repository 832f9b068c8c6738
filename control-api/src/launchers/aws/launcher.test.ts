/** Behaviour specific to `AwsLauncher`. The compliance suite runs against the real functions in test/aws/. */

import type { InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
import { ReceiveMessageCommand, type SQSClient } from '@aws-sdk/client-sqs';
import type { LaunchOutcome, ListedInstance, MachineToken } from '@skep/contract';
import { rulesOf } from '@skep/contract';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { EndUnconfirmed, type LaunchRequest, type MachineExit, machineRef } from '../../ports/launcher.ts';
import { createVirtualHost } from '../../testing/virtual-host.ts';
import * as freezer from './freezer.ts';
import { AwsLauncher } from './launcher.ts';

beforeAll(() => {
  const spy = vi.spyOn(freezer, 'askFreezer').mockResolvedValue(false);
  return () => spy.mockRestore();
});

const clusterUid = 'c'.repeat(32);

interface FunctionRequest {
  readonly action?: string;
  readonly scope?: string;
  readonly machines?: readonly ({ machine: MachineToken } & MachineToken)[];
  readonly instanceIds?: readonly string[];
}

interface World {
  readonly launchAnswer?: (machine: MachineToken) => Omit<LaunchOutcome & { instanceId?: string }, 'token'>;
  /** Overrides the response of a function. Return undefined to use the default response. */
  readonly override?: (name: string, asked: FunctionRequest) => unknown;
  /** How many polls of the queue fail before one succeeds. */
  readonly queueFailures?: number;
}

function world({
  launchAnswer = ({ slot }) => ({ outcome: 'launched', instanceId: idOf(slot) }),
  override,
  queueFailures = 0,
}: World = {}) {
  const virtual = createVirtualHost();
  const { clock, compute } = virtual.host;
  const calls: { name: string; asked: FunctionRequest }[] = [];
  let listed: ListedInstance[] = [];
  const messages: string[] = [];
  const deleted: string[] = [];
  const errors: string[] = [];
  let polls = 0;
  const answerOf = (name: string, asked: FunctionRequest): unknown => {
    const other = override?.(name, asked);
    if (other !== undefined) return other;
    if (asked.action === 'launch') {
      return {
        outcomes: asked.machines!.map(({ machine }) => ({ token: machine.token, ...launchAnswer(machine) })),
      };
    }
    if (asked.action === 'list') {
      return {
        instances: listed.filter(({ instanceId }) => asked.instanceIds?.includes(instanceId) ?? true),
      };
    }
    return { state: 'gone', left: [], gone: asked.machines!.map(({ token }) => token) };
  };
  const lambda = {
    async send({ input }: InvokeCommand) {
      const asked = JSON.parse(new TextDecoder().decode(input.Payload as Uint8Array)) as FunctionRequest;
      calls.push({ name: input.FunctionName!, asked });
      const answer = answerOf(input.FunctionName!, asked);
      if (answer instanceof Error) throw answer;
      const thrown =
        (answer as { errorMessage?: string }).errorMessage === undefined
          ? {}
          : { FunctionError: 'Unhandled' };
      return { Payload: new TextEncoder().encode(JSON.stringify(answer)), ...thrown };
    },
  } as unknown as LambdaClient;
  const sqs = {
    async send(command: { input: { Entries?: { ReceiptHandle: string }[] } }) {
      if (!(command instanceof ReceiveMessageCommand)) {
        deleted.push(...command.input.Entries!.map(({ ReceiptHandle }) => ReceiptHandle));
        return {};
      }
      polls += 1;
      if (polls <= queueFailures)
        throw Object.assign(new Error('no such queue'), { name: 'QueueDoesNotExist' });
      await new Promise<void>((resolve) => {
        clock.setTimer(20, resolve);
      });
      return {
        Messages: messages.splice(0).map((Body, index) => ({ Body, ReceiptHandle: `receipt-${index}` })),
      };
    },
  } as unknown as SQSClient;
  const launcher = new AwsLauncher(
    { clock, lambda, sqs },
    {
      deployFunction: 'deploy',
      teardownFunction: 'teardown',
      eventsQueue: 'https://sqs/ends',
      subnets: [{ subnetId: 'subnet-a', zone: 'a', cidr: '10.0.0.0/16' }],
      onError: (message) => errors.push(message),
    },
  );
  const exits: MachineExit[] = [];
  launcher.watch((exit) => exits.push(exit));
  const request = (slot: string): LaunchRequest => {
    const machine = machineRef(compute, { clusterUid, slot, generation: 1, attempt: 1 });
    return {
      machine,
      config: { listen: { host: '10.0.0.4' } } as LaunchRequest['config'],
      rules: rulesOf({}),
    };
  };
  return {
    ...virtual,
    launcher,
    calls,
    exits,
    deleted,
    errors,
    request,
    listing(instances: ListedInstance[]) {
      listed = instances;
    },
    emitExit(instanceId: string, state = 'shutting-down') {
      messages.push(
        JSON.stringify({
          source: 'aws.ec2',
          'detail-type': 'EC2 Instance State-change Notification',
          detail: { 'instance-id': instanceId, state },
        }),
      );
    },
    emitWarning(instanceId: string) {
      const detail = { 'instance-id': instanceId, 'instance-action': 'terminate' };
      messages.push(
        JSON.stringify({
          source: 'aws.ec2',
          'detail-type': 'EC2 Spot Instance Interruption Warning',
          detail,
        }),
      );
    },
    async complete<T>(action: Promise<T>): Promise<T> {
      let isDone = false;
      const watched = action.finally(() => {
        isDone = true;
      });
      watched.catch(() => undefined);
      while (!isDone) await virtual.advance(5);
      return watched;
    },
  };
}

const idOf = (slot: string) => `i-${slot.split('-')[1]!.padStart(8, '0')}`;

describe('AwsLauncher', () => {
  it('terminates a machine that does not confirm a pause, and reports it as taken away', async () => {
    const { launcher, request, complete, calls, exits } = world();
    const { machine } = await complete(launcher.launch(request('peer-1')));
    await complete(launcher.pause(machine, '127.0.0.1'));
    expect(calls.at(-1)).toMatchObject({ name: 'teardown', asked: { machines: [machine] } });
    expect(exits).toMatchObject([{ isEvicted: true, evidence: expect.stringContaining('did not pause') }]);
  });

  it('batches and deduplicates concurrent launches', async () => {
    const { launcher, calls, request, complete } = world();
    const requests = Array.from({ length: 60 }, (_, index) => request(`peer-${index + 1}`));
    const launched = await complete(
      Promise.all([...requests, requests[0]!].map((each) => launcher.launch(each))),
    );
    expect(launched.map(({ name }) => name)).toEqual([
      ...requests.map(({ machine }) => idOf(machine.slot)),
      idOf('peer-1'),
    ]);
    expect(calls.map(({ asked }) => asked.machines!.length)).toEqual([25, 25, 10]);
  });

  it('limits launches to the EC2 request rate', async () => {
    const { launcher, request, complete, host } = world();
    const launch = (count: number) =>
      complete(
        Promise.all(Array.from({ length: count }, (_, at) => launcher.launch(request(`peer-${at + 1}`)))),
      );
    await launch(300);
    // After a burst of 50, the other 250 launches run at two per second, which takes up to 125 s.
    expect(host.clock.now()).toBeGreaterThan(112_000);
    expect(host.clock.now()).toBeLessThan(126_000);
  });

  it.each([
    ['called-off', { outcome: 'called-off', message: 'stopped' }],
    ['no-capacity', { outcome: 'no-capacity', message: 'full' }],
    ['no-free-address', { outcome: 'no-free-address', message: 'taken' }],
    ['refused', { outcome: 'refused', message: 'no quota' }],
    ['not-launched', { outcome: 'not-launched', message: 'busy' }],
  ] as const)('rejects with the code and message of the outcome %s', async (code, outcome) => {
    const { launcher, request, complete } = world({ launchAnswer: () => outcome });
    await expect(complete(launcher.launch(request('peer-1')))).rejects.toMatchObject({
      code,
      message: outcome.message,
    });
  });

  it.each([
    [
      'a function that throws',
      { errorMessage: 'SKEP_TABLE: must be set' },
      'deploy failed: SKEP_TABLE: must be set',
    ],
    [
      'a function that cannot be called',
      Object.assign(new Error('Rate Exceeded.'), { name: 'TooManyRequestsException' }),
      'deploy could not be called: TooManyRequestsException: Rate Exceeded.',
    ],
    ['an invalid response', { outcomes: 'many' }, 'deploy returned an invalid response'],
    ['a response that omits the machine', { outcomes: [] }, 'deploy returned no outcome for this machine'],
  ])('treats %s as an unknown outcome', async (_, answer, message) => {
    const { launcher, request, complete } = world({
      override: (name) => (name === 'deploy' ? answer : undefined),
    });
    await expect(complete(launcher.launch(request('peer-1')))).rejects.toMatchObject({
      code: 'not-launched',
      message: expect.stringContaining(message),
    });
  });

  it('reports an exit once when the instance list confirms the event', async () => {
    const { launcher, request, complete, exits, emitExit, listing, advance, deleted } = world();
    const asked = request('peer-1');
    await complete(launcher.launch(asked));
    listing([{ machine: asked.machine, instanceId: idOf('peer-1'), state: 'shutting-down' }]);
    emitExit(idOf('peer-1'));
    emitExit(idOf('peer-1'), 'terminated');
    await advance(1_000);
    expect(exits).toEqual([{ machine: asked.machine, evidence: 'its instance i-00000001 is shutting-down' }]);
    expect(deleted).toEqual(['receipt-0', 'receipt-1']);
  });

  it('reports a Spot warning as an eviction while the instance still runs', async () => {
    const { launcher, request, complete, exits, emitWarning, listing, advance } = world();
    const asked = request('peer-1');
    await complete(launcher.launch(asked));
    listing([{ machine: asked.machine, instanceId: idOf('peer-1'), state: 'running' }]);
    for (const slot of ['peer-9', 'peer-1', 'peer-1']) emitWarning(idOf(slot));
    await advance(100);
    expect(exits).toEqual([
      { machine: asked.machine, evidence: 'EC2 is reclaiming its Spot instance i-00000001', isEvicted: true },
    ]);
  });

  it('allocates addresses for all slots but peers', async () => {
    const slots = [
      { role: 'bootstrap', group: 'bootstrap' },
      { role: 'peer', group: 'others' },
      { role: 'index', group: 'index' },
    ] as const;
    const places = await world().launcher.allocate(3, [], { slots });
    expect(places.map(({ listen }) => listen.host)).toEqual(['10.0.0.4', undefined, '10.0.0.5']);
  });

  it('does not report an exit until the instance list confirms it', async () => {
    const { launcher, request, complete, exits, emitExit, listing, advance } = world();
    const asked = request('peer-1');
    await complete(launcher.launch(asked));
    listing([{ machine: asked.machine, instanceId: idOf('peer-1'), state: 'running' }]);
    emitExit(idOf('peer-1'));
    await advance(2_500);
    expect(exits).toEqual([]);
    listing([]);
    await advance(1_000);
    expect(exits).toMatchObject([{ evidence: 'its instance i-00000001 is terminated' }]);
  });

  it('passes on the problem for which EC2 has ended an instance', async () => {
    const { launcher, request, complete, exits, emitExit, listing, advance } = world();
    const asked = request('peer-1');
    await complete(launcher.launch(asked));
    listing([
      { machine: asked.machine, instanceId: idOf('peer-1'), state: 'terminated', problem: 'bad key' },
    ]);
    emitExit(idOf('peer-1'));
    await advance(1_000);
    expect(exits).toMatchObject([{ evidence: 'its instance i-00000001 is terminated: bad key' }]);
  });

  it('retries while the queue cannot be read, and reports the error once', async () => {
    const { launcher, request, complete, exits, emitExit, advance, errors } = world({ queueFailures: 3 });
    await complete(launcher.launch(request('peer-1')));
    emitExit(idOf('peer-1'));
    await advance(20_000);
    expect(exits).toHaveLength(1);
    expect(errors).toEqual([
      expect.stringMatching(/^cannot process EC2 instance events \(QueueDoesNotExist: no such queue\)/),
    ]);
    launcher.close();
  });

  it('reports a machine that exited before its launch returned', async () => {
    const { launcher, request, complete, exits, emitExit, advance } = world();
    emitExit(idOf('peer-1'));
    await advance(100);
    await complete(launcher.launch(request('peer-1')));
    await advance(100);
    expect(exits).toMatchObject([{ machine: { slot: 'peer-1' } }]);
  });

  it('detects an exit within two minutes if its event is lost', async () => {
    const { launcher, request, complete, exits, listing, advance } = world();
    const [one, other] = [request('peer-1'), request('peer-2')];
    await complete(Promise.all([launcher.launch(one), launcher.launch(other)]));
    listing([{ machine: other.machine, instanceId: idOf('peer-2'), state: 'running' }]);
    // The check that runs every minute skips recent launches, because EC2 may not list them yet.
    await advance(50_000);
    expect(exits).toEqual([]);
    await advance(70_000);
    expect(exits.map(({ machine }) => machine.slot)).toEqual(['peer-1']);
  });

  it('does not cancel a future launch when it kills a machine that does not exist', async () => {
    const { launcher, request, calls, complete } = world();
    await complete(launcher.kill(request('peer-1').machine));
    expect(calls.filter(({ name }) => name === 'teardown')).toEqual([]);
  });

  it('reports only once why a machine cannot be terminated', async () => {
    let teardownCalls = 0;
    const left = ['peer-1@1: i-1 could not be terminated: OperationNotPermitted: it is protected'];
    const { launcher, request, complete, errors } = world({
      override(name) {
        if (name !== 'teardown') return undefined;
        teardownCalls += 1;
        return teardownCalls < 4 ? { state: 'ending', left, gone: [] } : undefined;
      },
    });
    await complete(launcher.stop(request('peer-1').machine));
    expect(errors).toEqual(left);
  });

  it('repeats the teardown call until the machine is gone', async () => {
    let teardownCalls = 0;
    const { launcher, request, complete } = world({
      override(name) {
        if (name !== 'teardown') return undefined;
        teardownCalls += 1;
        return teardownCalls < 4
          ? { state: 'ending', left: ['peer-1@1: i-1 is shutting-down'], gone: [] }
          : undefined;
      },
    });
    await complete(launcher.stop(request('peer-1').machine));
    expect(teardownCalls).toBe(4);
  });

  it('says that an instance does not end, and gives up on it only by force', async () => {
    const { launcher, request, complete, host } = world({
      override: (name) => (name === 'teardown' ? { state: 'ending', left: [], gone: [] } : undefined),
    });
    const { machine } = request('db-1');
    const startMs = host.clock.now();
    await expect(complete(launcher.stop(machine))).rejects.toThrow(EndUnconfirmed);
    expect(host.clock.now() - startMs).toBeGreaterThanOrEqual(300_000);
    await complete(launcher.stop(machine, { isForced: true }));
    expect(host.clock.now() - startMs).toBeLessThan(301_000);
  });
});

describe('a call for a log', () => {
  const byLambda = Object.assign(new Error('Rate Exceeded.'), { name: 'TooManyRequestsException' });
  const byCloudWatch = { errorType: 'ThrottlingException', errorMessage: 'Rate exceeded' };

  it.each([
    ['is repeated if Lambda throttles it', byLambda, 3, 'the end'],
    ['is repeated if CloudWatch throttles it', byCloudWatch, 3, 'the end'],
    ['fails if the throttling goes on', byCloudWatch, Infinity, 'deploy failed: Rate exceeded'],
    ['is not repeated after another error', { errorMessage: 'denied' }, 1, 'deploy failed: denied'],
  ])('%s', async (_, failure, times, expected) => {
    const { launcher, request, advance, calls } = world({
      override: (): unknown => (calls.length <= times ? failure : { text: 'the end' }),
    });
    const text = launcher.logs(request('peer-1').machine, 100).catch((error) => error.message);
    await advance(20_000);
    expect(await text).toBe(expected);
    launcher.close();
  });
});
