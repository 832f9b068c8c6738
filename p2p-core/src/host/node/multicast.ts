/** Multicast on several network interfaces of this machine, which may come and go. */
import type { Socket } from 'node:dgram';
import { networkInterfaces } from 'node:os';

export interface MulticastPlace {
  readonly group: string;
  /** Address of the interface to use, or `0.0.0.0` or `::` for all. */
  readonly host: string;
  readonly onlyLoopback: boolean;
}

/** Joins the group where that is still to be done. False if no interface takes part. */
export function joinGroup(socket: Socket, place: MulticastPlace): boolean {
  const joined = interfacesOf(place).filter((each) => isDone(() => socket.addMembership(place.group, each)));
  return joined.length > 0;
}

/** Calls `send` once for each interface, with the socket set to it. */
export function sendFromEach(socket: Socket, place: MulticastPlace, send: () => void): void {
  joinGroup(socket, place);
  for (const each of interfacesOf(place)) if (isDone(() => socket.setMulticastInterface(each))) send();
}

/** As `node:dgram` names them: IPv4 interfaces by their address. */
function interfacesOf({ host, onlyLoopback }: MulticastPlace): string[] {
  // The loopback interface lists only 127.0.0.1, but has all of 127.0.0.0/8.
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

/** Fails where an interface has no multicast, is gone or has joined already, and once the socket is closed. */
function isDone(act: () => void): boolean {
  try {
    act();
    return true;
  } catch {
    return false;
  }
}
