import type { Network, TcpConnection } from '@skep/host';
import { override } from './override.ts';

/** Returns a network in which `change` replaces methods of every connection, incoming or outgoing. */
export function tamper(net: Network, change: (connection: TcpConnection) => Partial<TcpConnection>): Network {
  const changed = (connection: TcpConnection) => override(connection, change(connection));
  return override(net, {
    connectTcp: (remote, handler, options) => changed(net.connectTcp(remote, handler, options)),
    listenTcp: (local, accept) => net.listenTcp(local, (connection) => accept(changed(connection))),
  });
}

/** Whether the bytes of one `send` are a handshake. No message is long enough to start with the same byte. */
export const isHandshake = (bytes: Uint8Array): boolean => bytes[0] === 19;
