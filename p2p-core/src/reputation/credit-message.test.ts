import { expect, test } from 'vitest';
import { decodeCredit, encodeCredit } from './credit-message.ts';

const ipv4 = { address: { host: '97.98.99.100', port: 0x6566 }, weight: 0x67 };
const ipv6 = { address: { host: '2001:db8::1', port: 1 }, weight: 255 };
const bytes = (text: string) => new TextEncoder().encode(text);

test('a credit takes six bytes of address and one of weight', () => {
  expect(new TextDecoder().decode(encodeCredit([ipv4]))).toBe('d1:p6:abcdef1:w1:ge');
});

test('each address keeps its weight, and weight 0 names nobody', () => {
  expect(decodeCredit(encodeCredit([ipv6, { ...ipv4, weight: 0 }, ipv4]))).toEqual([ipv4, ipv6]);
});

test.each([
  ['is cut off', bytes('d1:p6:abc')],
  ['has no weights', bytes('d1:p6:abcdefe')],
  ['has too many weights', bytes('d1:p6:abcdef1:w2:gge')],
  ['has a partial address', bytes('d1:p7:abcdefx1:w1:ge')],
  ['has port 0', bytes('d1:p12:abcd\0\0abcdef1:w2:ghe')],
  ['names 51 peers', encodeCredit(Array(51).fill(ipv4))],
  ['exceeds 4 KiB', bytes(`d1:p6:abcdef1:w1:g1:x4096:${'x'.repeat(4096)}e`)],
])('rejects a message that %s', (_, payload) => {
  expect(decodeCredit(payload)).toBeUndefined();
});
