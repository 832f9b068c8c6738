/**
 * Asks the router to forward a node's TCP and UDP port, by PCP, NAT-PMP or UPnP. IPv4 only.
 *
 * The packages on npm do not fit: none has PCP, `@achingbrain/nat-port-mapper` 4.0 skips UPnP routers of
 * version 1, and `@silentbot1/nat-api` 0.4 does not report the granted port.
 */
import { reachOf } from '../host/address.ts';
import type { Address } from '../host/host.ts';
import { sleep } from '../host/sleep.ts';
import type { Route } from '../host/uplink.ts';
import type { PeerSourceKind } from '../torrent/peer-source.ts';
import type { Grant, Mapper, MapperHost } from './mapper.ts';
import { natPmpMapper, pcpMapper } from './pcp.ts';
import { upnpMapper } from './upnp.ts';

const LIFETIME_SECONDS = 7_200;
/** Max interval between attempts. It bounds the outage after a router restart or a change of network. */
const MAX_INTERVAL_MS = 10 * 60_000;
const MIN_INTERVAL_MS = 2_000;
/** Max delay that removing the mappings adds to `close`. */
const REMOVE_TIMEOUT_MS = 500;

/** `unneeded` means that the node does not listen on a private address behind a router. */
export type PortMappingState = 'pending' | 'mapped' | 'failed' | 'unneeded';

export interface PortMappingStatus {
  readonly state: PortMappingState;
  /** The ports at which the internet reaches the node. A port is missing while it is not mapped. */
  readonly externalPorts: { readonly TCP?: number; readonly UDP?: number };
}

export class PortMapping implements PortMappingStatus {
  state: PortMappingState = 'pending';
  externalPorts: { TCP?: number; UDP?: number } = {};
  readonly #host: MapperHost;
  readonly #listen: Address;
  readonly #end = new AbortController();
  /** Aborts when `close` has waited long enough. */
  readonly #deadline = new AbortController();
  readonly #onPortChange = new Set<() => void>();
  readonly #running: Promise<void>;
  #route: Route | undefined;
  /** The first one holds the current mappings. */
  #mappers: Mapper[] = [];

  /** Maps the port of `listen` in the background, and renews it until `close`. */
  constructor(host: MapperHost, listen: Address) {
    this.#host = host;
    this.#listen = listen;
    this.#running = this.#run();
  }

  /** Makes a peer source announce the external TCP port. The source restarts when that port changes. */
  advertise(kind: PeerSourceKind): PeerSourceKind {
    return {
      ...kind,
      start: (feed) => {
        const start = () => kind.start({ ...feed, listenPort: this.#publicPort });
        let source = start();
        let restarted = Promise.resolve();
        const restart = () => {
          // Wait for the `stopped` announce, or it could remove the new entry from the tracker.
          restarted = restarted.then(async () => {
            await source.stop();
            if (this.#onPortChange.has(restart)) source = start();
          });
        };
        this.#onPortChange.add(restart);
        return {
          trackers: () => source.trackers?.() ?? [],
          completed: () => source.completed(),
          stop: () => {
            this.#onPortChange.delete(restart);
            return source.stop();
          },
        };
      },
    };
  }

  /** Removes the mappings. Takes at most half a second, and never rejects. */
  async close(): Promise<void> {
    this.#end.abort();
    const timer = this.#host.clock.setTimer(REMOVE_TIMEOUT_MS, () => this.#deadline.abort());
    await this.#running;
    for (const protocol of ['TCP', 'UDP'] as const) {
      const externalPort = this.externalPorts[protocol];
      if (externalPort === undefined) continue;
      const request = { protocol, externalPort, internalPort: this.#listen.port, lifetimeSeconds: 0 };
      await this.#mappers[0]!(request, this.#deadline.signal).catch(() => undefined);
    }
    timer.cancel();
  }

  get #publicPort(): number {
    return this.externalPorts.TCP ?? this.#listen.port;
  }

  async #run(): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      const before = this.#publicPort;
      const halfLifeMs = ((await this.#renew()) ?? Infinity) * 500;
      if (this.#publicPort !== before) for (const restart of this.#onPortChange) restart();
      const waitMs = Math.min(MAX_INTERVAL_MS, Math.max(MIN_INTERVAL_MS, halfLifeMs));
      await sleep(this.#host.clock, waitMs, signal).catch(() => undefined);
    }
  }

  /** Returns the granted lifetime in seconds, or undefined without a mapping. */
  async #renew(): Promise<number | undefined> {
    this.#useRoute(await this.#host.net.defaultRoute?.());
    for (const mapper of this.#mappers) {
      const tcp = await this.#map(mapper, 'TCP', this.#publicPort);
      if (tcp === undefined) continue;
      this.#mappers = [mapper, ...this.#mappers.filter((other) => other !== mapper)];
      this.externalPorts.TCP = tcp.externalPort;
      // Ask for the same number, because peers expect uTP at the announced port.
      const udp = await this.#map(mapper, 'UDP', this.externalPorts.UDP ?? tcp.externalPort);
      if (udp !== undefined) this.externalPorts.UDP = udp.externalPort;
      this.state = 'mapped';
      return Math.min(tcp.lifetimeSeconds, udp?.lifetimeSeconds ?? Infinity);
    }
    // Keep the ports after a failed renewal. The router may still hold them, and `close` must remove them.
    if (!this.#end.signal.aborted) this.state = this.#mappers.length === 0 ? 'unneeded' : 'failed';
    return undefined;
  }

  #useRoute(route: Route | undefined): void {
    if (route?.gateway === this.#route?.gateway && route?.localHost === this.#route?.localHost) return;
    this.#route = route;
    this.externalPorts = {};
    const isNeeded =
      route !== undefined &&
      reachOf(route.localHost) === 1 &&
      ['0.0.0.0', '::', route.localHost].includes(this.#listen.host);
    this.#mappers = isNeeded ? [pcpMapper, natPmpMapper, upnpMapper].map((of) => of(this.#host, route)) : [];
  }

  async #map(mapper: Mapper, protocol: 'TCP' | 'UDP', externalPort: number): Promise<Grant | undefined> {
    const request = {
      protocol,
      externalPort,
      internalPort: this.#listen.port,
      lifetimeSeconds: LIFETIME_SECONDS,
    };
    // The UDP request goes to a router that has just responded. `close` needs its result to remove the mapping.
    const { signal } = protocol === 'UDP' ? this.#deadline : this.#end;
    const grant = await mapper(request, signal).catch(() => undefined);
    return grant?.externalPort === 0 ? undefined : grant;
  }
}
