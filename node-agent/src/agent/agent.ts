/**
 * One machine of a cluster: a BitTorrent node or a user's program, its services and its link to the control API.
 * This is the production entry point; every runner, the simulator included, starts nodes here.
 */

import type { AgentConfig, Command, NodeEvent, Report, ReportAnswer, TorrentDetail } from '@skep/contract';
import { OUTSIDE_DHT_BYTES_PER_SECOND } from '@skep/contract/cluster/public-access';
import { isForPeople } from '@skep/contract/events/raw-data';
import type { Host, HttpServer } from '@skep/host';
import { ShapedHost } from '@skep/host/shaped';
import { sleep } from '@skep/host/timing';
import { createNode, type Node, type NodeOptions } from '@skep/p2p-core';
import type { LookupWatcher } from '@skep/p2p-core/discovery/dht';
import type { ReputationPolicy } from '@skep/p2p-core/reputation';
import { LamportClock } from '@skep/p2p-core/ring';
import type { Log } from '../basics/log.ts';
import { watchMetrics } from '../basics/metric-watch.ts';
import {
  combinedReport,
  type EventStamp,
  type MachineContext,
  type MachineParts,
  type Service,
  type ServiceContext,
} from '../ports/service.ts';
import { NodeLists } from '../programs/node-lists.ts';
import { createProgramServices, createServices, type Services } from '../services/index.ts';
import { policyOf, reputationTable } from '../services/reputation.ts';
import type { RunningStrategy, StartStrategy, StrategyComponents } from '../strategy/index.ts';
import type { startAttackingNode } from './attacking-node.ts';
import { ControlLink } from './control-link.ts';
import { EventOutbox } from './event-outbox.ts';
import { serveHealth } from './health.ts';
import { torrentDetails } from './torrent-details.ts';

/**
 * The reason why an agent exited:
 * - `stopped`: it received a signal.
 * - `drained`: the control API requested a graceful shutdown.
 * - `over`: the machine was replaced or killed, or its cluster was deleted.
 * - `orphaned`: the control API did not respond for `orphanMs`.
 * - `refused`: the control API denied it access.
 * - `failed`: a service could not go on.
 */
export type AgentEnd = 'stopped' | 'drained' | 'over' | 'orphaned' | 'refused' | 'failed';

/** Whether the machine should exit with an error code. */
export const isFailure = (end: AgentEnd): boolean => end === 'refused' || end === 'failed';

export interface Agent {
  readonly ended: Promise<AgentEnd>;
  /** Shuts down gracefully: notifies the ring and the control API, and saves the resume state. */
  stop(): void;
  /** Ends without another report, as a killed process would. */
  kill(): void;
  /** The pieces, senders and upload queue of a torrent, if the node has it. Reading them changes nothing. */
  detailOf(infoHash: string): TorrentDetail | undefined;
}

export interface AgentComponents {
  readonly host: Host;
  /** By default, the agent imports the search code when it first needs it. */
  readonly loadSearch?: ServiceContext['loadSearch'];
  readonly log: Log;
  /** Required if the configuration has an attack. */
  readonly startAttackingNode?: typeof startAttackingNode;
  /** Required if the configuration has a strategy. */
  readonly startStrategy?: StartStrategy | undefined;
  readonly parts?: MachineParts;
  /** Lets the agents of one process send their reports on one connection. Each agent still applies its own faults to them. */
  readonly sharedConnection?: ((line: string, signal: AbortSignal) => Promise<string>) | undefined;
  /** Lets the agents of one process fetch each list of nodes only once. */
  readonly nodeLists?: NodeLists;
  /** Returns the counters of the EC2 instance. */
  readonly instance?: (() => Report['instance']) | undefined;
  /** The simulator needs none, because it gives each machine a /24. */
  readonly addressGroupOf?: NodeOptions['addressGroupOf'];
  /** Returns the one `eigentrust` object of the whole cluster. Only the simulator provides it. */
  readonly eigenTrust?: () => ReputationPolicy;
  /** Observes the node's DHT lookups. */
  readonly watchLookup?: LookupWatcher | undefined;
  /**
   * Wraps the Host between the agent and its injected faults. The simulator's invariants use it to see each message
   * when the agent sends or receives it. Otherwise a delay from a fault would look like the agent's mistake.
   */
  readonly watch?: ((host: Host) => Host) | undefined;
}

