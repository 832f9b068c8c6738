import { createApiClient, type SlotName } from '@skep/contract';
import { LamportClock } from '@skep/p2p-core/ring';
import { SimWorld } from '@skep/sim';
import { expect, it } from 'vitest';
import { RingService, type RingServiceEvent } from './ring.ts';

const keys = Object.fromEntries(['bootstrap-2', 'bootstrap-3'].map((slot) => [slot, '00'.repeat(32)]));
const command = { kind: 'form-ring', keys, ageMs: 0, leaseMs: 5_000 } as const;
const local = { host: '10.0.0.2', port: 7_000 };

function serviceOf(world: SimWorld, onEvent: (event: RingServiceEvent) => void = () => undefined) {
  const host = world.createHost({ address: local.host });
  const service = new RingService(host, {
    heartbeatPort: 0,
    clusterUid: 'c',
    cluster: 'bees',
    self: { slot: 'bootstrap-1', generation: 1 },
    local,
    stateDirectory: '/ring',
    graceMs: 6_000,
    orphanMs: 60_000,
    lamport: new LamportClock(),
    client: () => createApiClient({ baseUrl: 'http://10.0.0.1:80', fetch: host.http.fetch }),
    onEvent,
  });
  return { host, service };
}

function memberOf(slot: SlotName, generation: number) {
  const address = slot === 'bootstrap-1' ? local : { host: `10.0.1.${generation}`, port: local.port };
  return { slot, generation, address, voter: true, admittedAtTerm: 0 };
}

it('joins the ring on a retry if its port was in use at first', async () => {
  const world = new SimWorld({ seed: 1 });
  const { host, service } = serviceOf(world);
  const members = [memberOf('bootstrap-1', 1)];
  const form = () => service.apply([{ ...command, configuration: { version: 1, members } }]);
  const other = await world.complete(host.net.bindUdp(local, () => undefined));
  await expect(world.complete(form())).rejects.toMatchObject({ code: 'address-in-use' });
  other.close();
  await world.complete(form());
  expect(service.isReady()).toBe(true);
  await world.complete(service.close({ graceful: false }));
});

it('reports the members that each configuration adds and removes', async () => {
  const world = new SimWorld({ seed: 2 });
  const adopted: unknown[] = [];
  const { service } = serviceOf(world, ({ type, atMs: _, lamport: __, ...rest }) => {
    if (type === 'configuration-adopted') adopted.push(rest);
  });
  const form = async (version: number, ...others: [SlotName, number][]) => {
    const members = [
      memberOf('bootstrap-1', 1),
      ...others.map(([slot, generation]) => memberOf(slot, generation)),
    ];
    await world.complete(service.apply([{ ...command, configuration: { version, members } }]));
  };
  await form(1, ['bootstrap-2', 1], ['bootstrap-3', 1]);
  await form(2, ['bootstrap-2', 2], ['bootstrap-3', 1]);
  // Outdated and repeated configurations emit no event.
  await form(1, ['bootstrap-2', 1], ['bootstrap-3', 1]);
  await form(2, ['bootstrap-2', 2], ['bootstrap-3', 1]);
  await form(4, ['bootstrap-2', 3], ['bootstrap-3', 2]);
  expect(adopted).toEqual([
    { version: 2, added: 'bootstrap-2@2', removed: 'bootstrap-2@1' },
    { version: 4, added: 'bootstrap-2@3 bootstrap-3@2', removed: 'bootstrap-2@2 bootstrap-3@1' },
  ]);
  await world.complete(service.close({ graceful: false }));
});
