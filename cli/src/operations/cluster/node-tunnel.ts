/** Reaches the ports of a node on AWS or Kubernetes, through the platform's tunnel and the agent's relay. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { relayAnswers } from '@skep/contract/cluster/port-relay';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { freePort } from '../../basics/free-port.ts';
import { printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import { startTunnel, type Tunnel, type TunnelCommand } from '../../basics/tunnel.ts';

type CommandFor = (localPort: number) => TunnelCommand;

const OPEN_MS = 60_000;

/** Keeps one tunnel. It opens another if that has closed, or if the node has a new machine. The caller must call `close`. */
export class NodeTunnel {
  readonly #context: Context;
  #current: { readonly machine: string; readonly port: Promise<number> } | undefined;
  readonly #tunnels = new Set<Tunnel>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Resolves with the local port when the tunnel takes connections. Rejects with `CliError`. */
  open(machine: string, commandFor: CommandFor): Promise<number> {
    if (this.#current?.machine === machine) return this.#current.port;
    void this.close();
    const forget = () => {
      if (this.#current === current) this.#current = undefined;
    };
    const current = { machine, port: this.#start(machine, commandFor, forget) };
    current.port.catch(forget);
    this.#current = current;
    return current.port;
  }

  /** Connects to a port of the node. Rejects if nothing listens there. */
  async connect(machine: string, commandFor: CommandFor, port: number): Promise<Socket> {
    const socket = await connectTo(await this.open(machine, commandFor));
    socket.write(Uint8Array.of(port >> 8, port & 0xff));
    await once(socket, 'readable');
    const answer = socket.read(1)?.[0];
    if (answer === relayAnswers.connected) return socket;
    socket.destroy();
    throw new Error(
      answer === relayAnswers.refused
        ? `nothing listens at port ${port}`
        : 'the tunnel does not reach its agent',
    );
  }

  async close(): Promise<void> {
    await Promise.all([...this.#tunnels].map((tunnel) => tunnel.close()));
  }

  async #start(machine: string, commandFor: CommandFor, onEnd: () => void): Promise<number> {
    const { host, interrupts } = this.#context;
    const port = await freePort();
    interrupts.signal.throwIfAborted();
    const tunnel = startTunnel(commandFor(port));
    this.#tunnels.add(tunnel);
    let reason: string | undefined;
    void tunnel.ended.then((lastLine) => {
      reason = printable(lastLine);
      this.#tunnels.delete(tunnel);
      onEnd();
    });
    const awaited = () => `the tunnel to ${machine} to open`;
    return until(
      { clock: host.clock, signal: interrupts.signal, timeoutMs: OPEN_MS, everyMs: 100, awaited },
      async () => {
        if (reason !== undefined)
          throw new CliError('tunnel', exitCodes.unreachable, `The tunnel to ${machine} closed: ${reason}`);
        const probe = await connectTo(port).catch(() => undefined);
        probe?.resume().end();
        return probe && port;
      },
    );
  }
}

async function connectTo(port: number): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true });
  await once(socket, 'connect');
  return socket.on('error', () => undefined);
}
