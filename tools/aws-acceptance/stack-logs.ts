import { CloudWatchLogsClient, paginateFilterLogEvents } from '@aws-sdk/client-cloudwatch-logs';
import type { AwsAccount } from 'skep/runners/aws/account';
import { logGroupOf } from 'skep/runners/aws/stack-outputs';

const KEPT_EVENTS = 200;

/** Returns the end of each stream in the deployment's log group. Rejects with `CliError`. */
export async function stackLogs(account: AwsAccount, stack: string): Promise<string> {
  const client = new CloudWatchLogsClient(account.settings);
  const request = { logGroupName: logGroupOf(stack) };
  const pages = await account.ask((abortSignal) =>
    Array.fromAsync(paginateFilterLogEvents({ client }, request, { abortSignal })).catch((error: Error) => {
      if (error.name === 'ResourceNotFoundException') return [];
      throw error;
    }),
  );
  const streams = Map.groupBy(
    pages.flatMap(({ events = [] }) => events),
    ({ logStreamName }) => logStreamName,
  );
  return [...streams]
    .flatMap(([name, events]) => [
      `--- ${name}`,
      ...events
        .slice(-KEPT_EVENTS)
        .map(
          ({ timestamp = 0, message = '' }) => `${new Date(timestamp).toISOString()} ${message.trimEnd()}`,
        ),
    ])
    .join('\n');
}
