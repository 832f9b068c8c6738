import { expect, it } from 'vitest';
import { decideReap, type Found, stacksToCheck } from './decision.ts';

const nowMs = Date.parse('2026-12-01T12:00:00Z');
const PAST = '2026-12-01T11:59:59Z';
const FUTURE = '2026-12-01T12:00:01Z';
const STACK = 'arn:aws:cloudformation:eu-north-1:123456789012:stack/bees/1';
const found = (rest: Partial<Found> = {}): Found => ({
  kind: 'instance',
  id: 'i-1',
  deployment: 'bees',
  ...rest,
});

it.each([
  ['that has expired', found({ expiresAt: PAST }), {}, true],
  ['that expires now', found({ expiresAt: '2026-12-01T12:00:00Z' }), {}, true],
  ['that expires later', found({ expiresAt: FUTURE }), {}, false],
  ['without an expiry time', found(), {}, false],
  ['that never expires', found({ expiresAt: 'never' }), {}, false],
  ['with an invalid expiry time', found({ expiresAt: 'soon' }), {}, false],
  ['of a deleted stack', found({ stack: STACK, expiresAt: FUTURE }), { goneStacks: new Set([STACK]) }, true],
  ['of an existing stack', found({ stack: STACK }), { goneStacks: new Set(['another']) }, false],
  [
    'of a deployment whose time to live was extended',
    found({ expiresAt: PAST }),
    { own: { deployment: 'bees', expiresAt: FUTURE } },
    false,
  ],
  [
    'of a deployment whose time to live was removed',
    found({ expiresAt: PAST }),
    { own: { deployment: 'bees' } },
    false,
  ],
  [
    'of a deployment whose time to live was shortened',
    found({ expiresAt: FUTURE }),
    { own: { deployment: 'bees', expiresAt: PAST } },
    true,
  ],
  ['of a different deployment', found({ expiresAt: PAST }), { own: { deployment: 'wasps' } }, true],
])('decides whether to reap a resource %s', (_, each, known, isReaped) => {
  expect(decideReap([each], { goneStacks: new Set<string>(), nowMs, ...known })).toEqual(
    isReaped ? [each] : [],
  );
});

it('reaps groups first, then instances, then interfaces', () => {
  const all = [
    found({ kind: 'interface', id: 'eni-1', expiresAt: PAST }),
    found({ kind: 'instance', id: 'i-1', expiresAt: PAST }),
    found({ kind: 'group', id: 'control', expiresAt: PAST }),
  ];
  const order = decideReap(all, { goneStacks: new Set(), nowMs }).map(({ kind }) => kind);
  expect(order).toEqual(['group', 'instance', 'interface']);
});

it('checks the stack of unexpired resources only, and only once', () => {
  const all = [
    found({ stack: STACK }),
    found({ id: 'i-2', stack: STACK }),
    found({ id: 'i-3', stack: 'gone anyway', expiresAt: PAST }),
  ];
  expect(stacksToCheck(all, undefined, nowMs)).toEqual([STACK]);
});
