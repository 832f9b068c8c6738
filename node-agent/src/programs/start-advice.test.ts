import { expect, it } from 'vitest';
import { startAdvice } from './start-advice.ts';

it.each([
  'redis.sh: 15: exec: redis-server: not found',
  'sh: redis-server: not found',
  '/.skep/start.sh: exec: line 12: redis-server: not found\nmore',
  'bash: line 1: redis-server: command not found',
])('names the missing command in %j', (output) => {
  expect(startAdvice(output, {})).toMatch(/lack redis-server\. .*Dockerfile/);
  expect(startAdvice(output, { image: 'own:1' })).toContain('image seems to lack redis-server');
});

it.each(['sh: 1: bin/node: Exec format error', 'bin/node: line 1: \x7fELF\x02: not found'])(
  'suspects the architecture after %j',
  (output) => expect(startAdvice(output, {})).toContain('SKEP_ARCH'),
);

it.each([
  'nginx: [emerg] chown("/data/body", 65534) failed (22: Invalid argument)',
  "chown: changing ownership of 'data': Operation not permitted",
  'setgid(33) failed (1: Operation not permitted)',
])('names the field `user` after %j', (output) => expect(startAdvice(output, {})).toContain('`user`'));

it.each(['error: key: not found', 'GET /health: 404 not found', ''])('has no advice for %j', (output) => {
  expect(startAdvice(output, {})).toBeUndefined();
});
