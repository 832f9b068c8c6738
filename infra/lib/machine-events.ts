import * as events from 'aws-cdk-lib/aws-events';
import * as targets from 'aws-cdk-lib/aws-events-targets';
import type * as iam from 'aws-cdk-lib/aws-iam';
import * as sqs from 'aws-cdk-lib/aws-sqs';
import { Duration, RemovalPolicy, Validations } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';

/**
 * How long the queue keeps events. After a longer outage, the control API catches up by listing instances.
 */
const retention = Duration.hours(1);
const endingStates = ['stopping', 'stopped', 'shutting-down', 'terminated'];

/**
 * A queue of EC2 events that notifies the control API within seconds when an instance stops or EC2 announces
 * a Spot interruption. The events have no tags, so the queue also receives those of unrelated instances.
 * The control API ignores them.
 */
export class MachineEvents extends Construct {
  readonly queue: sqs.Queue;

  constructor(scope: Construct, id: string) {
    super(scope, id);
    this.queue = new sqs.Queue(this, 'Queue', {
      encryption: sqs.QueueEncryption.SQS_MANAGED,
      enforceSSL: true,
      retentionPeriod: retention,
      removalPolicy: RemovalPolicy.DESTROY,
    });
    Validations.of(this.queue).acknowledge({
      id: 'AwsSolutions-SQS3',
      reason: 'No dead-letter queue is needed: the control API finds missed changes by listing instances.',
    });
    new events.Rule(this, 'Ended', {
      description: 'Notifies the control API when an instance stops or terminates',
      eventPattern: {
        source: ['aws.ec2'],
        detailType: ['EC2 Instance State-change Notification'],
        detail: { state: endingStates },
      },
      targets: [new targets.SqsQueue(this.queue)],
    });
    new events.Rule(this, 'Interrupted', {
      description: 'Notifies the control API two minutes before EC2 reclaims a Spot instance',
      eventPattern: { source: ['aws.ec2'], detailType: ['EC2 Spot Instance Interruption Warning'] },
      targets: [new targets.SqsQueue(this.queue)],
    });
  }

  /** Allows receiving and deleting events. */
  grantConsume(grantee: iam.IGrantable): void {
    this.queue.grant(grantee, 'sqs:ReceiveMessage', 'sqs:DeleteMessage');
  }
}
