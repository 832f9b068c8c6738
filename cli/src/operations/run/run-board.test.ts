import type { RunEvent } from '@skep/contract';
import { expect, it } from 'vitest';
import { describeRunEvent } from './run-board.ts';

const lineOf = (output: string) =>
  describeRunEvent({
    atMs: 0,
    source: 'run',
    kind: 'script-result',
    data: { output },
  } as unknown as RunEvent);

it("joins the lines of a script's output with spaces", () => {
  expect(lineOf('saved\r\nfile: OK\n')).toMatch(/output=saved file: OK$/);
});

it('shows that a long value goes on', () => {
  expect(lineOf('x'.repeat(100))).toMatch(/output=x{60}…$/);
});
