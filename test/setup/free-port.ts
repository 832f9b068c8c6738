/** Finds a port for a program that cannot choose one itself. */
import { randomInt } from 'node:crypto';
import { isPortFree } from '../../control-api/src/launchers/process/ports.ts';

/** Below Linux's ephemeral ports. An outgoing connection could take one of those before the program binds it. */
const FIRST_PORT = 20_000;
const PORTS = 12_000;
let next = randomInt(PORTS);

/** Returns a port that is free for TCP and UDP now. Each call of this process gets another one. */
export async function freePort(host = '127.0.0.1'): Promise<number> {
  for (let tries = 0; tries < PORTS; tries++) {
    const port = FIRST_PORT + (next++ % PORTS);
    if (await isPortFree(host, port)) return port;
  }
  throw new Error(`No port is free at ${host}. Is that an address of this computer?`);
}
