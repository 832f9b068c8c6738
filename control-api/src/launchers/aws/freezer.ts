/** The client of the service that pauses a node on its instance. `lambdas/src/node-containers.ts` has the service. */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { FREEZER_PORT, freezerRequest } from '@skep/contract/aws/instance';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import type { MachineRef } from '../../ports/launcher.ts';

const TRIES = 4;
const TIMEOUT_MS = 5_000;
const RETRY_MS = 1_000;

/** Resolves to whether the machine confirmed the action. */
export async function askFreezer(
  clock: Clock,
  host: string,
  action: 'pause' | 'resume',
  machine: MachineRef,
): Promise<boolean> {
  for (let tries = 1; ; tries++) {
    const socket = connect({ host, port: FREEZER_PORT, signal: AbortSignal.timeout(TIMEOUT_MS) });
    socket.write(`${freezerRequest(action, machine)}\n`);
    const isDone = (await text(socket).catch(() => '')) === 'done\n';
    if (isDone || tries === TRIES) return isDone;
    await sleep(clock, RETRY_MS);
  }
}
