/**
 * The client side of the TCP handshake. Resends the SYN with exponential backoff (RFC 6298, 5.5 and 5.7)
 * until the server accepts or refuses, or the timeout expires.
 */
import { type Address, HostError } from '@skep/host';
import type { SimEvent } from '../event-queue.ts';
import type { SimProcess } from '../sim-process.ts';

const FIRST_RETRY_MS = 1_000;
const DEFAULT_TIMEOUT_MS = 20_000;
const UNREACHABLE_AFTER_MS = 20;

/** The endpoint that is connecting. */
export interface HandshakeOwner {
  readonly remote: Address;
  /** Sends a SYN. Returns false if no machine has the remote address. */
  sendSyn(): boolean;
  /** Called when the handshake times out or the address is unreachable. */
  onConnectFailed(error: HostError): void;
}

export class Handshake {
  readonly #process: SimProcess;
  readonly #owner: HandshakeOwner;
  #timeout: SimEvent | undefined;
  #next: SimEvent | undefined;

  constructor(process: SimProcess, owner: HandshakeOwner) {
    this.#process = process;
    this.#owner = owner;
  }

  start(timeoutMs = DEFAULT_TIMEOUT_MS): void {
    const { host } = this.#owner.remote;
    this.#timeout = this.#process.laterInKernel(timeoutMs, () => {
      this.#owner.onConnectFailed(
        new HostError('timeout', `${host} did not respond within ${timeoutMs} ms.`),
      );
    });
    this.#try(FIRST_RETRY_MS);
  }

  /** Cancels the timeout and any pending retry. */
  end(): void {
    for (const event of [this.#timeout, this.#next]) if (event !== undefined) this.#process.cancel(event);
    this.#timeout = undefined;
    this.#next = undefined;
  }

  #try(retryMs: number): void {
    const { host } = this.#owner.remote;
    this.#next = this.#owner.sendSyn()
      ? this.#process.laterInKernel(retryMs, () => this.#try(2 * retryMs))
      : this.#process.laterInKernel(UNREACHABLE_AFTER_MS, () => {
          this.#owner.onConnectFailed(new HostError('unreachable', `No machine has the address ${host}.`));
        });
  }
}
