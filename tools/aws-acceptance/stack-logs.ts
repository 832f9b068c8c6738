import { paginateListStackResources } from '@aws-sdk/client-cloudformation';
import { CloudWatchLogsClient, paginateFilterLogEvents } from '@aws-sdk/client-cloudwatch-logs';
import { messageOf } from '@skep/contract/unknown-values';
import type { AwsAccount } from 'skep/aws/account';

const KEPT_EVENTS = 300;

/** Yields the end of each of the stack's log groups, or the reason why it cannot be read. */
export async function* stackLogs(account: AwsAccount, StackName: string): AsyncGenerator<string> {
  if ((await account.stack(StackName)) === undefined) return;
  const cloudFormation = await account.cloudFormation();
  const listing = await Array.fromAsync(
    paginateListStackResources({ client: cloudFormation }, { StackName }),
  );
  const resources = listing.flatMap(({ StackResourceSummaries = [] }) => StackResourceSummaries);
  const client = new CloudWatchLogsClient(account.settings);
  for (const { ResourceType, LogicalResourceId, PhysicalResourceId: logGroupName } of resources) {
    if (ResourceType !== 'AWS::Logs::LogGroup') continue;
    yield `--- ${LogicalResourceId}`;
    yield await account
      .ask((abortSignal) =>
        Array.fromAsync(paginateFilterLogEvents({ client }, { logGroupName }, { abortSignal })),
      )
      .then((pages) =>
        pages
          .flatMap(({ events = [] }) => events)
          .slice(-KEPT_EVENTS)
          .map(
            ({ timestamp = 0, message = '' }) => `${new Date(timestamp).toISOString()} ${message.trimEnd()}`,
          )
          .join('\n'),
      )
      .catch(messageOf);
  }
}
