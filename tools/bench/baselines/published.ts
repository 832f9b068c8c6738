/** Failure detection and recovery times of another system, quoted from its documentation. */
export interface PublishedBaseline {
  readonly name: string;
  readonly summary: string;
  readonly source: string;
}

export const published: readonly PublishedBaseline[] = [
  {
    name: 'Raft',
    summary:
      'With five nodes and a broadcast time of about 15 ms, an election takes 35 ms on average (max 152 ms) with timeouts of 12-24 ms; ' +
      'a median of 287 ms with 150-155 ms; and at most 513 ms with 150-200 ms. The authors recommend 150-300 ms.',
    source:
      'Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm (extended version), 9.3 and figure 16',
  },
  {
    name: 'Kubernetes',
    summary:
      'A node that does not report is unhealthy after 40 s (node-monitor-grace-period, 50 s since 1.32); its pods are evicted 300 s later ' +
      '(default-not-ready-toleration-seconds, default-unreachable-toleration-seconds).',
    source:
      'kubernetes.io/docs/reference/command-line-tools-reference: kube-controller-manager, kube-apiserver',
  },
  {
    name: 'Nomad',
    summary:
      'A client has at least 10 s for its next heartbeat (min_heartbeat_ttl), plus 10 s (heartbeat_grace). After that it is marked down and its work is rescheduled.',
    source: 'developer.hashicorp.com/nomad/docs/configuration/server',
  },
  {
    name: 'EC2 Auto Scaling',
    summary:
      'Status checks run every minute; a new instance is not replaced in its first 300 s (health check grace period, default of the console).',
    source:
      'docs.aws.amazon.com/autoscaling/ec2/userguide/health-check-grace-period.html; docs.aws.amazon.com/AWSEC2/latest/UserGuide/monitoring-system-instance-status-check.html',
  },
];
