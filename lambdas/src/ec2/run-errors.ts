/** Classifies RunInstances errors by their code. */
import type { RunOutcome } from './instances.ts';

type RunErrorKind = Exclude<RunOutcome['kind'], 'instance'>;

/** https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html */
const kindByCode: Readonly<Record<string, RunErrorKind>> = {
  IdempotentInstanceTerminated: 'terminated',
  IdempotentParameterMismatch: 'mismatch',

  InsufficientCapacity: 'no-capacity',
  InsufficientInstanceCapacity: 'no-capacity',
  InsufficientHostCapacity: 'no-capacity',
  InsufficientReservedInstanceCapacity: 'no-capacity',
  InsufficientVolumeCapacity: 'no-capacity',
  InstanceLimitExceeded: 'no-capacity',
  MaxSpotInstanceCountExceeded: 'no-capacity',
  SpotMaxPriceTooLow: 'no-capacity',
  Unsupported: 'no-capacity',
  VcpuLimitExceeded: 'no-capacity',
  VolumeLimitExceeded: 'no-capacity',

  InsufficientFreeAddressesInSubnet: 'no-free-address',
  'InvalidIPAddress.InUse': 'no-free-address',
  NetworkInterfaceLimitExceeded: 'no-free-address',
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

/**
 * Omit `httpStatus` if there was no response. For an unlisted code, only a 4xx status proves that the call
 * had no effect.
 */
export function classifyRunError(code: string, httpStatus = 0): RunErrorKind {
  return kindByCode[code] ?? (httpStatus >= 400 && httpStatus < 500 ? 'refused' : 'unknown');
}
