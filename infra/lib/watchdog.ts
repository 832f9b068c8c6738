import * as events from 'aws-cdk-lib/aws-events';
import * as targets from 'aws-cdk-lib/aws-events-targets';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import { Duration } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';

/** Properties of a `Watchdog`: the two functions, and how often they run. */
export interface WatchdogProps {
  readonly watchdog: lambda.IFunction;
  readonly reap: lambda.IFunction;
  /** @default - a minute */
  readonly watchdogInterval?: Duration;
  /** @default - five minutes */
  readonly reapInterval?: Duration;
}

/**
 * Schedules two functions. The watchdog Lambda heals clusters while the control API is down, and `reap`
 * removes expired resources. EventBridge invokes them, so they run even if all instances have failed.
 */
export class Watchdog extends Construct {
  constructor(scope: Construct, id: string, props: WatchdogProps) {
    super(scope, id);
    const { watchdogInterval = Duration.minutes(1), reapInterval = Duration.minutes(5) } = props;
    this.#schedule(
      'Watch',
      'Heals a Skep cluster while its control API is down',
      watchdogInterval,
      props.watchdog,
    );
    this.#schedule('Reap', 'Removes the expired resources of a Skep deployment', reapInterval, props.reap);
  }

  /** Failed invocations are not retried, because the next one follows soon. */
  #schedule(id: string, description: string, interval: Duration, target: lambda.IFunction): void {
    new events.Rule(this, id, {
      description,
      schedule: events.Schedule.rate(interval),
      targets: [new targets.LambdaFunction(target, { retryAttempts: 0 })],
    });
  }
}
