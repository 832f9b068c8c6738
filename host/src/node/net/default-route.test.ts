import { expect, test } from 'vitest';
import { gatewayIn } from './default-route.ts';

const linux = (...routes: string[]) => routes.map((route) => route.replaceAll(' ', '\t')).join('\n');

test.each([
  [
    'Linux',
    linux('tun0 00000000 0100080A 0003 0 0 0 00000080', 'eth0 00000000 0102A8C0 0003 0 0 9 00000000'),
  ],
  ['macOS', 'Internet:\ndefault   link#22   UCSg   utun3\ndefault   192.168.2.1   UGScg   en0'],
  ['Windows', 'Active Routes:\r\n     0.0.0.0     0.0.0.0     192.168.2.1     192.168.2.7   25\r\n'],
])('finds the router in the routing table of %s', (_, table) => {
  expect(gatewayIn(table)).toBe('192.168.2.1');
});

test('finds no router on a point-to-point link', () => {
  expect(gatewayIn(linux('ppp0 00000000 00000000 0001 0 0 0 00000000'))).toBeUndefined();
});
