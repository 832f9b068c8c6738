import { expect, it } from 'vitest';
import { agentLinesOf } from './log-lines.ts';

it('ends a line at CRLF, as on the console of an instance', () => {
  const lines = agentLinesOf('booting\r\n\r\npulled\r\n', 0);
  expect(lines.map(({ text }) => text)).toEqual(['booting', 'pulled']);
});
