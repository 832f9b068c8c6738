/** Runs the control API of a simulated cluster, and restarts it after a crash. */

import { type ApiClient, createApiClient } from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import { type ControlApi, createControlApi, MemoryStore } from '@skep/control-api';
import type { Host, HttpHandler } from '@skep/host';
import { sleep } from '@skep/host/timing';
import type { RandomStream, SimHost, SimWorld } from '../host/index.ts';
import { type Distribution, drawMs } from './distribution.ts';
import type { Fleet } from './fleet.ts';
import type { WorldHooks } from './hooks.ts';
import { createSimLauncher } from './launcher.ts';
import type { DurableRows } from './store.ts';
import type { Layer } from './wire.ts';

export interface ControlOptions {
  /** Delay before the control API handles a request. @default none */
  readonly latencyMs?: Distribution;
  /** Delay between a crash and the restart. @default 100 to 5000 */
  readonly restartMs?: Distribution;
  /** Time that a launched machine has to join. @default the control API's default */
  readonly joinTimeoutMs?: number;
}

interface ControlComponents {
  readonly world: SimWorld;
  readonly fleet: Fleet;
  readonly rows: DurableRows;
  readonly random: RandomStream;
  readonly hooks: WorldHooks;
  /** Sees each request before the delay and the hooks. */
  readonly observe: Layer;
  /** Applies injected faults to the host of a new process. */
  readonly shape: (host: SimHost) => Host;
  readonly log: (line: string) => void;
}

export const CONTROL_ADDRESS = '10.0.0.1';
export const ADMIN_ADDRESS = '10.0.0.2';
const SECOND_ADDRESS = '10.0.0.3';
const PORT = 7700;
const ADMIN_TOKEN = 'admin-token-of-the-simulation';
const adminHeaders = { authorization: `Bearer ${ADMIN_TOKEN}` };
const BASE_URL = `http://${CONTROL_ADDRESS}:${PORT}`;
const START_RETRY_MS = 500;

export class ControlPlane {
  /** The machine that the clients run on. Faults never affect it. */
  readonly adminHost: Host;
  readonly #components: ControlComponents;
  readonly #options: ControlOptions;
  #host: SimHost;
  #second: SimHost | undefined;
  /** The first control API's newest process. */
  #api: ControlApi | undefined;

  constructor(components: ControlComponents, options: ControlOptions = {}) {
    this.#components = components;
    this.#options = options;
    this.#host = components.world.createHost({ address: CONTROL_ADDRESS });
    this.adminHost = components.world.createHost({ address: ADMIN_ADDRESS });
  }

  get host(): SimHost {
    return this.#host;
  }

  get client(): ApiClient {
    return this.#clientOf(CONTROL_ADDRESS);
  }

  /** A client of the second control API. Undefined unless that process is running. */
  get secondClient(): ApiClient | undefined {
    return this.#second?.state === 'running' ? this.#clientOf(SECOND_ADDRESS) : undefined;
  }

  /** Sends a request as the admin, over the simulated network. `body` is JSON. */
  fetch(path: string, { method, body }: { method: string; body?: string | undefined }): Promise<Response> {
    const headers = { ...adminHeaders, 'content-type': 'application/json' };
    return this.adminHost.http.fetch(BASE_URL + path, { method, headers, body });
  }

  /** Hands a GET request of the admin straight to the control API. It leaves no mark in the trace. */
  async inspect(path: string): Promise<Response> {
    const request = new Request(BASE_URL + path, { headers: adminHeaders });
    return this.#api!.handler(request, { host: ADMIN_ADDRESS, port: PORT });
  }

  /** Reads a torrent's pieces and links straight from the agents. It leaves no mark in the trace either. */
  async inspectSwarm(cluster: string, infoHash: string) {
    // The newest machine of a slot comes last, and replaces a stray.
    const agents = new Map(this.#components.fleet.living().map(({ ref, agent }) => [ref.slot, agent]));
    const details = [...agents].flatMap(([slot, agent]) => {
      const detail = agent?.detailOf(infoHash);
      return detail ? { ...detail, slot } : [];
    });
    return this.#api!.describeSwarm(cluster, details);
  }

  /** Whether a second control API has ever run. */
  get hadSecond(): boolean {
    return this.#second !== undefined;
  }

  /** Resolves when the control API accepts requests. */
  start(): Promise<void> {
    return this.#supervise(this.#host);
  }

  /** Kills the control API, and restarts it on the same store after `downMs`. */
  crash(downMs = drawMs(this.#components.random, this.#options.restartMs ?? [100, 5_000])): void {
    if (this.#host.state === 'dead') return;
    const { world } = this.#components;
    this.#host.crash();
    world.at(world.nowMs + downMs, () => {
      this.#host = this.#host.restart();
      void this.start();
    });
  }

  /**
   * Runs a second control API on the same store, as when the old and new versions overlap during an update.
   * No agent reports to it.
   */
  runSecond(forMs: number): void {
    if (this.#second?.state === 'running') return;
    const { world } = this.#components;
    const host = this.#second?.restart() ?? world.createHost({ address: SECOND_ADDRESS });
    this.#second = host;
    void this.#supervise(host);
    world.at(world.nowMs + forMs, () => host.crash());
  }

  #clientOf(address: string): ApiClient {
    return createApiClient({
      baseUrl: `http://${address}:${PORT}`,
      token: ADMIN_TOKEN,
      fetch: (url, init) => this.adminHost.http.fetch(url, init),
    });
  }

  /** Starts the control API. Retries until it succeeds, because the store may be down. */
  async #supervise(host: SimHost): Promise<void> {
    for (;;) {
      try {
        return await this.#serve(host);
      } catch (error) {
        this.#components.log(`the control API could not start: ${messageOf(error)}`);
        await sleep(host.clock, START_RETRY_MS);
      }
    }
  }

  async #serve(machine: SimHost): Promise<void> {
    const { fleet, rows, hooks, observe, shape, log } = this.#components;
    const host = shape(machine);
    const durable = rows.forProcess(host);
    const store = hooks.rows?.(durable) ?? durable;
    const launcher = createSimLauncher({ fleet, host });
    const api = await createControlApi(
      // The simulated store is slow and has faults. Entries of the audit record would change a run there.
      {
        host,
        store,
        accessStore: new MemoryStore(),
        journal: store,
        launcher: hooks.launcher?.(launcher) ?? launcher,
      },
      {
        adminToken: ADMIN_TOKEN,
        version: 'simulated',
        baseUrl: () => BASE_URL,
        masterSecret: new Uint8Array(32).fill(7),
        ...defined({ joinTimeoutMs: this.#options.joinTimeoutMs }),
        onError: (message) => log(`control API: ${message}`),
      },
    );
    await api.start();
    if (machine !== this.#second) this.#api = api;
    const handler = this.#delayed(host, hooks.layer?.(api.handler) ?? api.handler);
    await host.http.serve({ host: machine.address, port: PORT }, observe(handler));
    log(machine === this.#second ? 'a second control API is listening' : 'the control API is listening');
  }

  #delayed(host: Host, handler: HttpHandler): HttpHandler {
    const { latencyMs } = this.#options;
    if (latencyMs === undefined) return handler;
    return async (request, remote) => {
      await sleep(host.clock, drawMs(this.#components.random, latencyMs));
      return handler(request, remote);
    };
  }
}
