/**
 * Protects the servers that listen on a VPC's gateway address. The emulator runs code for any caller. Listening on
 * that address alone does not protect it, because Linux also accepts packets for it from other interfaces.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { BlockList, connect, createServer, type Server, type Socket } from 'node:net';

const VPC_PREFIX_LENGTH = 16;

/** Whether an address belongs to the gateway's VPC or to this computer. */
export function isLocalCaller(address: string, gateway: string): boolean {
  const vpc = new BlockList();
  vpc.addSubnet(gateway, VPC_PREFIX_LENGTH);
  if (vpc.check(address)) return true;
  // Docker's masquerading can give this computer's own calls the address of another interface.
  return ownAddresses().includes(address);
}

/** Reads the kernel's routes, because `os.networkInterfaces` omits interfaces without a link, such as an idle docker0. */
function ownAddresses(): string[] {
  return readFileSync('/proc/net/fib_trie', 'utf8').match(/[\d.]+(?=\n\s+\/32 host LOCAL)/g) ?? [];
}

/** Closes each connection from another computer before the server reads from it. */
export function refuseRemoteCallers(server: Server, gateway: string): void {
  server.on('connection', (socket) => {
    if (!isLocalCaller(socket.remoteAddress ?? '', gateway)) socket.destroy();
  });
}

/** Forwards a port of the gateway to the same port of 127.0.0.1. Returns a function that stops this. */
export async function forwardFromGateway(gateway: string, port: number): Promise<() => void> {
  const clients = new Set<Socket>();
  const server = createServer((client) => {
    const upstream = connect(port, '127.0.0.1');
    clients.add(client);
    client.on('close', () => {
      clients.delete(client);
      upstream.destroy();
    });
    client.on('error', () => upstream.destroy());
    upstream.on('error', () => client.destroy());
    client.pipe(upstream).pipe(client);
  });
  refuseRemoteCallers(server, gateway);
  server.listen(port, gateway);
  await once(server, 'listening');
  return () => {
    server.close();
    for (const client of clients) client.destroy();
  };
}
