import { expect, it } from 'vitest';
import { openKernelNetwork } from './kernel-network.ts';
import type { NetworkHelper } from './target.ts';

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
    exemptHosts: [],
  });
  await expect(kernel.counters()).rejects.toBe(failure);
  await expect(kernel.lost).resolves.toBe(failure);
});

it.each([
  ['Docker Desktop', /type ifb|numgen/],
  ['WSL 2', /fwd to/],
])('sets delay, loss and a download limit without the modules that %s lacks', async (_name, missing) => {
  const helper: NetworkHelper = {
    lost: new Promise(() => undefined),
    async ask(request) {
      if ('input' in request && missing.test(request.input)) throw new Error('Operation not supported');
      return { output: 'mtu 1500 link/ether 02:00:00:00:00:01', sent: {}, received: {} };
    },
  };
  const system = { release: '6.6', congestionControl: 'cubic' };
  const kernel = await openKernelNetwork(helper, { system, address: '', device: 'eth0', exemptHosts: [] });
  await kernel.setConditions({
    link: { downBytesPerSecond: 1e6 },
    paths: [{ with: 'any', delayMs: 5, lossRate: 0.01 }],
  });
  expect(kernel.facts?.delay).toBe('nfqueue');
});
