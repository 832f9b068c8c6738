/** Multicast on several network interfaces, which may appear and disappear at any time. */
import type { Socket } from 'node:dgram';
import { networkInterfaces } from 'node:os';

export interface MulticastScope {
  readonly group: string;
  /** Address of the interface to use, or `0.0.0.0` or `::` for all. */
  readonly host: string;
  readonly onlyLoopback: boolean;
}

/** Whether an IP literal is in 224.0.0.0/4 or ff00::/8. */
export function isMulticast(ip: string): boolean {
  return /^(2(2[4-9]|3\d)\.|ff[\da-f]{2}:)/i.test(ip);
}

/** Joins the group on each interface that has not joined yet. Returns whether any join succeeded. */
export function joinGroup(socket: Socket, scope: MulticastScope): boolean {
  const joined = interfacesOf(scope).filter((each) =>
    succeeds(() => socket.addMembership(scope.group, each)),
  );
  return joined.length > 0;
}

/** Selects each interface in turn and calls `send`. */
export function sendFromEach(socket: Socket, scope: MulticastScope, send: () => void): void {
  joinGroup(socket, scope);
  for (const each of interfacesOf(scope)) if (succeeds(() => socket.setMulticastInterface(each))) send();
}

/** Lists interfaces in `node:dgram` notation: an address for IPv4, a scope for IPv6. */
function interfacesOf({ host, onlyLoopback }: MulticastScope): string[] {
  // Skip the search below: the loopback interface lists only 127.0.0.1, but has all of 127.0.0.0/8.
  if (host.startsWith('127.')) return [host];
  const family = host.includes(':') ? 'IPv6' : 'IPv4';
  const isAny = host === '0.0.0.0' || host === '::';
  const found = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter((each) => each.family === family)
      .filter(({ address, internal }) => (onlyLoopback ? internal : isAny || address === host))
      .map(({ address, scopeid }) => {
        if (family === 'IPv4') return address;
        return `::%${process.platform === 'win32' ? scopeid : name}`;
      }),
  );
  return [...new Set(found)];
}

/**
 * Failures are expected: an interface may lack multicast, be gone or have joined already, or the socket may
 * be closed.
 */
function succeeds(act: () => void): boolean {
  try {
    act();
    return true;
  } catch {
    return false;
  }
}
