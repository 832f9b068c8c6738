/** Covers routers that miniupnpd cannot imitate. test/interop/port-mapping.test.ts uses the real one. */

import { createNodeHost } from '@skep/host/node';
import { expect, onTestFinished, test } from 'vitest';
import { decodeLocation, decodeServices, upnpMapper } from './upnp.ts';

const utf8 = (text: string) => new TextEncoder().encode(text);
const service = (kind: string, url: string) =>
  `<service><serviceType>urn:schemas-upnp-org:service:WAN${kind}Connection:1</serviceType>
  <controlURL>${url}</controlURL></service>`;

test('ignores URLs that do not point at the router', () => {
  const found = (host: string) =>
    decodeLocation(utf8(`HTTP/1.1 200 OK\r\nLocation: http://${host}/d\r\n`), '10.0.0.1');
  expect([found('10.0.0.1:80'), found('127.0.0.1')]).toEqual(['http://10.0.0.1/d', undefined]);
  const xml = `<URLBase>http://10.0.0.9/</URLBase>${service('IP', '//10.0.0.9/a')}${service('PPP', '/b')}`;
  expect(decodeServices(xml, 'http://10.0.0.1/d').map(({ url }) => url)).toEqual(['http://10.0.0.1/b']);
});

const request = { protocol: 'TCP', internalPort: 7000, externalPort: 7000, lifetimeSeconds: 60 } as const;
const { signal } = new AbortController();

async function mapperAt(respond: (url: string, body: string) => Response) {
  const host = createNodeHost();
  onTestFinished(() => host.close());
  const gateway = '127.0.19.1';
  const { local } = await host.http.serve({ host: gateway, port: 0 }, async (call) =>
    call.method === 'GET'
      ? new Response(service('PPP', '/unused') + service('IP', '/used'))
      : respond(call.url, await call.text()),
  );
  const ssdp = await host.net.bindUdp({ host: gateway, port: 1900 }, (_, from) =>
    ssdp.send(utf8(`HTTP/1.1 200 OK\r\nLOCATION: http://${gateway}:${local.port}/\r\n\r\n`), from),
  );
  return upnpMapper(host, { gateway, localHost: '127.0.0.1' });
}

test('skips an unused connection, and accepts a permanent mapping if the router has no other', {
  tags: ['needs-loopback-range'],
}, async () => {
  const added: string[] = [];
  const map = await mapperAt((url, body) => {
    const code = url.endsWith('/unused') ? 501 : body.includes('Duration>0<') ? 0 : 725;
    if (code !== 0) return new Response(`<errorCode>${code}</errorCode>`, { status: 500 });
    added.push(/ExternalPort>(\d+)/.exec(body)![1]!);
    return new Response('<u:AddPortMappingResponse/>');
  });
  expect(await map(request, signal)).toMatchObject({ externalPort: 7000 });
  expect(added).toEqual(['7000']);
});

test.each(['<html>Please log in</html>', '<errorCode>718</errorCode>'])(
  'does not take %s with status 200 for a mapping',
  { tags: ['needs-loopback-range'] },
  async (text) => {
    const map = await mapperAt(() => new Response(text));
    await expect(map(request, signal)).rejects.toThrow('refused');
  },
);
