/** Tests SKEP_OFFLINE. Uses 11.0.0.0/8, a public range in which no host is expected to respond. */
import dns from 'node:dns';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { HostError } from '../../host.ts';
import { createNodeHost, isOffline, type NodeHost } from '../index.ts';
import { publicAddresses } from './offline.ts';

let host: NodeHost;
beforeEach(() => {
  host = createNodeHost({ isOffline: true });
});
afterEach(() => host.close());

test.each([
  ...['8.8.8.8', '100.63.0.1', '172.32.0.1', '192.0.1.1', '192.169.0.1', '203.0.114.1', '223.255.255.255'],
  ...['100.64.0.1', '192.0.2.1', '198.18.0.1', '198.51.100.1', '203.0.113.1', '240.0.0.1'],
  ...['2001:db8::1', '3fff::1', 'fec0::1', '::8.8.8.8'],
  ...['2606:4700::1111', '2001:4860::8888', '::ffff:8.8.8.8', '64:ff9b::808:808', '2002:808:808::1'],
])('offline mode blocks %s', (address) => {
  expect(publicAddresses.check(address, address.includes(':') ? 'ipv6' : 'ipv4')).toBe(true);
});

test.each([
  ...['0.0.0.0', '10.1.2.3', '127.0.0.1', '169.254.1.1', '172.16.0.1', '172.31.255.255'],
  ...['192.168.0.1', '224.0.0.1', '239.192.152.143'],
  ...['255.255.255.255', '::', '::1', 'fd00::1', 'fe80::1', 'ff15::efc0:988f'],
  '::ffff:10.0.0.1',
])('offline mode allows %s', (address) => {
  expect(publicAddresses.check(address, address.includes(':') ? 'ipv6' : 'ipv4')).toBe(false);
});

test('SKEP_OFFLINE enables offline mode unless it is empty or 0', () => {
  expect(['1', 'true', '0', '', undefined].map((SKEP_OFFLINE) => isOffline({ SKEP_OFFLINE }))).toEqual([
    true,
    true,
    false,
    false,
    false,
  ]);
});

test('a TCP connection to a public address fails', async () => {
  const error = await new Promise<HostError | undefined>((resolve) => {
    host.net.connectTcp({ host: '11.0.0.1', port: 6881 }, { onBytes: () => 0, onClose: resolve });
  });
  expect(error).toMatchObject({ code: 'blocked', message: expect.stringContaining('SKEP_OFFLINE') });
});

test('only a socket that joined a group sends multicast', async () => {
  const group = { host: '239.192.152.143', port: 0 };
  const first = Promise.withResolvers<Uint8Array>();
  const member = await host.net.joinMulticast(group, '127.0.0.1', first.resolve);
  const plain = await host.net.bindUdp({ host: '127.0.0.1', port: 0 }, () => {});
  const to = { ...group, port: member.local.port };
  plain.send(Uint8Array.of(1), to);
  member.send(Uint8Array.of(2), to);
  expect(await first.promise).toEqual(Uint8Array.of(2));
});

describe('an HTTP request', () => {
  test.each(['http://11.0.0.1/announce', 'https://11.0.0.1/announce', 'http://[2000::1]/announce'])(
    'to %s fails',
    async (url) => {
      await expect(host.http.fetch(url)).rejects.toMatchObject({
        code: 'blocked',
        message: expect.stringContaining('SKEP_OFFLINE'),
      });
    },
  );
});

describe('a name', () => {
  const servers = dns.getServers();
  afterEach(() => dns.setServers(servers));

  test.each(['http', 'https'])(
    'of an %s server is rejected if it resolves to a public address',
    async (scheme) => {
      const lookup = vi.spyOn(dns, 'lookup').mockImplementation((...args: unknown[]) => {
        setImmediate(args.at(-1) as (...result: unknown[]) => void, null, [
          { address: '11.0.0.1', family: 4 },
        ]);
      });
      onTestFinished(() => lookup.mockRestore());
      await expect(host.http.fetch(`${scheme}://localhost/`)).rejects.toMatchObject({ code: 'blocked' });
    },
  );

  test('is not looked up at a public name server', async () => {
    dns.setServers(['11.0.0.1']);
    await expect(host.net.resolve('tracker.invalid')).rejects.toThrow('SKEP_OFFLINE');
    await expect(host.http.fetch('http://tracker.invalid/')).rejects.toThrow('SKEP_OFFLINE');
    expect(await host.net.resolve('localhost')).toContain('127.0.0.1');
  });
});
