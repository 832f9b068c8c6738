import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Address, type Host, HostError, type HttpInit } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { expect, test, vi } from 'vitest';
import { type EncodableValue, encodeBencode } from '../wire/bencode.ts';
import { trackerSource } from './tracker-source.ts';

const responses: Record<string, () => Response> = {
  down: () => {
    throw new HostError('refused', 'http://user:secret@down/passkey');
  },
  strict: () => response({ 'failure reason': 'Unknown key 0123456789abcdef in the request' }),
  chatty: () => response({ peers: '', 'warning message': 'Update your client' }),
};

function response(fields: Record<string, EncodableValue>): Response {
  return new Response(encodeBencode(fields) as Uint8Array<ArrayBuffer>);
}

function start(host: Host, tiers: string[][], onPeers: (peers: readonly Address[]) => void = () => {}) {
  return trackerSource(host, tiers).start({
    infoHash: new Uint8Array(20),
    peerId: new Uint8Array(20),
    downloading: () => undefined,
    welcome: () => 'unused',
    isBanned: () => false,
    listenPort: 1,
    onPeers,
    totals: () => ({ uploadedBytes: 0, downloadedBytes: 0, leftBytes: 1 }),
  });
}

test('resolves peer host names from a tracker', async () => {
  const peers = [
    { ip: '10.0.0.1', port: 1 },
    { ip: 'twice.invalid', port: 2 },
    { ip: 'no-such-host.invalid', port: 3 },
  ];
  const host = { ...createNodeHost(), http: { fetch: async () => response({ peers }) } } as unknown as Host;
  vi.spyOn(host.net, 'resolve')
    .mockResolvedValueOnce(['10.0.0.2', '10.0.0.3'])
    .mockRejectedValue(new HostError('name-not-found', ''));
  const found: Address[] = [];
  const source = start(host, [['http://a/announce']], (some) => void found.push(...some));
  await expect.poll(() => found.length).toBe(3);
  expect(found).toEqual([
    { host: '10.0.0.1', port: 1 },
    { host: '10.0.0.2', port: 2 },
    { host: '10.0.0.3', port: 2 },
  ]);
  await source.stop();
});

test('takes no local peers from a tracker on the internet, not even by name', async () => {
  const peers = ['127.0.0.1', '::ffff:127.0.0.1', '10.0.0.1', '198.51.100.1', 'name.invalid'].map((ip) => ({
    ip,
    port: 1,
  }));
  const fetch = async (_url: string, { checkAddress }: HttpInit) => {
    checkAddress!('203.0.113.9');
    return response({ peers });
  };
  const host = { ...createNodeHost(), http: { fetch } } as unknown as Host;
  vi.spyOn(host.net, 'resolve').mockResolvedValue(['127.0.0.1', '198.51.100.2']);
  const found: string[] = [];
  const source = start(
    host,
    [['http://a/announce']],
    (some) => void found.push(...some.map(({ host }) => host)),
  );
  await expect.poll(() => found).toEqual(['198.51.100.1', '198.51.100.2']);
  await source.stop();
});

test('reports the state of each tracker without revealing secrets in its URL', async () => {
  const fetch = async (url: string) => responses[new URL(url).hostname]!();
  const host = { ...createNodeHost(), http: { fetch } } as unknown as Host;
  const tiers = [
    ['wss://user:secret@other:1/passkey'],
    ['http://user:sec/ret@broken/passkey'],
    ['http://user:secret@down/passkey'],
    ['http://strict:81/announce?passkey=0123456789abcdef'],
    ['https://chatty/passkey'],
    ['http://last/passkey'],
  ];
  const source = start(host, tiers);
  await expect.poll(() => source.trackers?.()[4]?.state).toBe('working');
  const unsupported = 'Skep can use only trackers with http and https URLs, or udp URLs with a port.';
  expect(source.trackers?.()).toEqual([
    { url: 'wss://other:1', state: 'unsupported', message: unsupported },
    { url: 'unreadable URL', state: 'unsupported', message: unsupported },
    {
      url: 'http://down',
      state: 'failed',
      message: 'The tracker could not be reached: the connection was refused.',
    },
    {
      url: 'http://strict:81',
      state: 'refused',
      message: 'The tracker refused: Unknown key … in the request',
    },
    { url: 'https://chatty', state: 'working', peers: 0, message: 'The tracker warns: Update your client' },
    { url: 'http://last', state: 'waiting' },
  ]);
  await source.stop();
});

test('says that an https tracker does not use TLS', async ({ onTestFinished }) => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const source = start(createNodeHost(), [
    [`https://127.0.0.1:${(server.address() as AddressInfo).port}/announce`],
  ]);
  await expect.poll(() => source.trackers?.()[0]?.message, { timeout: 10_000 }).toContain('does not use TLS');
  await source.stop();
});

test('says that no peer name from a tracker resolves', async () => {
  const peers = [{ ip: 'gone.invalid', port: 1 }];
  const host = { ...createNodeHost(), http: { fetch: async () => response({ peers }) } } as unknown as Host;
  vi.spyOn(host.net, 'resolve').mockRejectedValue(new HostError('name-not-found', ''));
  const source = start(host, [['http://a/announce']]);
  await expect.poll(() => source.trackers?.()[0]?.message).toContain('gone.invalid');
  await source.stop();
});
