import { fromHex } from '@skep/host/bytes';
import { expect, test } from 'vitest';
import { crc32c } from '../../crc32c.ts';
import { canonicalPriority, priorityAmong } from './canonical-priority.ts';

const at = (host: string, port = 6881) => ({ host, port });
const crcOf = (hex: string) => crc32c(fromHex(hex)!);

test.each([
  // The first two are the examples of BEP 40.
  [at('123.213.32.10'), at('98.76.54.32'), 0xec2d7224],
  [at('123.213.32.10'), at('123.213.32.234'), 0x99568189],
  [at('10.1.255.255'), at('10.1.2.255'), crcOf('0a0102550a01ff55')],
  [at('10.1.2.3', 0x1234), at('10.1.2.3', 0xff), crcOf('00ff1234')],
  [
    at('2001:db8:ff:ffff::ff'),
    at('2001:db8:fe::'),
    crcOf(`20010db800fe${'00'.repeat(10)}20010db800ff5555${'00'.repeat(7)}55`),
  ],
  [at('10.1.2.3'), at('::1'), undefined],
])('%o and %o agree on their priority', (a, b, priority) => {
  expect([canonicalPriority(a, b), canonicalPriority(b, a)]).toEqual([priority, priority]);
});

test('a peer on the internet is ranked only by our public address', () => {
  const [local, external, peer] = [at('192.168.0.2'), at('123.213.32.10'), at('98.76.54.32')];
  expect([priorityAmong([local], peer), priorityAmong([local, external], peer)]).toEqual([
    undefined,
    0xec2d7224,
  ]);
});