const FINAL_REPORT_TIMEOUT_MS = 1_000;
/** How long the agent of a program tries to deliver its last events. The control API waits 5 s for the machine's end. */
const LAST_EVENTS_MS = 3_000;
const LAST_EVENTS_PAUSE_MS = 100;

/** Starts an agent. Rejects with HostError if it cannot bind its ports. */
export async function startAgent(components: AgentComponents, config: AgentConfig): Promise<Agent> {
  const machine = new Machine(components, config);
  await machine.start(components);
  return machine;
}

class Machine implements Agent {
  readonly ended: Promise<AgentEnd>;
  readonly #host: Host;
  /** The Host without injected faults, for health checks, clock probes and lists of nodes. */
  readonly #healthHost: Host;
  readonly #shapedHost: ShapedHost;
  readonly #controlHost: ShapedHost;
  readonly #log: Log;
  readonly #startAttackingNode: AgentComponents['startAttackingNode'];
  readonly #instance: AgentComponents['instance'];
  readonly #policy: ReturnType<typeof policyOf>;
  readonly #config: AgentConfig;
  readonly #lamport = new LamportClock();
  readonly #outbox = new EventOutbox();
  readonly #link: ControlLink;
  readonly #firstResponse = Promise.withResolvers<void>();
  #resolveEnded!: (end: AgentEnd) => void;
  /** The agent of a program has none. */
  #node: Node | undefined;
  #services!: Services;
  #strategy: RunningStrategy | undefined;
  #health!: HttpServer;
  #state: Report['state'] = 'joined';
  #isReputationWanted = false;
  #detailed: readonly string[] = [];
  #wantsQueues = false;

  constructor(components: AgentComponents, config: AgentConfig) {
    const { log, sharedConnection, eigenTrust, startAttackingNode, watch = (host) => host } = components;
    this.#healthHost = components.host;
    // Injected faults affect all traffic except that of `#healthHost`, including calls to the control API.
    this.#shapedHost = new ShapedHost(components.host, {}, config.memoryBytes);
    const host = watch(this.#shapedHost);
    this.#host = host;
    this.#controlHost = components.parts?.kernel ? new ShapedHost(components.host) : this.#shapedHost;
    this.#log = log;
    this.#instance = components.instance;
    this.#startAttackingNode = startAttackingNode;
    this.#config = config;
    this.#policy = policyOf(config, eigenTrust);
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve;
    });
    const { slot, generation, attempt, cluster } = config;
    this.#link = new ControlLink(
      { host: components.parts?.kernel ? this.#controlHost : host, subject: this, lamport: this.#lamport },
      {
        apiUrl: config.apiUrl,
        sendShared:
          sharedConnection &&
          ((body, limits) =>
            this.#controlHost.http.call(config.apiUrl, { body, ...limits }, sharedConnection)),
        cluster,
        machine: { slot, generation },
        attempt,
        joinSecret: config.joinSecret,
        tokenDirectory: `${config.dataDirectory}/agent/${generation}.${attempt}`,
        reportIntervalMs: config.reportIntervalMs,
        orphanMs: config.orphanMs,
        outlastsStore: config.diskDirectory !== undefined,
        onEnd: (end, why) => this.#end(end, why),
        onError: (what, error) => log.warn(`${what}; retrying`, { error }),
        onRecovery: (failures) => log.info('reporting to the control API again', { failures }),
      },
    );
  }

