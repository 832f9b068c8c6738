/** Helpers for network tests. */
import type { HostError, Network, TcpConnection, TcpHandler, TcpListener } from '../host.ts';
import { HostError as HostErrorClass } from '../host.ts';
import { sleep } from '../timing/sleep.ts';
import type { HostWorld } from './world.ts';

/** A TCP handler that records its callbacks. */
export class Probe implements TcpHandler {
  /** Callback names in call order, except onBytes. */
  readonly calls: string[] = [];
  received: Uint8Array = new Uint8Array(0);
  closeError: HostError | undefined;
  readError: HostError | undefined;
  /** Set once the connection is known. */
  connection!: TcpConnection;
  /** How many bytes of a view to consume; all by default. */
  consume: (view: Uint8Array) => number = (view) => view.length;
  #waiting: { condition: () => boolean; resolve: () => void }[] = [];

  get closed(): boolean {
    return this.calls.includes('close');
  }

  onOpen(): void {
    this.#called('open');
  }

  onBytes(view: Uint8Array): number {
    // Reject a Buffer. Protocol code calls `view.slice()` to make a copy, but `slice` on a Buffer shares
    // memory.
    if (Object.getPrototypeOf(view) !== Uint8Array.prototype)
      throw new TypeError('the view is not a plain Uint8Array');
    const consumed = this.consume(view);
    const grown = new Uint8Array(this.received.length + consumed);
    grown.set(this.received);
    grown.set(view.subarray(0, consumed), this.received.length);
    this.received = grown;
    this.#checkWaiters();
    return consumed;
  }

  onPayload(): void {
    this.#called('payload');
  }

  onDrain(): void {
    this.#called('drain');
  }

  onReadError(error: HostError): void {
    this.readError = error;
    this.#called('read-error');
  }

  onClose(error?: HostError): void {
    this.closeError = error;
    this.#called('close');
  }

  /** Checks `condition` after each callback and resolves when it is true. Has no timeout of its own. */
  until(condition: () => boolean): Promise<void> {
    if (condition()) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ condition, resolve }));
  }

  #called(name: string): void {
    this.calls.push(name);
    this.#checkWaiters();
  }

  #checkWaiters(): void {
    this.#waiting = this.#waiting.filter(({ condition, resolve }) => {
      if (!condition()) return true;
      resolve();
      return false;
    });
  }
}

/** A connection from the second machine to the first, open on both sides. */
export interface Pair {
  readonly client: Probe;
  readonly server: Probe;
  readonly listener: TcpListener;
}

/** Connects the two machines. Pass your own probes to set `consume` before any bytes arrive. */
export async function connectPair(
  world: HostWorld,
  client: Probe = new Probe(),
  server: Probe = new Probe(),
): Promise<Pair> {
  const [first, second] = world.machines;
  const accepted = Promise.withResolvers<void>();
  const listener = await first.host.net.listenTcp({ host: first.address, port: 0 }, (connection) => {
    server.connection = connection;
    accepted.resolve();
    return server;
  });
  client.connection = second.host.net.connectTcp(listener.local, client);
  await accepted.promise;
  await client.until(() => client.calls.includes('open'));
  return { client, server, listener };
}

export async function unusedPort(net: Network, host: string): Promise<number> {
  const listener = await net.listenTcp({ host, port: 0 }, () => new Probe());
  await listener.close();
  return listener.local.port;
}

/** Waits for `delayMs` on the world's clock. */
export function pause(world: HostWorld, delayMs: number): Promise<void> {
  return sleep(world.machines[0].host.clock, delayMs);
}

/** Returns the code of the HostError that `attempt` rejects with, or `no error`. Rethrows other errors. */
export async function codeOf(attempt: Promise<unknown>): Promise<string> {
  try {
    await attempt;
  } catch (error) {
    if (error instanceof HostErrorClass) return error.code;
    throw error;
  }
  return 'no error';
}

/** Returns pseudo-random bytes, so that tests detect shifted or swapped data. */
export function pattern(length: number, seed = 1): Uint8Array {
  const bytes = new Uint8Array(length);
  let state = (seed * 2654435761) >>> 0 || 1;
  for (let at = 0; at < length; at++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    bytes[at] = state;
  }
  return bytes;
}

/** Compares bytes. Unlike `toEqual`, it does not print a huge diff on failure. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}
