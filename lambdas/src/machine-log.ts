/** A machine's log in CloudWatch. Unlike the console output, it remains after the instance has terminated. */
import { type CloudWatchLogsClient, GetLogEventsCommand } from '@aws-sdk/client-cloudwatch-logs';
import type { MachineToken } from '@skep/contract';

type Attempt = Omit<MachineToken, 'token'>;

export function machineLogStream({ clusterUid, slot, generation, attempt }: Attempt): string {
  return `nodes/${slot}@${generation}/attempt-${attempt}/${clusterUid}`;
}

export interface LogRequest {
  readonly machine: Attempt;
  readonly tailBytes: number;
  readonly before?: string | undefined;
}

/** One more page can double this, and JSON can double it again. Lambda allows 6 MB. */
const MAX_ANSWER_BYTES = 500_000;

/**
 * Reads the log backwards, and returns '' if the machine has sent nothing. `earlier` is set if more is wanted than fits.
 * A page can be empty. Only a repeated token marks the start: https://docs.aws.amazon.com/AmazonCloudWatchLogs/latest/APIReference/API_GetLogEvents.html
 */
export async function readMachineLog(
  logs: CloudWatchLogsClient,
  logGroupName: string,
  { machine, tailBytes, before }: LogRequest,
): Promise<{ text: string; earlier?: string }> {
  const stream = { logGroupName, logStreamName: machineLogStream(machine) };
  let text = '';
  try {
    for (let nextToken = before; ; ) {
      const { events = [], nextBackwardToken: earlier } = await logs.send(
        new GetLogEventsCommand({ ...stream, nextToken }),
      );
      text = events.map(({ message = '' }) => `${message.trimEnd()}\n`).join('') + text;
      const bytes = new TextEncoder().encode(text).length;
      if (earlier === undefined || earlier === nextToken || bytes >= tailBytes) return { text };
      if (bytes >= MAX_ANSWER_BYTES) return { text, earlier };
      nextToken = earlier;
    }
  } catch (error) {
    if ((error as Error).name === 'ResourceNotFoundException') return { text };
    throw error;
  }
}
