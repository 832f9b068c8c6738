/** Measures and signals the processes of a client, which form one process group, and looks into their sockets. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { TcpConnection } from '@skep/host';

/** Returns the resident memory in bytes, without mapped files. Returns 0 on systems other than Linux. */
export function memoryOf(group: number): number {
  let bytes = 0;
  for (const pid of existsSync('/proc/self/stat') ? readdirSync('/proc').filter(Number) : []) {
    const folder = `/proc/${pid}`;
    try {
      const stat = readFileSync(`${folder}/stat`, 'latin1');
      // The command name may contain spaces, so count the fields after it.
      if (Number(stat.slice(stat.lastIndexOf(')')).split(' ')[3]) !== group) continue;
      bytes +=
        1_024 * Number(/^RssAnon:\s*(\d+)/m.exec(readFileSync(`${folder}/status`, 'latin1'))?.[1] ?? 0);
    } catch {
      // The process has just exited.
    }
  }
  return bytes;
}

const hex = (port: number) => port.toString(16).toUpperCase().padStart(4, '0');

/** Whether bytes wait in the socket at the other end of the connection. Always false on systems other than Linux. */
export function hasUnreadBytes({ local, remote }: TcpConnection): boolean {
  // The columns are the socket's address, its peer's address, its state, and its send and receive queues.
  const row = new RegExp(`:${hex(remote.port)} \\w+:${hex(local.port)} \\w+ \\w+:(?!0{8})`);
  return ['/proc/net/tcp', '/proc/net/tcp6'].some(
    (path) => existsSync(path) && row.test(readFileSync(path, 'latin1')),
  );
}

/** Does what Ctrl-C does in a terminal. */
export function interrupt(group: number): void {
  try {
    process.kill(-group, 'SIGINT');
  } catch {
    // The client has just exited.
  }
}
