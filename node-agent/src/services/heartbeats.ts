/**
 * Keeps a node from being replaced while only its reports are stalled. The pings of silence-probe.ts cannot pass a
 * NAT, and cannot tell who answers at a reused address. Such a node sends its name to the bootstrap nodes instead.
 */
import type { Command } from '@skep/contract';
import type { Address, Timer, UdpSocket } from '@skep/host';
import type { Service, ServiceContext } from '../ports/service.ts';
import { heartbeatOf, PING_INTERVAL_MS } from './silence-probe.ts';

/** Heartbeats start when a response is this late. The control API waits at least 6 s before it tells the ring. */
const LATE_MS = 3_000;

export class HeartbeatService implements Service {
  readonly #context: ServiceContext;
  #addresses: readonly Address[] = [];
  #socket: UdpSocket | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  async apply(commands: readonly Command[]): Promise<void> {
    const { host, config } = this.#context;
    this.#addresses = commands.find((each) => each.kind === 'send-heartbeats')?.addresses ?? [];
    if (this.#socket !== undefined || this.#addresses.length === 0) return;
    this.#socket = await host.net.bindUdp({ host: config.listen.host, port: 0 }, () => undefined);
    if (this.#isClosed) this.#socket.close();
    else this.#beat();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#socket?.close();
  }

  #beat(): void {
    const { host, config, controlSilentMs, reportIntervalMs } = this.#context;
    const dueInMs = reportIntervalMs() + LATE_MS - controlSilentMs();
    const name = new TextEncoder().encode(heartbeatOf(config.clusterUid, config));
    if (dueInMs <= 0) for (const address of this.#addresses) this.#socket!.send(name, address);
    this.#timer = host.clock.setTimer(Math.max(dueInMs, PING_INTERVAL_MS), () => this.#beat());
  }
}
