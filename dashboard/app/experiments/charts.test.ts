import { expect, it, vi } from 'vitest';
import { Curves } from './charts.tsx';

// These modules need a browser.
vi.mock('../shell/hooks.ts', () => ({ useSize: () => ({ width: 600, height: 300 }) }));
vi.mock('../shell/route.ts', () => ({}));

it('keeps the curve of complete downloads level while none completes', () => {
  const pointAt = (ms: number, share: number) => ({ ms, lowMs: ms, highMs: ms, share });
  const curve = [pointAt(1_000, 0.5), pointAt(9_000, 1)];
  const elements = JSON.stringify(Curves({ variants: [{ name: 'default', curve }] }));
  const [, path] = /"class":"curve","d":"M([^"H]+)/.exec(elements)!;
  const corners = path!.split('L').map((corner) => corner.split(' ').map(Number));
  const moves = corners.slice(1).map(([x, y], place) => {
    const [fromX, fromY] = corners[place]!;
    return `${x! > fromX! ? 'right' : ''}${y! < fromY! ? 'up' : ''}`;
  });
  expect(moves).toEqual(['up', 'right', 'up']);
});
