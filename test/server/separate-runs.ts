/** A study whose two runs use the same node names and files. Only the first has a partition. */
import type { RunRecord } from '@skep/contract';
import { expect } from 'vitest';

/** Both nodes keep their values on store-1. A value of the other run would have another prefix, and fail the script. */
const server = `
const [fs, file] = [require('fs'), process.env.SKEP_DATA + '/values'];
require('http').createServer(({ url }, response) => {
  fs.appendFileSync(file, url === '/' ? '' : url.slice(1) + '\\n');
  response.end(fs.readFileSync(file));
}).listen(7000);`;
const get = (path: string) =>
  `timeout 4 bash -c 'exec 3<>/dev/tcp/store-1/7000 && printf "GET /${path} HTTP/1.0\\r\\n\\r\\n" >&3 && cat <&3'`;
const hasOnePrefix = {
  nodes: 'store-1',
  command: 'test $(cut -c 1-7 $SKEP_DATA/values | sort -u | wc -l) = 1',
};
const check = { at: '15s', script: hasOnePrefix };
const cut = { at: '3s', fault: { kind: 'partition', nodes: 'store-2', from: 'store-1', for: '12s' } };

export const SEPARATE_RUNS = JSON.stringify({
  name: 'separate',
  cluster: {
    shaping: 'kernel',
    groups: { store: { count: 2, command: ['node', '-e', server], ready: { tcp: 7000 } } },
  },
  workload: { nodes: 'store', add: get('$SKEP_VALUE'), read: get(''), rate: 4 },
  recovery: '5s',
  vary: [
    { name: 'cut', set: { timeline: [cut, check] } },
    { name: 'whole', set: { timeline: [check] } },
  ],
});

/** `records` are in the order of the variants. An add can time out only in a partition. */
export function expectSeparateRuns(records: readonly RunRecord[], histories: readonly string[]): void {
  expect(records).toMatchObject(Array(2).fill({ verdict: 'passed', wasShared: true }));
  expect(histories.map((history) => history.includes('"code":124'))).toEqual([true, false]);
}
