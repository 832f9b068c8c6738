import { expect, it } from 'vitest';
import { failureLinesOf, quoteFailure } from './update-log.ts';

const ended = 'skep: program-failed text=The program of db-3 ended with exit code 2 before it was ready.';
const echo = `${ended} Its log ends with: |   etcd --version |     Show the version. cause=exit`;

it.each([
  ['flag provided but not defined: -bogus', ['Usage:', '  etcd [flags]', '    Fail on an error.', echo]],
  ['{"level":"fatal","msg":"discovery failed"}', ['{"level":"warn","error":"closed"}', echo]],
  ['KeyError: 7', ['  at main', 'bye', echo]],
  ['no such table', [echo]],
])('quotes the line “%s”', (line, later) => {
  const log = ['skep: program-started start=7', 'starting', line, ...later].join('\n');
  expect(quoteFailure(log)).toBe(`Its log has the line “${line}”.`);
});

it('quotes nothing if the program has printed nothing', () => {
  expect([quoteFailure(undefined), quoteFailure(echo)]).toEqual([undefined, undefined]);
});

it('does not repeat the end of the log', () => {
  expect(failureLinesOf(`boom\n${echo}\n`)).toEqual(['boom', ended]);
});
