import { expect, it } from 'vitest';
import { machineOrder } from '../testing/orders.ts';
import { type DeployComponents, deploy } from './deploy.ts';

it('lists a terminated instance only if the key of its disk may be to blame', async () => {
  const { machine } = machineOrder();
  const found = [
    'Client.InvalidKMSKey.InvalidState: The KMS key provided is in an incorrect state',
    'Client.InternalError: Client error on launch',
    'Client.UserInitiatedShutdown: User initiated shutdown',
  ].map((reason, index) => ({ instanceId: `i-${index}`, state: 'terminated', machine, reason }));
  const components = { instances: { list: async () => found } } as unknown as DeployComponents;
  expect(await deploy(components, { action: 'list' })).toMatchObject({
    instances: ['i-0', 'i-1'].map((instanceId) => ({
      instanceId,
      problem: expect.stringContaining('volumeKey'),
    })),
  });
});
