import type { ApiClient } from '@skep/contract';
import { expect, it } from 'vitest';
import { createOutput } from '../../basics/terminal/output.ts';
import { linkPrinter } from './watch-link.ts';

it.each([
  { isTTY: true, json: false, lines: ['Watch it: http://lab/#token=viewer&cluster=run&from=run'] },
  { isTTY: true, json: true, lines: [] },
  { isTTY: false, json: false, lines: [] },
])('prints a link only for a person (terminal: $isTTY, JSON: $json)', async ({ isTTY, json, lines }) => {
  const sink = { isTTY, write() {} };
  const output = createOutput({ stdout: sink, stderr: sink }, { json, env: {} });
  const api = { getViewerToken: async () => ({ token: 'viewer' }) } as unknown as ApiClient;
  const printed: string[] = [];
  await linkPrinter(
    output,
    (line) => printed.push(line),
    'it',
  )({ api, url: 'http://lab' }, { cluster: 'run' });
  expect(printed).toEqual(lines);
});