  async start({
    loadSearch = () => import('@skep/p2p-core/search'),
    startStrategy,
    parts,
    nodeLists = new NodeLists(),
    addressGroupOf,
    watchLookup,
  }: AgentComponents): Promise<void> {
    const host = this.#host;
    const config = this.#config;
    const directClient = () => this.#link.clientOn(this.#healthHost);
    const context: MachineContext = {
      ...parts,
      config,
      host,
      shapedHost: this.#shapedHost,
      controlHost: this.#controlHost,
      log: this.#log,
      loadSearch,
      lamport: this.#lamport,
      client: () => this.#link.client,
      directClient,
      controlTime: async (options) => (await directClient().health(options)).wallTimeMs,
      controlSilentMs: () => this.#link.silentMs,
      reportIntervalMs: () => this.#link.reportIntervalMs,
      state: () => this.#state,
      emit: (event, stamp) => this.#emit(event, stamp),
      roomForEvents: () => this.#outbox.room,
      reportNow: () => this.#link.reportNow(),
      checkReady: () => this.#serveIfReady(),
      onReplaced: () => this.#end('over', 'replaced by a newer generation'),
      onFailed: (why) => this.#end('failed', why),
    };
    if (config.role === 'program') this.#services = createProgramServices(context, nodeLists);
    else {
      if (config.strategy ?? config.baseStrategy) this.#strategy = this.#startStrategy(startStrategy);
      const policies = this.#strategy?.policies;
      const guests = config.isOpen && { bytesPerSecond: OUTSIDE_DHT_BYTES_PER_SECOND };
      const { node, service } = await this.#startNode({
        listen: config.listen,
        // Other nodes cannot query a node behind a NAT, so it stays out of their routing tables (BEP 43).
        dht: { bootstrap: [], readOnly: config.nat !== undefined, watchLookup, guests },
        reputation: this.#policy,
        addressGroupOf,
        ...policies,
        dataDirectory: config.dataDirectory,
        memoryBytes: config.memoryBytes,
        uploadBytesPerSecond: config.uploadBytesPerSecond || Infinity,
        downloadBytesPerSecond: config.downloadBytesPerSecond || Infinity,
      });
      this.#node = node;
      this.#services = createServices({ ...context, node, policies }, service);
    }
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
    this.#log.info(this.#node ? 'listening' : 'started', {
      slot: config.slot,
      generation: config.generation,
      port: this.#node && config.listen.port,
    });
    this.#link.start();
  }

  #startStrategy(start: StartStrategy | undefined): RunningStrategy {
    if (start === undefined) throw new Error('A strategy needs startStrategy. Pass it to startAgent.');
    // An event must have a later Lamport time than the node's joining, which the first response brings.
    const emit = (event: NodeEvent) =>
      void this.#firstResponse.promise.then(() => this.#emit(event, undefined));
    const { watches, generation, strategy, baseStrategy: base } = this.#config;
    const watch = watches && watchMetrics(watches, this.#host.clock, emit);
    const onMetrics: StrategyComponents['onMetrics'] = watch && ((values) => watch(values, generation));
    return start({ random: this.#host.random, reputation: this.#policy, base, emit, onMetrics }, strategy);
  }

  async #startNode(options: NodeOptions): Promise<{ node: Node; service?: Service }> {
    const { attack } = this.#config;
    if (attack === undefined) return { node: await createNode({ host: this.#host }, options) };
    if (this.#startAttackingNode === undefined)
      throw new Error('An attacker needs startAttackingNode. Pass it to startAgent.');
    return this.#startAttackingNode(this.#host, options, attack);
  }

  detailOf(infoHash: string): TorrentDetail | undefined {
    return this.#node && torrentDetails(this.#node, [infoHash], true)[0];
  }

  stop(): void {
    this.#end('stopped', 'stop requested');
  }

  kill(): void {
    void this.#link.close();
    this.#end('over', 'its machine has ended');
  }

  // ---- LinkSubject

  report() {
    return {
      state: this.#state,
      lamport: this.#lamport.time,
      ...combinedReport(this.#services.all),
      ...(this.#instance && { instance: this.#instance() }),
      ...(this.#config.strategy && { strategy: this.#strategy?.status() }),
      ...(this.#isReputationWanted &&
        this.#node && { reputation: reputationTable(this.#node, this.#host.clock) }),
      ...(this.#detailed.length > 0 &&
        this.#node && {
          details: torrentDetails(this.#node, this.#detailed, this.#wantsQueues),
        }),
      events: this.#outbox.next(this.#host.clock.now()),
    };
  }

  onResponse(answer: ReportAnswer): void {
    const { eventsTaken, lamport, wantsReputation, wantsDetail = [], wantsQueues } = answer;
    for (const service of this.#services.all) service.onResponse?.(answer);
    this.#detailed = wantsDetail;
    this.#wantsQueues = wantsQueues === true;
    this.#isReputationWanted = wantsReputation === true;
    const madeProgress = this.#outbox.acknowledge(eventsTaken);
    this.#lamport.merge(lamport);
    this.#firstResponse.resolve();
    // If no event was acknowledged, the control API is rate-limiting this node, so do not retry immediately.
    if (madeProgress && this.#outbox.size > 0) this.#link.reportNow();
  }

  reachable(reachable: boolean): void {
    for (const service of this.#services.all) service.controlReachable?.(reachable);
  }

  async apply(commands: readonly Command[]): Promise<void> {
    const stop = commands.find((command) => command.kind === 'stop');
    if (stop !== undefined) return this.#end(stop.reason, 'requested by the control API', stop.graceMs);
    for (const service of this.#services.all) await service.apply(commands);
    this.#serveIfReady();
  }

  #serveIfReady(): void {
    if (this.#state !== 'joined') return;
    if (this.#services.all.some((service) => service.isReady?.() === false)) return;
    this.#state = 'serving';
    this.#log.info('serving');
    this.#link.reportNow();
  }

  #emit(event: NodeEvent, stamp: EventStamp | undefined): void {
    const { lamport, atMs } = stamp ?? { lamport: this.#lamport.tick(), atMs: this.#host.clock.now() };
    this.#outbox.add({ ...event, lamport }, atMs);
    // Raw data would bury the program's own lines.
    if (isForPeople(event)) this.#log.info(event.kind, event.data);
  }

  // ---- Shutdown

  #end(end: AgentEnd, why: string, graceMs?: number): void {
    if (this.#state === 'stopping') return;
    this.#state = 'stopping';
    this.#log.info('shutting down', { reason: end, why });
    this.#shutDown(end === 'stopped' || end === 'drained' || end === 'failed', graceMs)
      .catch((error) => this.#log.warn('shutdown failed', { error: String(error) }))
      .then(() => this.#resolveEnded(end));
  }

  async #shutDown(graceful: boolean, graceMs: number | undefined): Promise<void> {
    for (const service of this.#services.closeOrder) await service.close({ graceful, graceMs });
    await this.#node?.close();
    if (graceful) await this.#sendFinalReports();
    else await this.#link.close();
    await this.#health.close();
  }

  /** The last events of a program can have the end of a workload's history. Without them, a run has no verdict. */
  async #sendFinalReports(): Promise<void> {
    const { clock } = this.#host;
    const untilMs = clock.now() + LAST_EVENTS_MS;
    for (;;) {
      const answer = await this.#link.sendFinalReport(FINAL_REPORT_TIMEOUT_MS);
      if (answer !== undefined) this.#outbox.acknowledge(answer.eventsTaken);
      if (this.#config.role !== 'program' || this.#outbox.size === 0 || clock.now() >= untilMs) return;
      await sleep(clock, LAST_EVENTS_PAUSE_MS);
    }
  }
}
