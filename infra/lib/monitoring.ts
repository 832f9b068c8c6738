import * as budgets from 'aws-cdk-lib/aws-budgets';
import * as cloudwatch from 'aws-cdk-lib/aws-cloudwatch';
import { SnsAction } from 'aws-cdk-lib/aws-cloudwatch-actions';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import * as sns from 'aws-cdk-lib/aws-sns';
import { EmailSubscription } from 'aws-cdk-lib/aws-sns-subscriptions';
import { Aws, Duration } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';

/** Who is warned of failures and of costs. */
export interface AlertProps {
  /**
   * Address that receives the alarms and the budget's warnings.
   * @default - none; the alarms appear only in CloudWatch
   */
  readonly alertEmail?: string | undefined;
  /**
   * Monthly budget of the whole account, in US dollars. It only sends warnings, and needs `alertEmail`.
   * @default - no budget
   */
  readonly budgetUsd?: number | undefined;
}

/** Properties of `Monitoring`. */
export interface MonitoringProps extends AlertProps {
  readonly deploymentName: string;
  readonly reap: lambda.IFunction;
}

/**
 * One CloudWatch dashboard, its alarms and an optional budget. The watchdog Lambda reports the metrics each
 * minute, so they do not depend on the control API. It reports none after the deployment has expired.
 *
 * The constructor throws if `budgetUsd` is set without `alertEmail`.
 */
export class Monitoring extends Construct {
  constructor(scope: Construct, id: string, props: MonitoringProps) {
    super(scope, id);
    const { deploymentName, reap, alertEmail, budgetUsd } = props;
    const metric = (metricName: string) =>
      new cloudwatch.Metric({
        namespace: 'Skep',
        metricName,
        dimensionsMap: { Deployment: deploymentName },
        statistic: 'Maximum',
        period: Duration.minutes(1),
      });
    const alarm = (name: string, of: cloudwatch.IMetric, evaluationPeriods: number, text: string) =>
      new cloudwatch.Alarm(this, name, {
        metric: of,
        threshold: 1,
        evaluationPeriods,
        treatMissingData: cloudwatch.TreatMissingData.NOT_BREACHING,
        alarmDescription: text,
      });
    const alarms = [
      alarm('NoLeader', metric('ClustersWithoutLeader'), 5, 'A cluster has had no leader for five minutes.'),
      alarm('ControlApiLost', metric('ControlApiDown'), 5, 'The control API has been down for five minutes.'),
      alarm(
        'ProgramsUnready',
        metric('UnreadyPrograms'),
        5,
        'Programs have not been ready for five minutes. See skep status.',
      ),
      alarm(
        'DisksNearlyFull',
        metric('NearlyFullDisks'),
        5,
        'The disk of a program is at least 90 % full. See skep nodes.',
      ),
      alarm(
        'ImagesMissing',
        metric('MissingImages'),
        1,
        'A registry has deleted the image of a group, so a dead node could not return. Push that image again, or run skep aws up to follow its tag.',
      ),
      alarm(
        'ReapFails',
        reap.metricErrors(),
        2,
        'The reap function fails, so expired instances may keep running.',
      ),
    ];
    const graph = (title: string, left: cloudwatch.IMetric[]) =>
      new cloudwatch.GraphWidget({ title, left, width: 8 });
    new cloudwatch.Dashboard(this, 'Dashboard', {
      // Dashboards are global, and another region may have a deployment with the same name.
      dashboardName: `${deploymentName}-${Aws.REGION}`,
      widgets: [
        [new cloudwatch.AlarmStatusWidget({ alarms, width: 24, height: 2 })],
        [
          graph('Nodes', ['Nodes', 'ServingNodes', 'UnreadyPrograms', 'NearlyFullDisks'].map(metric)),
          graph('Outages', ['ClustersWithoutLeader', 'ControlApiDown'].map(metric)),
          graph('Failures of reap', [reap.metricErrors(), reap.metricThrottles()]),
        ],
      ],
    });
    if (alertEmail === undefined) {
      if (budgetUsd !== undefined)
        throw new Error('A budget needs an address for its warnings. Set alertEmail.');
      return;
    }
    const topic = new sns.Topic(this, 'Alerts', { enforceSSL: true });
    topic.addSubscription(new EmailSubscription(alertEmail));
    // The policy that enforces TLS replaces the default policy, which would allow alarms to publish.
    topic.addToResourcePolicy(
      new iam.PolicyStatement({
        principals: [new iam.ServicePrincipal('cloudwatch.amazonaws.com')],
        actions: ['sns:Publish'],
        resources: [topic.topicArn],
        conditions: { StringEquals: { 'aws:SourceAccount': Aws.ACCOUNT_ID } },
      }),
    );
    for (const each of alarms) each.addAlarmAction(new SnsAction(topic));
    if (budgetUsd === undefined) return;
    // A filter by tag would count nothing until someone activates the tag in the billing console.
    new budgets.CfnBudget(this, 'Budget', {
      budget: { budgetType: 'COST', timeUnit: 'MONTHLY', budgetLimit: { amount: budgetUsd, unit: 'USD' } },
      notificationsWithSubscribers: [80, 100].map((threshold) => ({
        notification: { notificationType: 'ACTUAL', comparisonOperator: 'GREATER_THAN', threshold },
        subscribers: [{ subscriptionType: 'EMAIL', address: alertEmail }],
      })),
    });
  }
}
