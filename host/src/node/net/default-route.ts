/** Finds this computer's IPv4 router, for which Node has no function. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { fromHex } from '../../bytes.ts';
import type { Route } from '../../uplink.ts';

/** Resolves with undefined if there is no default route through a router. Sends no packet. */
export async function defaultRoute(): Promise<Route | undefined> {
  const socket = createSocket('udp4');
  try {
    const gateway = gatewayIn(await routingTable());
    if (gateway === undefined) return undefined;
    // Connecting makes the system choose the source address.
    socket.connect(9, gateway);
    await once(socket, 'connect');
    return { gateway, localHost: socket.address().address };
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}

async function routingTable(): Promise<string> {
  if (process.platform === 'linux') return readFile('/proc/net/route', 'utf8');
  const { execFile } = process.getBuiltinModule('node:child_process');
  return (await promisify(execFile)('netstat', ['-rn'], { timeout: 2_000, windowsHide: true })).stdout;
}

/** Reads Linux's `/proc/net/route`, or the output of `netstat -rn` on macOS and Windows. */
export function gatewayIn(table: string): string | undefined {
  const [, hex] = /^\S+\t0{8}\t(?!0{8})([\dA-F]{8})(?:\t\S+){4}\t0{8}/m.exec(table) ?? [];
  if (hex !== undefined) return fromHex(hex)!.reverse().join('.');
  return /^ *(?:default|0\.0\.0\.0 +0\.0\.0\.0) +(\d+\.\d+\.\d+\.\d+)/m.exec(table)?.[1];
}
