import { spareAddress } from '@skep/host';
import { expect, test } from 'vitest';
import { SimWorld } from './sim-world.ts';

const spare = { host: spareAddress('10.0.0.1', 3, 4), port: 7 };

function twoMachines() {
  const world = new SimWorld({ seed: 1 });
  const owner = world.createHost({ address: '10.0.0.1', upBytesPerSecond: 100_000 });
  return { world, owner, other: world.createHost({ address: '10.0.0.2' }) };
}

test('a spare address sends and receives datagrams, and no other machine can take it', async () => {
  const { world, owner, other } = twoMachines();
  const echo = await world.complete(owner.net.bindUdp(spare, (message, from) => echo.send(message, from)));
  const sources: unknown[] = [];
  const client = await world.complete(
    other.net.bindUdp({ host: '0.0.0.0', port: 0 }, (_, from) => sources.push(from)),
  );
  client.send(Uint8Array.of(1), spare);
  await world.run();
  expect(sources).toEqual([spare]);
  await expect(world.complete(other.net.bindUdp(spare, () => {}))).rejects.toMatchObject({
    code: 'address-unavailable',
  });
});

test('spare addresses share the link of their machine', async () => {
  const { world, owner, other } = twoMachines();
  let receivedBytes = 0;
  const sink = {
    onBytes({ length }: Uint8Array) {
      receivedBytes += length;
      return length;
    },
    onClose() {},
  };
  const { local } = await world.complete(other.net.listenTcp({ host: other.address, port: 7 }, () => sink));
  for (let group = 0; group < 5; group++)
    owner.net
      .connectTcp(local, sink, { localHost: spareAddress(owner.address, group, 0) })
      .send(new Uint8Array(100_000));
  await world.run({ until: () => receivedBytes === 500_000 });
  expect(receivedBytes).toBe(500_000);
  expect(world.nowMs).toBeGreaterThan(5_000);
});
