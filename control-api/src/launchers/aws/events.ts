/**
 * Reads EC2 events about stopped, terminated and interrupted instances from an SQS queue that EventBridge fills.
 * Events can be late, duplicated, reordered or lost, so the launcher confirms each exit by listing the instance.
 */
import {
  DeleteMessageBatchCommand,
  type Message,
  ReceiveMessageCommand,
  type SQSClient,
} from '@aws-sdk/client-sqs';
import { jsonOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import * as z from 'zod';

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/monitoring-instance-state-changes.html */
const StateChange = z.object({
  source: z.literal('aws.ec2'),
  'detail-type': z.literal('EC2 Instance State-change Notification'),
  detail: z.object({ 'instance-id': z.string().regex(/^i-[0-9a-f]+$/), state: z.string() }),
});

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/spot-instance-termination-notices.html */
const SpotWarning = z.object({
  source: z.literal('aws.ec2'),
  'detail-type': z.literal('EC2 Spot Instance Interruption Warning'),
  detail: z.object({ 'instance-id': z.string() }),
});

const exitStates = ['stopping', 'stopped', 'shutting-down', 'terminated'];
const MAX_POLL_SECONDS = 20;
const MAX_MESSAGES = 10;
/**
 * How long SQS hides a received message. The time is short, so that SQS soon redelivers a message whose
 * receiver has died. Duplicates are harmless.
 */
const VISIBILITY_SECONDS = 5;
const RETRY_MS = 5_000;

/** Returns the instance ID if the message reports that an instance is shutting down or has shut down. */
export function exitedInstanceId(body: string): string | undefined {
  const event = StateChange.safeParse(jsonOf(body)).data;
  return event !== undefined && exitStates.includes(event.detail.state)
    ? event.detail['instance-id']
    : undefined;
}

export interface InstanceEventsComponents {
  readonly clock: Clock;
  readonly sqs: SQSClient;
  /** Checks these instances. If it rejects, the messages stay in the queue and are redelivered. */
  readonly onExits: (instanceIds: readonly string[]) => Promise<void>;
  /** EC2 will take this Spot instance back in two minutes. */
  readonly onInterruption: (instanceId: string) => void;
}

export interface InstanceEventsOptions {
  readonly queueUrl: string;
  readonly onError: (message: string) => void;
}

export class InstanceEvents {
  readonly #components: InstanceEventsComponents;
  readonly #options: InstanceEventsOptions;
  readonly #closing = new AbortController();

  constructor(components: InstanceEventsComponents, options: InstanceEventsOptions) {
    this.#components = components;
    this.#options = options;
    void this.#listen();
  }

  close(): void {
    this.#closing.abort();
  }

  async #listen(): Promise<void> {
    let failures = 0;
    while (!this.#closing.signal.aborted) {
      try {
        await this.#receive();
        failures = 0;
      } catch (error) {
        if (this.#closing.signal.aborted) return;
        failures += 1;
        if (failures === 1) {
          const { name, message } = error as Error;
          this.#options.onError(`cannot process EC2 instance events (${name}: ${message}); retrying`);
        }
        await sleep(this.#components.clock, RETRY_MS, this.#closing.signal).catch(() => undefined);
      }
    }
  }

  async #receive(): Promise<void> {
    const { sqs, onExits, onInterruption } = this.#components;
    const { queueUrl } = this.#options;
    const { Messages = [] } = await sqs.send(
      new ReceiveMessageCommand({
        QueueUrl: queueUrl,
        WaitTimeSeconds: MAX_POLL_SECONDS,
        MaxNumberOfMessages: MAX_MESSAGES,
        VisibilityTimeout: VISIBILITY_SECONDS,
      }),
      { abortSignal: this.#closing.signal },
    );
    if (Messages.length === 0) return;
    for (const { Body = '' } of Messages) {
      const warning = SpotWarning.safeParse(jsonOf(Body)).data;
      if (warning !== undefined) onInterruption(warning.detail['instance-id']);
    }
    const ended = Messages.flatMap(({ Body = '' }) => exitedInstanceId(Body) ?? []);
    if (ended.length > 0) await onExits([...new Set(ended)]);
    await sqs.send(new DeleteMessageBatchCommand({ QueueUrl: queueUrl, Entries: entriesOf(Messages) }));
  }
}

function entriesOf(messages: readonly Message[]) {
  return messages.map(({ ReceiptHandle }, index) => ({ Id: String(index), ReceiptHandle }));
}
