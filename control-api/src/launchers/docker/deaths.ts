/** Watches Docker's event stream for container exits, and reconnects with backoff if the stream breaks. */
import type { Clock, Timer } from '@skep/host';
import { type Backoff, backoffMs } from '@skep/host/timing';
import type { ContainerEvent, DockerEngine } from './engine.ts';
import type { Labels } from './naming.ts';

export interface DeathWatchOptions {
  readonly withLabels: Labels;
  readonly onDeath: (death: ContainerEvent) => void;
  /** Called when a container receives SIGTERM from any source. */
  readonly onSigterm?: (event: ContainerEvent) => void;
  /** Called after each connect or reconnect. The listener should check for exits that it missed. */
  readonly onConnected: () => void;
}

const retry: Backoff = { firstMs: 100, maxMs: 5_000 };
/** Also request events from the recent past, to cover the time that it takes to connect. */
const OVERLAP_MS = 2_000;

export class DeathWatch {
  readonly #clock: Clock;
  readonly #engine: DockerEngine;
  readonly #options: DeathWatchOptions;
  #following = false;
  #failures = 0;
  #end: (() => void) | undefined;
  #timer: Timer | undefined;

  constructor(components: { clock: Clock; engine: DockerEngine }, options: DeathWatchOptions) {
    this.#clock = components.clock;
    this.#engine = components.engine;
    this.#options = options;
  }

  /** Does nothing if already started. */
  start(): void {
    if (this.#following) return;
    this.#following = true;
    void this.#follow();
  }

  close(): void {
    this.#following = false;
    this.#timer?.cancel();
    this.#end?.();
  }

  async #follow(): Promise<void> {
    const { withLabels, onDeath, onSigterm, onConnected } = this.#options;
    try {
      const since = this.#clock.wallTime() - OVERLAP_MS;
      const onEvent = (event: ContainerEvent) =>
        event.kind === 'died' ? onDeath(event) : onSigterm?.(event);
      const end = await this.#engine.watchEvents(withLabels, since, onEvent, () => this.#reconnect());
      if (!this.#following) return end();
      this.#end = end;
      this.#failures = 0;
      onConnected();
    } catch {
      this.#reconnect();
    }
  }

  #reconnect(): void {
    if (!this.#following) return;
    const delayMs = backoffMs(retry, this.#failures);
    this.#failures += 1;
    this.#timer = this.#clock.setTimer(delayMs, () => void this.#follow());
  }
}
