import { expect, it } from 'vitest';
import { warnOfProxy } from './proxy-warning.ts';

const proxy = 'http://proxy.example:3128';

it.each([
  [{ https_proxy: proxy }, [expect.stringContaining('https_proxy is set, but Skep uses no proxy')]],
  [{ HTTP_PROXY: proxy, NO_PROXY: 'localhost' }, [expect.stringContaining('HTTP_PROXY')]],
  [{ HTTP_PROXY: proxy, NO_PROXY: '*' }, []],
  [{ HTTP_PROXY: proxy, SKEP_OFFLINE: '1' }, []],
  [{ HTTP_PROXY: '' }, []],
])('warns only of a proxy that the user expects Skep to use: %j', (env, expected) => {
  const notes: string[] = [];
  warnOfProxy({ env, output: { note: (text) => void notes.push(text) } });
  expect(notes).toEqual(expected);
});
