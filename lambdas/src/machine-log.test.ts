import type { CloudWatchLogsClient, GetLogEventsCommand } from '@aws-sdk/client-cloudwatch-logs';
import { expect, it } from 'vitest';
import { readMachineLog } from './machine-log.ts';

const large = 'x'.repeat(600_000);
/** The newest page comes first. */
const pages = [[], ['last'], [], [large], [], ['first']];
const logs = {
  async send({ input: { nextToken = '0' } }: GetLogEventsCommand) {
    const events = pages[Number(nextToken)]?.map((message) => ({ message }));
    return { events, nextBackwardToken: events ? `${Number(nextToken) + 1}` : nextToken };
  },
} as unknown as CloudWatchLogsClient;
const machine = { clusterUid: 'c', slot: 'db-1', generation: 1, attempt: 1 };

it.each([
  [5, undefined, { text: 'last\n' }],
  [4_000_000, undefined, { text: `${large}\nlast\n`, earlier: '4' }],
  [4_000_000, '4', { text: 'first\n' }],
])('reads %i bytes before %s, across empty pages', async (tailBytes, before, expected) => {
  expect(await readMachineLog(logs, 'group', { machine, tailBytes, before })).toEqual(expected);
});
