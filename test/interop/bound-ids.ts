/**
 * Pings a libtorrent node that enforces BEP 42, over IPv4 and IPv6, and prints the results. Run it in an empty
 * network namespace: it gives the loopback interface public addresses.
 */
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { formatAddress } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { createDht, isBoundTo, type Pong } from '@skep/p2p-core/discovery/dht';
import { LibtorrentDht } from './libtorrent-dht.ts';

const ip = (command: string) => execFileSync('ip', command.split(' '), { encoding: 'utf8' });
if (ip('-o link show up') !== '')
  throw new Error('This network is in use. Run the program with unshare -rn.');
ip('link set lo up');

const host = createNodeHost();
const results = [];
for (const [ours, theirs] of [
  ['50.0.1.1', '60.0.2.1'],
  ['2a00:1:2:3::1', '2a01:4:5:6::1'],
] as const) {
  for (const address of [ours, theirs])
    ip(`address add ${address} dev lo${address.includes(':') ? ' nodad' : ''}`);
  const router = await createDht({ host }, { local: { host: ours, port: 0 }, bootstrap: [] });
  const libtorrent = new LibtorrentDht(formatAddress(router.local), formatAddress({ host: theirs, port: 0 }));
  const address = { host: theirs, port: await libtorrent.listening };
  const ping = async (nodeId?: Uint8Array) => {
    const dht = await createDht({ host }, { local: { host: ours, port: 0 }, bootstrap: [], nodeId });
    const pong = await new Promise<Pong | undefined>((resolve) =>
      dht.ping(address, (_, pong) => resolve(pong)),
    );
    dht.close();
    return pong;
  };
  // libtorrent takes a bound id once our router has told it its address.
  let pong = await ping();
  for (let tries = 0; tries < 200 && !(pong && isBoundTo(pong.id, theirs)); tries++) {
    await sleep(50);
    pong = await ping();
  }
  results.push({
    acceptsBoundId: pong !== undefined,
    acceptsOtherId: (await ping(new Uint8Array(20).fill(1))) !== undefined,
    hasBoundId: pong && isBoundTo(pong.id, theirs),
    reportsOurAddress: pong?.seenAs?.host === ours,
  });
  router.close();
  await libtorrent.close();
}
await host.close();
console.log(JSON.stringify(results));
