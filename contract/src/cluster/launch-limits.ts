/** The limits with which the launchers start machines. `--dry-run` derives its times from them. */
export const launchLimits = {
  /**
   * EC2 allows two RunInstances calls and five CreateFleet calls per second:
   * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
   */
  ec2RunEveryMs: 500,
  ec2FleetEveryMs: 200,
  podsAtOnce: 64,
} as const;
