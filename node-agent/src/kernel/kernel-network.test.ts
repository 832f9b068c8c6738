import { expect, it } from 'vitest';
import { type NetworkHelper, openKernelNetwork } from './kernel-network.ts';

it('reports the rules as lost if a request fails before the connection to the helper closes', async () => {
  const failure = new Error('write EPIPE');
  const helper: NetworkHelper = {
    lost: new Promise(() => undefined),
    async ask(request) {
      if ('counters' in request) throw failure;
      return { output: 'mtu 1500', sent: {}, received: {} };
    },
  };
  const system = { release: '6.1', congestionControl: 'cubic' };
  const kernel = await openKernelNetwork(helper, {
    system,
    address: '10.0.0.1',
    device: 'eth0',
    apiHosts: [],
  });
  await expect(kernel.counters()).rejects.toBe(failure);
  await expect(kernel.lost).resolves.toBe(failure);
});
