import { expect, it } from 'vitest';
import { hideUrlSecrets } from './url-secrets.ts';

const magnet = `magnet:?xt=urn:btih:${'1'.repeat(40)}&dn=a&tr=udp%3A%2F%2Fopen.example%3A80%2Fannounce`;

it.each([
  ['open "db://ada:p@ss@db/shop" now', 'open "db://***@db/shop" now'],
  ['redis://:plum@db', 'redis://***@db'],
  ['db://[env USER]:plum@db', 'db://***@db'],
  ['https://a.example/b?page=2&api_key=plum&c=3', 'https://a.example/b?page=2&api_key=***&c=3'],
  ['https://a.example/plum/announce failed', 'https://a.example/*** failed'],
  ['https://a.example/announce.php?pk=plum', 'https://a.example/***'],
  [`${magnet}&tr=http%3A%2F%2Fa.example%2Fplum&ws=http%3A%2F%2Fa.example%2Fplum`, magnet],
])('hides the secret in %s', (text, hidden) => {
  expect(hideUrlSecrets(text)).toBe(hidden);
});

it.each([magnet, 'http://a.example/announce', 'http://a.example/@ada?page=2'])('keeps %s', (text) => {
  expect(hideUrlSecrets(text)).toBe(text);
});
