/** Looks up the host names of peers and DHT nodes. */
import type { Address, Host } from '@skep/host';

/** Keeps a hostile name from filling the list of peers. */
const MAX_ADDRESSES = 8;

/** Returns several addresses for a name, because some may be dead. Returns none if the lookup fails. */
export async function resolvePeer(
  { net }: Pick<Host, 'net'>,
  { host: name, port }: Address,
): Promise<Address[]> {
  const hosts = await net.resolve(name).catch(() => []);
  return hosts.slice(0, MAX_ADDRESSES).map((host) => ({ host, port }));
}
