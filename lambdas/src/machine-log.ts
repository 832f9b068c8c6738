/** A machine's log in CloudWatch. Unlike the console output, it remains after the instance has terminated. */
import { type CloudWatchLogsClient, GetLogEventsCommand } from '@aws-sdk/client-cloudwatch-logs';
import type { MachineToken } from '@skep/contract';

type Attempt = Omit<MachineToken, 'token'>;

export function machineLogStream({ clusterUid, slot, generation, attempt }: Attempt): string {
  return `nodes/${slot}@${generation}/attempt-${attempt}/${clusterUid}`;
}

/** Returns the end of the log, or '' if the machine has sent nothing. */
export async function readMachineLog(
  logs: CloudWatchLogsClient,
  logGroupName: string,
  machine: Attempt,
): Promise<string> {
  try {
    const request = new GetLogEventsCommand({ logGroupName, logStreamName: machineLogStream(machine) });
    const { events = [] } = await logs.send(request);
    return events.map(({ message = '' }) => `${message.trimEnd()}\n`).join('');
  } catch (error) {
    if ((error as Error).name === 'ResourceNotFoundException') return '';
    throw error;
  }
}
