import { expect, it } from 'vitest';
import { decodeChanges, encodeChanges } from './link.ts';

it('keeps changes intact in text that needs no escapes in a URL', () => {
  const changes = [
    { atMs: 40, method: 'POST', path: '/v1/clusters/hive/faults', body: '{"a":"é>>>???"}' },
    { atMs: 80, method: 'GET', path: '/v1/clusters/hive/search?q=film' },
  ];
  expect(encodeChanges(changes)).toMatch(/^[\w-]+$/);
  expect(decodeChanges(encodeChanges(changes))).toEqual(changes);
  expect(decodeChanges(encodeChanges([]))).toEqual([]);
});

it.each(['%', btoa('[[1,"GET"'), btoa('{}'), btoa('[[1,"GET","@evil/"]]'), btoa('[["1","GET","/v1/"]]')])(
  'says that a link with the changes %s is damaged',
  (text) => expect(() => decodeChanges(text)).toThrow('This link is damaged'),
);
