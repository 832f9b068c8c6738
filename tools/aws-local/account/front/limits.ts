/** The quotas and the policies of the emulated account. Tests may change them at any time. */

export interface Limits {
  /** The on-demand vCPUs of all standard instances. */
  vcpus: number;
  elasticIps: number;
  vpcs: number;
  /** The subnets of an imported VPC may not. */
  assignsPublicAddresses: boolean;
  /** The number of concurrent builds that Service Quotas shows. */
  shownBuilds: number;
  /** CodeBuild can refuse every build although it shows a quota. */
  refusesBuilds: boolean;
  /** The service control policies of AWS's project accounts deny EC2 Fleet and Spot. */
  isProject: boolean;
  isOnFreePlan: boolean;
  /** The instance types that the region does not offer. */
  missingTypes: readonly string[];
  /** The zones that have no capacity for new instances. `Instances.failZone` causes a whole outage. */
  fullZones: readonly string[];
  /** With a KMS key that it may not use, EBS accepts a new volume and then deletes it. */
  deniesVolumeKey: boolean;
  /** EBS allows only a few changes of a volume per day. */
  refusesGrowth: boolean;
  /** The speed of Session Manager's tunnel, in each direction. */
  tunnelBytesPerSecond: number;
  /** The life of the credentials from AssumeRole. AWS allows no less than 15 minutes, which is too long for a test. */
  sessionMs: number;
}

export const establishedAccount: Readonly<Limits> = {
  vcpus: 10_000,
  elasticIps: 5,
  vpcs: 5,
  assignsPublicAddresses: true,
  shownBuilds: 15,
  refusesBuilds: false,
  isProject: false,
  isOnFreePlan: false,
  missingTypes: [],
  fullZones: [],
  deniesVolumeKey: false,
  refusesGrowth: false,
  tunnelBytesPerSecond: Number.POSITIVE_INFINITY,
  sessionMs: 3_600_000,
};

/** docs/how-to/deploy-on-aws.md#a-new-account has the sources. */
export const newAccount: Readonly<Limits> = {
  ...establishedAccount,
  vcpus: 5,
  shownBuilds: 0,
  refusesBuilds: true,
  isProject: true,
  tunnelBytesPerSecond: 700_000,
};

/** Burstable types have at least two vCPUs, except for a small t2. In other families, a `medium` has one, and each larger size doubles that. */
export function vcpusOf(instanceType: string): number {
  if (/^t2\.(nano|micro|small)$/.test(instanceType)) return 1;
  const [, family, factor, size] = /^(\w)[\w-]*\.(\d*)(\w+)$/.exec(instanceType) ?? [];
  const count = size === 'xlarge' ? 4 * Number(factor || 1) : size === 'large' ? 2 : 1;
  return family === 't' ? Math.max(2, count) : count;
}

const quotasByCode: Record<string, 'elasticIps' | 'vpcs'> = {
  'L-0263D0A3': 'elasticIps',
  'L-F678F1CE': 'vpcs',
};
const ec2Quota = (code: string) => quotasByCode[code] ?? 'vcpus';

/** The answer to a call of a JSON API that only the limits decide. Undefined for any other call. */
export function answerByLimits(limits: Limits, operation: string | undefined, body: string) {
  if (operation === 'GetAccountPlanState')
    return { status: 200, answer: { accountPlanType: limits.isOnFreePlan ? 'FREE' : 'PAID' } };
  if (operation === 'GetServiceQuota') {
    const { ServiceCode, QuotaCode } = JSON.parse(body);
    const Value = ServiceCode === 'codebuild' ? limits.shownBuilds : limits[ec2Quota(QuotaCode)];
    return { status: 200, answer: { Quota: { Value } } };
  }
  // AWS needs hours or days for such a request. The emulator grants more vCPUs and addresses at once, and never more builds.
  if (operation === 'RequestServiceQuotaIncrease') {
    const { ServiceCode, QuotaCode, DesiredValue } = JSON.parse(body);
    const quota = ec2Quota(QuotaCode);
    if (ServiceCode === 'ec2') limits[quota] = Math.max(limits[quota], DesiredValue);
    return {
      status: 200,
      answer: { RequestedQuota: { Status: ServiceCode === 'ec2' ? 'APPROVED' : 'PENDING' } },
    };
  }
  if (operation !== 'StartBuild' || !limits.refusesBuilds) return undefined;
  const message = 'Cannot have more than 0 builds in queue for the account';
  return { status: 400, answer: { __type: 'AccountLimitExceededException', message } };
}
