/** Classifies the errors of RunInstances and CreateFleet by their code. */
import type { CreateFleetError } from '@aws-sdk/client-ec2';
import { BEING_VERIFIED } from '@skep/contract';
import type { RunOutcome } from './instances.ts';

type RunError = Exclude<RunOutcome, { kind: 'instance' }>;

/** https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html */
const kindByCode: Readonly<Record<string, RunError['kind']>> = {
  IdempotentInstanceTerminated: 'terminated',
  IdempotentParameterMismatch: 'mismatch',

  InsufficientCapacity: 'no-capacity',
  InsufficientInstanceCapacity: 'no-capacity',
  InsufficientHostCapacity: 'no-capacity',
  InsufficientReservedInstanceCapacity: 'no-capacity',
  InsufficientVolumeCapacity: 'no-capacity',
  SpotMaxPriceTooLow: 'no-capacity',
  UnfulfillableCapacity: 'no-capacity',

  InsufficientFreeAddressesInSubnet: 'no-free-address',
  'InvalidIPAddress.InUse': 'no-free-address',
  PrivateIpAddressLimitExceeded: 'no-free-address',

  EC2ThrottledException: 'throttled',
  RequestLimitExceeded: 'throttled',
  RequestThrottled: 'throttled',
  Throttling: 'throttled',
  ThrottlingException: 'throttled',

  // After a server error, EC2 may still have started the launch.
  Internal: 'unknown',
  InternalError: 'unknown',
  InternalFailure: 'unknown',
  ServerInternal: 'unknown',
  ServiceUnavailable: 'unknown',
  Unavailable: 'unknown',
};

const quotaCodes = new Set([
  'InstanceLimitExceeded',
  'MaxSpotInstanceCountExceeded',
  'NetworkInterfaceLimitExceeded',
  'VcpuLimitExceeded',
  'VolumeLimitExceeded',
]);
const QUOTA_ADVICE = 'Use fewer or smaller machines, or request a higher quota in Service Quotas.';
const UNSUPPORTED_ADVICE = 'Choose other instance types or zones in the placement of the cluster.';

/**
 * Omit `httpStatus` if there was no response. For an unlisted code, only a 4xx status proves that the call
 * had no effect.
 */
export function classifyRunError(code: string, text = '', httpStatus = 0): RunError {
  const message = `${code}: ${text}`;
  if (code === 'PendingVerification') return { kind: 'no-capacity', message: `${message} ${BEING_VERIFIED}` };
  const advice = quotaCodes.has(code) ? QUOTA_ADVICE : code === 'Unsupported' && UNSUPPORTED_ADVICE;
  if (advice) return { kind: 'refused', message: `${message.replace(/\.$/, '')}. ${advice}` };
  return {
    kind: kindByCode[code] ?? (httpStatus >= 400 && httpStatus < 500 ? 'refused' : 'unknown'),
    message,
  };
}

/**
 * Combines a fleet's errors, of which there is one per instance type and subnet. The same token would get the
 * same errors again, so a temporary error counts as `no-capacity`, which starts a new attempt.
 */
export function classifyFleetErrors(errors: readonly CreateFleetError[]): RunError {
  const classified = errors.map(({ ErrorCode = '', ErrorMessage }) =>
    classifyRunError(ErrorCode, ErrorMessage, 400),
  );
  const quota = classified[errors.findIndex(({ ErrorCode = '' }) => quotaCodes.has(ErrorCode))];
  const temporary = classified.find(({ kind }) => kind !== 'refused');
  return quota ?? (temporary === undefined ? classified[0]! : { ...temporary, kind: 'no-capacity' });
}

/**
 * Explains the reason for an instance's end if the key of its disk can be the cause. EC2 accepts a launch with a key that it may not
 * use, and then ends the instance with one of two misleading messages.
 */
export function keyProblemOf(reason = ''): string | undefined {
  if (!/^Client\.(InvalidKMSKey|InternalError)/.test(reason)) return undefined;
  return `${reason}. Check that the disk's KMS key (volumeKey) is enabled, and that its policy admits the deploy function`;
}
