import type * as autoscaling from 'aws-cdk-lib/aws-autoscaling';
import * as acm from 'aws-cdk-lib/aws-certificatemanager';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as elbv2 from 'aws-cdk-lib/aws-elasticloadbalancingv2';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import * as route53 from 'aws-cdk-lib/aws-route53';
import { LoadBalancerTarget } from 'aws-cdk-lib/aws-route53-targets';
import { type CustomResource, Duration, Validations } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import { acknowledgeWildcard } from './acknowledgements.ts';
import { lifecycleResource } from './invocation.ts';
import type { INetwork } from './network.ts';

/** The public name of the control API, and the addresses that may reach it. */
export interface DomainProps {
  /** Domain name, such as `swarm.example.org`. */
  readonly name: string;
  /** ARN of an ACM certificate for the domain, in the stack's region. */
  readonly certificateArn: string;
  /**
   * ID of the public hosted zone in which to create the DNS record.
   * @default - none; point the domain at the load balancer yourself
   */
  readonly hostedZoneId?: string;
  /**
   * IPv4 ranges that may connect.
   * @default 0.0.0.0/0
   */
  readonly allowedCidrs?: readonly string[];
}

export interface ControlLoadBalancerProps extends DomainProps {
  readonly network: INetwork;
  readonly group: autoscaling.AutoScalingGroup;
  /** The control API's TLS port. */
  readonly port: number;
  readonly lifecycle: lambda.IFunction;
  /** Expiry time in ISO 8601. The `reap` function deletes the load balancer at that time. */
  readonly expiresAt: string | undefined;
}

/** A public load balancer for the control API, with the user's domain name and certificate. */
export class ControlLoadBalancer extends Construct {
  readonly loadBalancer: elbv2.ApplicationLoadBalancer;
  /** Names the load balancer. A new expiry time changes the name only if the load balancer is gone. */
  readonly naming: CustomResource;

  constructor(scope: Construct, id: string, props: ControlLoadBalancerProps) {
    super(scope, id);
    const securityGroup = new ec2.SecurityGroup(this, 'SecurityGroup', {
      vpc: props.network.vpc,
      description: 'Public HTTPS access to the Skep control API',
      allowAllOutbound: false,
    });
    for (const cidr of props.allowedCidrs ?? ['0.0.0.0/0']) {
      securityGroup.addIngressRule(ec2.Peer.ipv4(cidr), ec2.Port.tcp(443), 'users');
    }
    const { lifecycle } = props;
    lifecycle.addToRolePolicy(
      new iam.PolicyStatement({ actions: ['elasticloadbalancing:DescribeLoadBalancers'], resources: ['*'] }),
    );
    acknowledgeWildcard(lifecycle, '*', 'DescribeLoadBalancers does not support resource-level permissions.');
    this.naming = lifecycleResource(this, 'Naming', 'Custom::SkepBalancerName', lifecycle, {
      Kind: 'balancer-name',
      ExpiresAt: props.expiresAt,
    });
    this.loadBalancer = new elbv2.ApplicationLoadBalancer(this, 'LoadBalancer', {
      loadBalancerName: this.naming.ref,
      vpc: props.network.vpc,
      vpcSubnets: props.network.controlSubnets,
      internetFacing: true,
      securityGroup,
      dropInvalidHeaderFields: true,
      // Raise the default of 60 s, because agents' report requests and event streams stay open while idle.
      // The control API must keep idle connections for longer, or some requests would fail with status 502.
      idleTimeout: Duration.minutes(5),
    });
    const listener = this.loadBalancer.addListener('Https', {
      port: 443,
      open: false,
      certificates: [acm.Certificate.fromCertificateArn(this, 'Certificate', props.certificateArn)],
      sslPolicy: elbv2.SslPolicy.RECOMMENDED_TLS,
    });
    listener.addTargets('ControlApi', {
      port: props.port,
      protocol: elbv2.ApplicationProtocol.HTTPS,
      targets: [props.group],
      healthCheck: { path: '/healthz', interval: Duration.seconds(15) },
      deregistrationDelay: Duration.seconds(10),
    });
    if (props.hostedZoneId !== undefined) {
      new route53.ARecord(this, 'Name', {
        zone: route53.HostedZone.fromHostedZoneAttributes(this, 'PublicZone', {
          hostedZoneId: props.hostedZoneId,
          zoneName: props.name.split('.').slice(1).join('.'),
        }),
        recordName: `${props.name}.`,
        target: route53.RecordTarget.fromAlias(new LoadBalancerTarget(this.loadBalancer)),
      });
    }
    Validations.of(this.loadBalancer).acknowledge({
      id: 'AwsSolutions-ELB2',
      reason:
        'The control API’s journal records each user’s actions. Access logs would need a bucket that outlives the stack.',
    });
    Validations.of(securityGroup).acknowledge({
      id: 'AwsSolutions-EC23',
      reason:
        'Open to the internet only if the user sets a domain without allowedCidrs. API calls need a token.',
    });
  }
}
