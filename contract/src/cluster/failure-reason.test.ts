import { expect, it } from 'vitest';
import { BEFORE_LOG, explainFailure } from './failure-reason.ts';

const ended = 'The program of db-3 ended with exit code 2 before it was ready.';
const reasonOf = (lines: string[], crash?: string) =>
  explainFailure({ message: `${ended} ${BEFORE_LOG}${lines.join('\n')}`, crash }).reason;

it.each([
  ['{"level":"fatal","msg":"discovery failed"}', ['{"level":"warn","error":"closed"}']],
  ['KeyError: 7', ['  at main', 'bye']],
])('quotes the line “%s”', (line, later) => {
  expect(reasonOf(['starting', line, ...later])).toBe(`${ended} Its log has the line “${line}”.`);
});

it('quotes the crash, and not the last frame of its stack', () => {
  expect(reasonOf(['main.panicky()', '\t/src/main.go:9'], 'panic: no lease')).toContain('“panic: no lease”');
});

it('gives no ordinary line as the reason', () => {
  const lines = ['listening', '{"level":"info","msg":"closed","error":"EOF"}'];
  expect(reasonOf(lines)).toBe(`${ended} Its last lines name no error.`);
});

it('says that a program has printed nothing', () => {
  const message = `${ended} It printed nothing.`;
  expect(explainFailure({ message })).toEqual({ reason: message, log: '' });
});
