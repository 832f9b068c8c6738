/**
 * Delivers instance state-change events to the queues of matching EventBridge rules. It sends to the queues
 * directly, because PutEvents rejects the source `aws.ec2`, as on AWS.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/monitoring-instance-state-changes.html
 */
import { randomUUID } from 'node:crypto';
import {
  type EventBridgeClient,
  ListRulesCommand,
  ListTargetsByRuleCommand,
  type Rule,
  TestEventPatternCommand,
} from '@aws-sdk/client-eventbridge';
import { GetQueueUrlCommand, SendMessageCommand, type SQSClient } from '@aws-sdk/client-sqs';
import type { Instance } from './instances.ts';

export interface StateChangesOptions {
  readonly region: string;
  readonly account: string;
  /** Receives delivery errors. */
  readonly onError: (message: string) => void;
}

export class StateChanges {
  readonly #eventBridge: EventBridgeClient;
  readonly #sqs: SQSClient;
  readonly #options: StateChangesOptions;
  #delivering: Promise<void> = Promise.resolve();

  constructor(components: { eventBridge: EventBridgeClient; sqs: SQSClient }, options: StateChangesOptions) {
    this.#eventBridge = components.eventBridge;
    this.#sqs = components.sqs;
    this.#options = options;
  }

  /** Queues an event. Events are delivered in order, in the background. */
  publish({ instanceId, state }: Pick<Instance, 'instanceId' | 'state'>): void {
    const { region, account, onError } = this.#options;
    const event = JSON.stringify({
      version: '0',
      id: randomUUID(),
      'detail-type': 'EC2 Instance State-change Notification',
      source: 'aws.ec2',
      account,
      time: `${new Date().toISOString().slice(0, 19)}Z`,
      region,
      resources: [`arn:aws:ec2:${region}:${account}:instance/${instanceId}`],
      detail: { 'instance-id': instanceId, state },
    });
    this.#delivering = this.#delivering
      .then(() => this.#deliver(event))
      .catch((error) => onError(`${instanceId} ${state} was not delivered: ${error.message}`));
  }

  /** Resolves when all queued events have been delivered. */
  idle(): Promise<void> {
    return this.#delivering;
  }

  async #deliver(event: string): Promise<void> {
    const { Rules = [] } = await this.#eventBridge.send(new ListRulesCommand({}));
    for (const rule of Rules) {
      if (!(await this.#isMatched(rule, event))) continue;
      const { Targets = [] } = await this.#eventBridge.send(
        new ListTargetsByRuleCommand({ Rule: rule.Name }),
      );
      for (const { Arn = '' } of Targets) await this.#send(Arn, event);
    }
  }

  async #isMatched({ State, EventPattern }: Rule, Event: string): Promise<boolean> {
    if (State !== 'ENABLED' || EventPattern === undefined) return false;
    const { Result } = await this.#eventBridge.send(new TestEventPatternCommand({ EventPattern, Event }));
    return Result === true;
  }

  async #send(target: string, event: string): Promise<void> {
    const [, , service, , , QueueName] = target.split(':');
    if (service !== 'sqs') throw new Error(`${target} is not a queue; only SQS targets are supported`);
    try {
      const { QueueUrl } = await this.#sqs.send(new GetQueueUrlCommand({ QueueName }));
      await this.#sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: event }));
    } catch (error) {
      // The queue may have been deleted with its stack. EventBridge drops such events too.
      if ((error as Error).name !== 'QueueDoesNotExist') throw error;
    }
  }
}
