import type { AwsAccount } from './account.ts';

export interface LogLocation {
  readonly group: string;
  readonly stream: string;
}

/** Follows the CloudWatch log of an image build. */
export class BuildLog {
  readonly #account: AwsAccount;
  readonly #place: LogLocation;
  #next: string | undefined;

  constructor(account: AwsAccount, place: LogLocation) {
    this.#account = account;
    this.#place = place;
  }

  /** Returns the lines added since the last call, or none if there is no log yet. Rejects with `CliError`. */
  async read(): Promise<string[]> {
    const { CloudWatchLogsClient, GetLogEventsCommand, ResourceNotFoundException } = await import(
      '@aws-sdk/client-cloudwatch-logs'
    );
    const logs = new CloudWatchLogsClient(this.#account.settings);
    const lines: string[] = [];
    for (;;) {
      const page = await this.#account.ask(async (abortSignal) => {
        const command = new GetLogEventsCommand({
          logGroupName: this.#place.group,
          logStreamName: this.#place.stream,
          startFromHead: true,
          ...(this.#next === undefined ? {} : { nextToken: this.#next }),
        });
        try {
          return await logs.send(command, { abortSignal });
        } catch (error) {
          if (error instanceof ResourceNotFoundException) return undefined;
          throw error;
        }
      });
      const events = page?.events ?? [];
      lines.push(...events.map(({ message }) => (message ?? '').trimEnd()));
      // At the end of the log, CloudWatch returns the token from the request.
      const ended = page?.nextForwardToken === undefined || page.nextForwardToken === this.#next;
      this.#next = page?.nextForwardToken ?? this.#next;
      if (ended || events.length === 0) return lines;
    }
  }
}
