import type { ChokeRound, PieceChoice } from '@skep/p2p-core';
import { type Evidence, type ReputationPolicy, reputationPolicies } from '@skep/p2p-core/reputation';
import { expect, it } from 'vitest';
import { strategyStarter, syntaxErrorIn } from './index.ts';

const components = {
  random: { float: () => 0.5, bytes: () => new Uint8Array() },
  reputation: reputationPolicies.own,
  emit() {},
};
const choice = {
  candidates: () => [3, 4],
  started: () => [],
  suggested: () => [],
  rarest: () => 4,
} as unknown as PieceChoice;
const round = { peers: [{ downloadRate: 1 }], slots: 4, random: () => 0.5 } as unknown as ChokeRound;
const evidence = { accountOf: () => ({ received: 7, sent: 0 }) } as unknown as Evidence;
const returning = (decisions: string) => `export default ({ record }) => ({\n${decisions}\n});`;

/** Asks the strategy for each decision once. */
function use(source: string, params = {}, start = strategyStarter()) {
  const { policies, status } = start(components, { file: './a.ts', source, params });
  const piece = policies.piecePolicy?.pickPiece(choice);
  policies.chokePolicy?.choosePeers(round);
  policies.blockPolicy?.pickRequest({ requests: [{ peer: {} }] } as never);
  policies.blockPolicy?.suggestPieces({ peer: {}, pieceCount: 5, unsent: () => [] } as never);
  policies.piecePolicy?.onPiece?.({ index: 0 } as never);
  const rating = (policies.reputation as ReputationPolicy | undefined)?.rate('peer', evidence);
  return { piece, rating, ...status() };
}

it('runs a file with types, type imports, other exports and parameters', () => {
  const source = `import type { Strategy } from '@skep/p2p-core';
import {
  type StrategySetup,
} from '@skep/p2p-core';
export default function mine({ param, record }: StrategySetup): Strategy {
  const offset = param('offset', 0);
  record('randomShare', Math.random());
  return { pickPiece: () => FIRST + offset };
}
export const FIRST: number = 2;`;
  expect(use(source, { offset: 1 })).toEqual({ piece: 3, metrics: { randomShare: 0.5 } });
});

it.each([
  ' export default () => ({ pickPiece: () => 3 });',
  '\texport  const FIRST = 3;\n\texport\n  default () => ({ pickPiece: () => FIRST });',
  'const FIRST = 3; export default () => ({ pickPiece: () => FIRST });',
  '// Keep this; export default is needed.\nexport default () => ({ pickPiece: () => 3 });',
  " import { type Strategy } from '@skep/p2p-core';\n export default () => ({ pickPiece: () => 3 });",
])('accepts the spacing of %j', (source) => expect(use(source).piece).toBe(3));

it('records a value without a bound', () => {
  expect(use(returning('pickPiece() { record("speed", 1 / 0); return 3 }')).metrics).toEqual({
    speed: '+Inf',
  });
});

it.each([
  [returning('pickPiece() { throw new Error("oops") }'), './a.ts:2: oops'],
  [returning('pickPiece() { throw null }'), './a.ts: null'],
  [returning('pickPiece: () => Date.now()'), './a.ts:2: Date is not defined'],
  [returning('pickPiece: () => record("speed", true)'), './a.ts:2: Cannot record true'],
  [returning('pickPiece: () => 9'), './a.ts: pickPiece returned 9.'],
  [returning('pickPiece: (choice) => choice.rarest'), 'returned a function. Call it'],
  [returning('async pickPiece() { throw new Error() }'), 'returned a promise'],
  [returning('choosePeers() {}'), 'no queue'],
  [returning('choosePeers: () => ({ queue: [{}] })'), 'invalid queue'],
  [returning('choosePeers: () => ({ queue: [], slots: 1.5 })'), '1.5 slots'],
  [returning('choosePeers: () => ({ queue: [], limits: {} })'), 'invalid limits'],
  [returning('choosePeers: () => ({ queue: [], reasons: {} })'), 'invalid reasons'],
  [
    returning('choosePeers: ({ peers }) => ({ queue: [], reasons: new Map([[peers[0], "luck"]]) })'),
    'invalid reasons',
  ],
  [returning('choosePeers: () => ({ queue: [], slot: 2 })'), 'returned slot.'],
  [
    returning('choosePeers: ({ peers }) => peers[0].downloadrate'),
    './a.ts:2: There is no field downloadrate',
  ],
  [returning('choosePeers({ peers }) { peers[0].downloadRate = 2 }'), './a.ts:2: Cannot set downloadRate'],
  [returning('choosePeers: () => ({ queue: [], roundMs: 10 })'), 'a round of 10 ms'],
  [returning('pickRequest: ({ requests }) => requests[0].peer'), 'invalid request'],
  [returning('suggestPieces: () => [5]'), 'invalid pieces'],
  [returning('onPiece: (progress) => progress.piece'), 'There is no field piece'],
  [returning('rate: () => ({ direct: NaN, witnesses: [] })'), 'invalid rating'],
  [returning('pickPeice() {}'), 'never calls pickPeice'],
  ['export const other = 1;', 'export default'],
])('reports the failure of %j', (source, message) => {
  expect(use(source).failure).toContain(message);
});

it('accepts a request that the strategy picks', () => {
  expect(use(returning('pickRequest: ({ requests }) => requests[0]')).failure).toBeUndefined();
});

it('rejects a parameter that the strategy ignores, or that has another type', () => {
  const source = `export default ({ param }) => (param('size', 1), {});`;
  expect(use(source, { sise: 2 }).failure).toContain('does not read the parameter sise');
  expect(use(source, { size: 'big' }).failure).toContain('Give it a number');
});

it('lets the defaults decide after a failure', () => {
  expect(use(returning('pickPiece: () => 9, rate: () => ({ direct: 1, witnesses: [] })'))).toMatchObject({
    piece: 4,
    rating: { direct: 7 },
  });
});

it.each([
  ['pickPiece', returning('pickPiece() { for (;;); }')],
  ['The setup', 'for (;;);'],
])('interrupts an endless loop in %s, and spares the other peers the wait', (name, source) => {
  const start = strategyStarter(200);
  expect(use(source, {}, start).failure).toContain(`./a.ts: ${name} did not return within 0.2 s`);
  expect(use('export default () => ({});', {}, start).failure).toContain('did not return');
});

it.each([
  ['\nconst a: = 1;', /^a\.ts:2: Unexpected/],
  ['\n\nimport { x } from "y";', /^a\.ts:3: .*only types/],
])('finds the syntax error in %j', (source, message) => {
  expect(syntaxErrorIn({ file: 'a.ts', source })).toMatch(message);
});
