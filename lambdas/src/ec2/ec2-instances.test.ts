import { describe, expect, it } from 'vitest';
import { machineOrder } from '../testing/orders.ts';
import { errorResponse, type ScriptedResponse, scriptedEc2 } from '../testing/scripted-ec2.ts';
import { Ec2Instances } from './ec2-instances.ts';

const { machine } = machineOrder();
const tags = {
  'skep:deployment': 'bees',
  'skep:uid': machine.clusterUid,
  'skep:slot': machine.slot,
  'skep:generation': '1',
  'skep:attempt': '1',
  'skep:token': machine.token,
};

function page(
  instanceIds: readonly string[],
  nextToken?: string,
  ofTags: Record<string, string> = tags,
): ScriptedResponse {
  const tagSet = Object.entries(ofTags).map(
    ([key, value]) => `<item><key>${key}</key><value>${value}</value></item>`,
  );
  const items = instanceIds.map(
    (id) =>
      `<item><instanceId>${id}</instanceId><instanceState><name>running</name></instanceState><tagSet>${tagSet.join('')}</tagSet></item>`,
  );
  const next = nextToken === undefined ? '' : `<nextToken>${nextToken}</nextToken>`;
  const body = `<DescribeInstancesResponse><reservationSet><item><instancesSet>${items.join('')}</instancesSet></item></reservationSet>${next}</DescribeInstancesResponse>`;
  return { status: 200, body };
}
const done: ScriptedResponse = { status: 200, body: '<TerminateInstancesResponse/>' };

function scriptedInstances(
  answer: (request: number, parameters: Readonly<Record<string, string>>) => ScriptedResponse,
) {
  const { client, requests } = scriptedEc2((request) => answer(request, requests.at(-1)!));
  return { instances: new Ec2Instances({ ec2: client }, { deployment: 'bees' }), requests };
}

describe('listing instances', () => {
  it('filters by deployment, reads all pages and identifies machines by their tags', async () => {
    const { instances, requests } = scriptedInstances((request) =>
      request === 1 ? page(['i-1'], 'more') : page(['i-2'], undefined, { 'skep:token': 'invalid' }),
    );
    expect(await instances.list({ clusterUid: machine.clusterUid })).toEqual([
      { instanceId: 'i-1', state: 'running', machine },
      { instanceId: 'i-2', state: 'running' },
    ]);
    expect(requests[0]).toMatchObject({
      'Filter.1.Name': 'tag:skep:deployment',
      'Filter.1.Value.1': 'bees',
      'Filter.3.Name': 'tag-key',
      'Filter.3.Value.1': 'skep:token',
      'Filter.4.Name': 'tag:skep:uid',
    });
    expect(requests[1]).toMatchObject({ NextToken: 'more' });
  });

  it('splits tokens into batches that fit in a request', async () => {
    const { instances, requests } = scriptedInstances(() => page([]));
    await instances.find(Array.from({ length: 450 }, (_, index) => ({ token: String(index) })));
    expect(
      requests.map((sent) => Object.keys(sent).filter((key) => key.startsWith('Filter.2.Value')).length),
    ).toEqual([199, 199, 52]);
    for (const sent of requests) expect(sent['Filter.1.Value.1']).toBe('bees');
  });
});

describe('terminating', () => {
  it('reports an instance that cannot be terminated and terminates the rest', async () => {
    const { instances, requests } = scriptedInstances((_, parameters) =>
      Object.values(parameters).includes('i-2')
        ? errorResponse('OperationNotPermitted', 400, 'it is protected')
        : done,
    );
    expect(await instances.terminate(['i-1', 'i-2', 'i-3'])).toEqual([
      'i-2 could not be terminated: OperationNotPermitted: it is protected',
    ]);
    expect(requests).toHaveLength(4);
  });

  it('ignores an instance that no longer exists', async () => {
    const { instances } = scriptedInstances(() => errorResponse('InvalidInstanceID.NotFound'));
    expect(await instances.terminate(['i-1'])).toEqual([]);
  });
});

describe('console output', () => {
  const consoleResponse = (text: string): ScriptedResponse => ({
    status: 200,
    body: `<GetConsoleOutputResponse><output>${btoa(text)}</output></GetConsoleOutputResponse>`,
  });

  it('returns the latest output, or the boot output if the instance type has no other', async () => {
    expect(await scriptedInstances(() => consoleResponse('serving')).instances.consoleOutput('i-1')).toBe(
      'serving',
    );
    const old = scriptedInstances((_, { Latest }) =>
      Latest === 'true' ? errorResponse('UnsupportedOperation') : consoleResponse('booting'),
    );
    expect(await old.instances.consoleOutput('i-1')).toBe('booting');
    const foreign = scriptedInstances(() => errorResponse('UnauthorizedOperation', 403));
    await expect(foreign.instances.consoleOutput('i-1')).rejects.toThrow();
  });
});
