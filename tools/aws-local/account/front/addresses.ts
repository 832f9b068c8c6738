/**
 * Validates and assigns the addresses of instances. MiniStack assigns arbitrary ones.
 * https://docs.aws.amazon.com/vpc/latest/userguide/subnet-sizing.html
 */
import { Ec2Error } from './query-protocol.ts';
import type { Subnet } from './records.ts';

/** AWS reserves the first four addresses and the last address of each subnet. */
const RESERVED_FIRST = 4;
const RESERVED_LAST = 1;
const ADDRESS_BITS = 32;

/** Throws if `wanted` is outside the subnet, reserved or in use, or if the subnet is full. */
export function takeAddress({ cidr, subnetId }: Subnet, taken: ReadonlySet<string>, wanted?: string): string {
  const [network, prefixLength] = cidr.split('/');
  const size = 2 ** (ADDRESS_BITS - Number(prefixLength));
  const first = numberOf(network!) + RESERVED_FIRST;
  const last = numberOf(network!) + size - 1 - RESERVED_LAST;
  if (wanted !== undefined) {
    const number = numberOf(wanted);
    if (number < first || number > last) {
      throw new Ec2Error(
        'InvalidParameterValue',
        `Address ${wanted} does not fall within the subnet's address range`,
      );
    }
    if (taken.has(wanted)) throw new Ec2Error('InvalidIPAddress.InUse', `Address ${wanted} is in use.`);
    return wanted;
  }
  for (let number = first; number <= last; number++) {
    const address = addressOf(number);
    if (!taken.has(address)) return address;
  }
  throw new Ec2Error(
    'InsufficientFreeAddressesInSubnet',
    `There are not enough free addresses in ${subnetId}.`,
  );
}

/**
 * The public address with this number, from the range for tests of networks (RFC 2544). Neighbours differ in their /24, because
 * BitTorrent clients accept only a few DHT nodes from one.
 */
export function publicAddress(kind: 'temporary' | 'elastic', number: number): string {
  return `198.${kind === 'temporary' ? 18 : 19}.${number % 256}.${10 + Math.floor(number / 256)}`;
}

function numberOf(address: string): number {
  return address.split('.').reduce((number, part) => number * 256 + Number(part), 0);
}

function addressOf(number: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(number / 2 ** shift) % 256).join('.');
}
