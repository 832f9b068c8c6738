import { expect, it } from 'vitest';
import { type Actor, formatActor } from './decisions/actor.ts';
import { upgradeRow } from './row-upgrade.ts';

it.each<[string, Actor]>([
  ['bootstrap-2@13', { kind: 'machine', slot: 'bootstrap-2', generation: 13 }],
  ['watchdog', { kind: 'watchdog' }],
  ['operator', { kind: 'operator' }],
  ['fault 3', { kind: 'fault', id: '3' }],
])('parses the stored actor "%s" and formats it as the same text', (text, askedBy) => {
  expect(upgradeRow('redeployments', { term: 1, askedBy: text })).toEqual({ term: 1, askedBy });
  expect(upgradeRow('redeployments', { askedBy })).toEqual({ askedBy });
  expect(formatActor(askedBy)).toBe(text);
});

it('reads an empty lease holder as no holder', () => {
  expect(upgradeRow('lease', { term: 0, holder: '' })).toStrictEqual({ term: 0 });
});
