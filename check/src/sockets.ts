/** Looks into the kernel's socket buffers, to learn whether the client has read a message. */
import { existsSync, readFileSync } from 'node:fs';
import type { TcpConnection } from '@skep/p2p-core/host';

const hex = (port: number) => port.toString(16).toUpperCase().padStart(4, '0');

/** Whether bytes wait in the socket at the other end of the connection. Always false on systems other than Linux. */
export function hasUnreadBytes({ local, remote }: TcpConnection): boolean {
  // The columns are the socket's address, its peer's address, its state, and its send and receive queues.
  const row = new RegExp(`:${hex(remote.port)} \\w+:${hex(local.port)} \\w+ \\w+:(?!0{8})`);
  return ['/proc/net/tcp', '/proc/net/tcp6'].some(
    (path) => existsSync(path) && row.test(readFileSync(path, 'latin1')),
  );
}
