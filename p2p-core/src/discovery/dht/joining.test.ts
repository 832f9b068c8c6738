import { expect, it } from 'vitest';
import { createDht } from './dht.ts';
import { decodeKrpc, encodeKrpc } from './krpc.ts';
import { World } from './testing/world.ts';

it('finds a peer although one host has offered many ports as start addresses', async () => {
  const world = new World();
  const infoHash = world.random.bytes(20);
  const at = (number: number) => ({ host: `10.0.0.${number}`, port: 1 });
  const start = (number: number) =>
    createDht({ host: world.host(number) }, { local: at(number), bootstrap: [] });
  const [seed, leech] = [await start(1), await start(2)];
  leech.addNodes([seed.local]);
  world.run(1_000);
  for (let port = 1; port <= 200; port++) {
    const socket = await world.host(6).net.bindUdp({ host: '10.6.6.6', port }, (message, from) => {
      const { transactionId } = decodeKrpc(message)!;
      const values = Array.from({ length: 190 }, (_, last) => Uint8Array.of(10, 9, port, last, 0, 1));
      socket.send(encodeKrpc({ kind: 'response', transactionId, id: infoHash.with(19, port), values }), from);
    });
    for (const node of [seed, leech]) node.addNodes([socket.local]);
  }
  world.run(1_000);
  seed.announce(infoHash, 1);
  const found: unknown[] = [];
  leech.findPeers(infoHash, (peers) => found.push(...peers));
  world.run(10_000);
  expect(found).toContainEqual(at(1));
});
