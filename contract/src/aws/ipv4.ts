/** Arithmetic on IPv4 addresses and ranges. Callers must validate the input. */

/** Converts an address such as `10.0.1.4` to an unsigned 32-bit number. */
export function ipv4Number(address: string): number {
  return address.split('.').reduce((number, byte) => number * 256 + Number(byte), 0);
}

/** The inverse of `ipv4Number`. */
export function ipv4Text(number: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(number / 2 ** shift) % 256).join('.');
}

/** The first and last address of a range such as 10.0.0.0/8. The prefix length defaults to 32. */
export function ipv4Range(cidr: string): { readonly first: number; readonly last: number } {
  const [address = '', prefixLength = '32'] = cidr.split('/');
  const size = 2 ** (32 - Number(prefixLength));
  const first = Math.floor(ipv4Number(address) / size) * size;
  return { first, last: first + size - 1 };
}
