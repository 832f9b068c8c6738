/**
 * One machine of a cluster: a BitTorrent node with its services and its link to the control API.
 * This is the production entry point; every runner, the simulator included, starts nodes here.
 */
import type { AgentConfig, Command, Report } from '@skep/contract';
import { createNode, type Node } from '@skep/p2p-core';
import type { Host, HttpServer } from '@skep/p2p-core/host';
import { ShapedHost } from '@skep/p2p-core/host/shaped';
import { LamportClock } from '@skep/p2p-core/ring';
import { ControlLink } from './control-link.ts';
import { EventOutbox } from './event-outbox.ts';
import { serveHealth } from './health.ts';
import type { Log } from './log.ts';
import { createServices, type Services } from './services/index.ts';
import { combinedReport, type EventData, type EventStamp } from './services/service.ts';

/**
 * Why a machine ended. `stopped`: by a signal. `over`: it was replaced or removed. `orphaned`: the control API was
 * silent for too long. `refused`: the control API never admitted it.
 */
export type AgentEnd = 'stopped' | 'drained' | 'over' | 'orphaned' | 'refused';

export interface Agent {
  readonly ended: Promise<AgentEnd>;
  /** Finishes cleanly: says so to the ring and the control API, saves what was verified. */
  stop(): void;
}

const farewellMs = 1_000;

/**
 * Starts a machine. Rejects with HostError if its addresses can't be had; whatever happens later is told by
 * `ended`.
 */
export async function startAgent(components: { host: Host; log: Log }, config: AgentConfig): Promise<Agent> {
  const machine = new Machine(components.host, components.log, config);
  await machine.start();
  return machine;
}

class Machine implements Agent {
  readonly ended: Promise<AgentEnd>;
  readonly #host: Host;
  /** Health checks bypass injected faults. */
  readonly #healthHost: Host;
  readonly #log: Log;
  readonly #config: AgentConfig;
  readonly #lamport = new LamportClock();
  readonly #outbox = new EventOutbox();
  readonly #link: ControlLink;
  #resolveEnded!: (end: AgentEnd) => void;
  #node!: Node;
  #services!: Services;
  #health!: HttpServer;
  #state: Report['state'] = 'joined';

  constructor(host: Host, log: Log, config: AgentConfig) {
    this.#healthHost = host;
    // Injected faults affect all other traffic, including calls to the control API.
    if (config.shaped === true) host = new ShapedHost(host);
    this.#host = host;
    this.#log = log;
    this.#config = config;
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve;
    });
    const { slot, generation, attempt, cluster } = config;
    this.#link = new ControlLink(
      { host, subject: this, lamport: this.#lamport },
      {
        apiUrl: config.apiUrl,
        cluster,
        machine: { slot, generation },
        attempt,
        joinSecret: config.joinSecret,
        tokenPath: `${config.dataDirectory}/agent/${generation}.${attempt}/token`,
        reportIntervalMs: config.reportIntervalMs,
        orphanMs: config.orphanMs,
        onEnd: (end, why) => this.#end(end, why),
        onTrouble: (what, message) => log.warn(`${what}; trying on`, { message }),
      },
    );
  }

  async start(): Promise<void> {
    const host = this.#host;
    const config = this.#config;
    this.#node = await createNode(
      { host },
      {
        listen: config.listen,
        dht: { bootstrap: [] },
        dataDirectory: config.dataDirectory,
        uploadBytesPerSecond: config.uploadBytesPerSecond || Infinity,
        downloadBytesPerSecond: config.downloadBytesPerSecond || Infinity,
      },
    );
    this.#services = createServices({
      config,
      host,
      node: this.#node,
      lamport: this.#lamport,
      client: () => this.#link.client,
      state: () => this.#state,
      emit: (kind, data, stamp) => this.#emit(kind, data, stamp),
      reportNow: () => this.#link.nudge(),
      checkReady: () => this.#serveIfReady(),
      onReplaced: () => this.#end('over', 'a newer generation has the slot'),
    });
    this.#health = await serveHealth(
      this.#healthHost,
      { host: '127.0.0.1', port: config.healthPort },
      {
        slot: config.slot,
        generation: config.generation,
        report: () => this.report(),
        controlSilentMs: () => this.#link.silentMs,
      },
    );
    this.#log.info('listening', {
      slot: config.slot,
      generation: config.generation,
      port: config.listen.port,
    });
    this.#link.start();
  }

  stop(): void {
    this.#end('stopped', 'told to stop');
  }

  // ---- LinkSubject

  report() {
    return {
      state: this.#state,
      lamport: this.#lamport.time,
      ...combinedReport(this.#services.all),
      events: this.#outbox.next(this.#host.clock.now()),
    };
  }

  answered(eventsTaken: number, lamport: number): void {
    const isNews = this.#outbox.taken(eventsTaken);
    this.#lamport.merge(lamport);
    // If the control API took no event, it limits this node. Asking again at once would not help.
    if (isNews && this.#outbox.size > 0) this.#link.nudge();
  }

  reachable(reachable: boolean): void {
    for (const service of this.#services.all) service.controlReachable?.(reachable);
  }

  async apply(commands: readonly Command[]): Promise<void> {
    const stop = commands.find((command) => command.kind === 'stop');
    if (stop !== undefined) return this.#end(stop.reason, 'told by the control API');
    for (const service of this.#services.all) await service.apply(commands);
    this.#serveIfReady();
  }

  #serveIfReady(): void {
    if (this.#state !== 'joined') return;
    if (this.#services.all.some((service) => service.isReady?.() === false)) return;
    this.#state = 'serving';
    this.#log.info('serving');
    this.#link.nudge();
  }

  #emit(kind: string, data: EventData, stamp: EventStamp | undefined): void {
    const { lamport, atMs } = stamp ?? { lamport: this.#lamport.tick(), atMs: this.#host.clock.now() };
    this.#outbox.add({ kind, lamport, data }, atMs);
    this.#log.info(kind, data);
  }

  // ---- the end

  #end(end: AgentEnd, why: string): void {
    if (this.#state === 'stopping') return;
    this.#state = 'stopping';
    this.#log.info('ending', { reason: end, why });
    this.#shutDown(end === 'stopped' || end === 'drained')
      .catch((error) => this.#log.warn('did not end cleanly', { error: String(error) }))
      .then(() => this.#resolveEnded(end));
  }

  async #shutDown(graceful: boolean): Promise<void> {
    for (const service of this.#services.closeOrder) await service.close({ graceful });
    await this.#node.close();
    if (graceful) await this.#link.farewell(farewellMs);
    else await this.#link.close();
    await this.#health.close();
  }
}
