/** Joins the DHT through the bootstrap nodes that the control API names. */
import type { Command } from '@skep/contract';
import type { Address, Timer } from '@skep/host';
import type { Service, ServiceContext } from '../ports/service.ts';

/** How long a node waits for its first neighbour. It then serves anyway, because all others may be dead. */
const NEIGHBOUR_TIMEOUT_MS = 1_500;
const NEIGHBOUR_POLL_MS = 20;

export class DhtBootstrapService implements Service {
  readonly #context: ServiceContext;
  #addresses: readonly Address[] = [];
  #firstCommandAtMs: number | undefined;
  #timer: Timer | undefined;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** The bootstrap nodes in the latest command. */
  get addresses(): readonly Address[] {
    return this.#addresses;
  }

  apply(commands: readonly Command[]): void {
    const command = commands.find((each) => each.kind === 'bootstrap-from');
    if (command === undefined) return;
    this.#addresses = command.addresses;
    this.#context.node.dht?.addNodes(command.addresses);
    this.#firstCommandAtMs ??= this.#context.host.clock.now();
    this.#pollUntilServing();
  }

  report(): { dhtNodes: number } {
    return { dhtNodes: this.#context.node.dht?.stats().nodes ?? 0 };
  }

  isReady(): boolean {
    if (this.#firstCommandAtMs === undefined) return false;
    const { config, host } = this.#context;
    // The first bootstrap node has no neighbour to wait for.
    if (config.role === 'bootstrap' && this.#addresses.length === 0) return true;
    return this.report().dhtNodes > 0 || host.clock.now() - this.#firstCommandAtMs >= NEIGHBOUR_TIMEOUT_MS;
  }

  close(): void {
    this.#timer?.cancel();
  }

  /**
   * Polls until the node is ready, which usually takes milliseconds. This is simpler than passing a callback
   * down to the DHT's routing table.
   */
  #pollUntilServing(): void {
    this.#timer?.cancel();
    this.#context.checkReady();
    if (this.#context.state() !== 'joined') return;
    this.#timer = this.#context.host.clock.setTimer(NEIGHBOUR_POLL_MS, () => this.#pollUntilServing());
  }
}
