/** Tests that a node on `::` announces to a tracker over IPv4 and IPv6 (BEP 7). */

import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished, vi } from 'vitest';
import { announce } from './index.ts';
import { actions, viewOf } from './udp-messages.ts';

const request = {
  infoHash: new Uint8Array(20),
  peerId: new Uint8Array(20),
  port: 1,
  uploadedBytes: 0,
  downloadedBytes: 0,
  leftBytes: 0,
};

function hostWithBothFamilies() {
  const host = createNodeHost();
  onTestFinished(() => host.close());
  vi.spyOn(host.net, 'resolve').mockResolvedValue(['127.0.0.1', '::1']);
  return host;
}

it.each([
  ['::', ['127.0.0.1', '::1']],
  ['0.0.0.0', ['127.0.0.1']],
])('a UDP announce from %s comes from %j', { tags: ['needs-ipv6'] }, async (localHost, expected) => {
  const host = hostWithBothFamilies();
  const sources = new Set<string>();
  const socket = await host.net.bindUdp({ host: '::', port: 0 }, (message, from) => {
    if (viewOf(message).getUint32(8) === actions.announce) sources.add(from.host);
    socket.send(Uint8Array.of(...message.subarray(8, 16), ...new Uint8Array(12)), from);
  });
  await announce(host, `udp://tracker.test:${socket.local.port}`, request, { localHost });
  await expect.poll(() => [...sources].sort()).toEqual(expected);
});

it('an HTTP announce from :: succeeds if only one family works', async () => {
  const host = hostWithBothFamilies();
  const fetch = vi.spyOn(host.http, 'fetchPlain').mockImplementation(async (_, init) => {
    if (init?.family !== 6) throw new Error('No route');
    return new Response('d8:intervali60e5:peers6:abcdefe');
  });
  const { peers } = await announce(host, 'http://tracker.test/announce', request, { localHost: '::' });
  expect([peers.length, fetch.mock.calls.map(([, init]) => init?.family)]).toEqual([1, [4, 6]]);
});
