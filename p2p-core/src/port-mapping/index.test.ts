/** Covers the timing of a PCP router. test/interop/port-mapping.test.ts uses a real one. */

import type { UdpHandler } from '@skep/host';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { PortMapping } from './index.ts';
import type { MapperHost, Protocol } from './mapper.ts';

const GATEWAY = '192.168.1.1';

/** A router that grants port 50006 for TCP and 50017 for UDP. */
function start(protocols: readonly [Protocol, ...Protocol[]], settings: Partial<typeof router> = {}) {
  Object.assign(router, { isUp: true, responds: true, mapped: new Set() }, settings);
  const bindUdp = async (_: unknown, onMessage: UdpHandler) => ({
    close: () => {},
    send: (request: Uint8Array) => {
      if (!router.isUp || request[0] !== 2) return;
      const response = Buffer.from(request);
      const protocol = request[36] === 6 ? 'TCP' : 'UDP';
      if (response.readUInt32BE(4) === 0) router.mapped.delete(protocol);
      else router.mapped.add(protocol);
      response[1] = 0x81;
      response.writeUInt16BE(50_000 + request[36]!, 42);
      if (router.responds) setTimeout(onMessage, 1, response, { host: GATEWAY, port: 5351 });
    },
  });
  const setTimer = (ms: number, callback: () => void) => {
    const timer = setTimeout(callback, ms);
    return { cancel: () => clearTimeout(timer) };
  };
  const net = { bindUdp, defaultRoute: async () => ({ gateway: GATEWAY, localHost: '192.168.1.2' }) };
  const host = { clock: { setTimer }, random: { bytes: (length: number) => new Uint8Array(length) }, net };
  return new PortMapping(host as unknown as MapperHost, { host: '0.0.0.0', port: 6881 }, protocols);
}

const router = { isUp: true, responds: true, mapped: new Set<string>() };
const wait = vi.advanceTimersByTimeAsync;
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('a node without TCP maps and announces its UDP port', async () => {
  const mapping = start(['UDP']);
  await wait(100);
  expect([mapping.publicPort, ...router.mapped]).toEqual([50_017, 'UDP']);
});

test('finds a router that starts late, and maps again after its restart', async () => {
  const mapping = start(['TCP', 'UDP'], { isUp: false });
  await wait(8_000);
  expect(mapping.state).toBe('failed');
  router.isUp = true;
  await wait(10_000);
  expect([mapping.publicPort, ...router.mapped]).toEqual([50_006, 'TCP', 'UDP']);
  router.mapped.clear();
  await wait(5 * 60_000);
  expect(router.mapped.size).toBe(2);
});

test.each([
  { responses: 'were all lost', responds: false, atMs: 8_000 },
  { responses: 'are still due', responds: false, atMs: 100 },
  { responses: 'stop', responds: true, atMs: 100 },
])('removes all mappings if the responses $responses', async ({ responds, atMs }) => {
  const mapping = start(['TCP', 'UDP'], { responds });
  await wait(atMs);
  expect(router.mapped).toContain('TCP');
  router.responds = false;
  await Promise.all([mapping.close(), wait(500)]);
  expect([...router.mapped]).toEqual([]);
});
