/** Connects the tunnels of `skep port-forward` to the ports of this node. See contract/src/cluster/port-relay.ts. */
import { once } from 'node:events';
import { connect, createServer, isIPv6, type Socket } from 'node:net';
import { RELAY_PORT, relayAnswers } from '@skep/contract/cluster/port-relay';

const LOOPBACK = '127.0.0.1';

/** `address` is the node's own. Rejects if the port is taken. The server does not keep the process alive. */
export async function serveRelay(address: string, port = RELAY_PORT) {
  const server = createServer({ allowHalfOpen: true }, (client) => {
    client.on('error', () => undefined);
    relay(client, [LOOPBACK, address, '::1']).catch(() => client.destroy());
  });
  await once(server.listen(port, LOOPBACK).unref(), 'listening');
  return server;
}

async function relay(client: Socket, hosts: readonly string[]): Promise<void> {
  client.once('end', () => client.bytesRead < 2 && client.destroy());
  let head: Buffer | null = client.read(2);
  while (head === null) {
    await once(client, 'readable');
    head = client.read(2);
  }
  for (const host of hosts) {
    // Some programs, such as Redis in protected mode, serve only clients that come from the loopback address.
    const localAddress = isIPv6(host) ? '::1' : LOOPBACK;
    const program = connect({ host, port: head.readUInt16BE(), localAddress, allowHalfOpen: true });
    if (!(await once(program, 'connect').catch(() => undefined))) continue;
    client.write(Uint8Array.of(relayAnswers.connected));
    // A reset would end kubectl's whole tunnel, so a broken connection ends normally.
    program.on('error', () => client.unpipe(program).resume().end());
    client.once('close', () => program.destroy());
    client.pipe(program).pipe(client);
    return;
  }
  client.resume().end(Uint8Array.of(relayAnswers.refused));
}
