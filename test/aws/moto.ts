/** Starts moto, a second AWS emulator. It is stricter than MiniStack in places, but runs no instances. */
import { type Emulator, startEmulator } from '../../tools/aws-local/account/emulator.ts';

const COMMAND = 'moto_server';

export function startMoto(): Promise<Emulator> {
  return startEmulator({
    command: COMMAND,
    arguments: (host, port) => ['-H', host, '-p', String(port)],
    environment: () => ({}),
    healthPath: '/moto-api/data.json',
  });
}
