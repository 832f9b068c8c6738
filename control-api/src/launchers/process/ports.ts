/** Finds free loopback ports outside the ephemeral range by binding them for both TCP and UDP. */
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import { type Random, shuffle } from '@skep/host';

const LOWEST = 15_000;
const HIGHEST = 32_700;

/**
 * Returns `count` distinct ports that are in neither `taken` nor `used`, and adds them to `used`. If too few
 * are free, returns undefined and leaves `used` unchanged.
 */
export async function findFreePorts(
  random: Random,
  host: string,
  count: number,
  used: Set<number>,
  taken: ReadonlySet<number> = new Set(),
): Promise<number[] | undefined> {
  const candidates: number[] = [];
  for (let port = LOWEST; port < HIGHEST; port++) {
    if (!used.has(port) && !taken.has(port)) candidates.push(port);
  }
  const found: number[] = [];
  for (const port of shuffle(random, candidates)) {
    if (found.length === count) break;
    if (used.has(port)) continue;
    // Reserve the port during the probe, so that concurrent calls skip it.
    used.add(port);
    if (await isPortFree(host, port)) found.push(port);
    else used.delete(port);
  }
  if (found.length === count) return found;
  for (const port of found) used.delete(port);
  return undefined;
}

export async function isPortFree(host: string, port: number): Promise<boolean> {
  return (await isTcpFree(host, port)) && isUdpFree(host, port);
}

function isTcpFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

function isUdpFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
    socket.once('error', () => {
      socket.close();
      resolve(false);
    });
    socket.bind({ address: host, port, exclusive: true }, () => socket.close(() => resolve(true)));
  });
}
