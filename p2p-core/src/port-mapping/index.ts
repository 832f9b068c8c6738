/**
 * Asks the router to forward a node's TCP and UDP port, by PCP, NAT-PMP or UPnP. IPv4 only.
 *
 * The packages on npm do not fit: none has PCP, `@achingbrain/nat-port-mapper` 4.0 skips UPnP routers of
 * version 1, and `@silentbot1/nat-api` 0.4 does not report the granted port.
 */
import { type Address, type Route, reachOf } from '@skep/host';
import { type Backoff, backoffMs, SerialQueue, sleep } from '@skep/host/timing';
import type { PeerSourceKind } from '../torrent/peers/peer-source.ts';
import type { Grant, Mapper, MapperHost, Protocol } from './mapper.ts';
import { natPmpMapper, pcpMapper } from './pcp.ts';
import { upnpMapper } from './upnp.ts';

const LIFETIME_SECONDS = 7_200;
/** Max interval between attempts. It bounds the outage after a router restart or a change of network. */
const MAX_INTERVAL_MS = 5 * 60_000;
const retry: Backoff = { firstMs: 10_000, maxMs: MAX_INTERVAL_MS };
const MIN_INTERVAL_MS = 2_000;
/** Max delay that removing the mappings adds to `close`. */
const REMOVE_TIMEOUT_MS = 500;
/** A router that has never responded probably supports no mappings, so `close` only sends it the removal. */
const SEND_MS = 20;

/** `unneeded` means that the node does not listen on a private address behind a router. */
export type PortMappingState = 'pending' | 'mapped' | 'failed' | 'unneeded';

/** The result of asking the router to forward the node's port. */
export interface PortMappingStatus {
  readonly state: PortMappingState;
  /** The port that the node announces: the external one once it is mapped. */
  readonly publicPort: number;
  /** The ports at which the internet reaches the node. A port is missing while it is not mapped. */
  readonly externalPorts: { readonly TCP?: number; readonly UDP?: number };
}

export class PortMapping implements PortMappingStatus {
  state: PortMappingState = 'pending';
  externalPorts: { TCP?: number; UDP?: number } = {};
  readonly #host: MapperHost;
  readonly #listen: Address;
  readonly #protocols: readonly [Protocol, ...Protocol[]];
  readonly #end = new AbortController();
  /** Aborts when `close` has waited long enough. */
  readonly #deadline = new AbortController();
  readonly #onPortChange = new Set<() => void>();
  readonly #running: Promise<void>;
  #route: Route | undefined;
  /** The first one holds the current mappings. */
  #mappers: Mapper[] = [];
  /** Requests without a grant. The router may still have granted them, late or with a lost response. */
  #ungranted: { mapper: Mapper; protocol: Protocol }[] = [];

  /** Maps the port of `listen` in the background, and renews it until `close`. Peers call by the first protocol. */
  constructor(host: MapperHost, listen: Address, protocols: readonly [Protocol, ...Protocol[]]) {
    this.#protocols = protocols;
    this.#host = host;
    this.#listen = listen;
    this.#running = this.#run();
  }

  /** Makes a peer source announce `publicPort`. The source restarts when that port changes. */
  advertise(kind: PeerSourceKind): PeerSourceKind {
    return {
      ...kind,
      start: (feed) => {
        const start = () => kind.start({ ...feed, listenPort: this.publicPort });
        let source = start();
        const restarts = new SerialQueue();
        const restart = () => {
          // Wait for the `stopped` announce, or it could remove the new entry from the tracker.
          void restarts.run(async () => {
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
    const { clock } = this.#host;
    const timer = clock.setTimer(REMOVE_TIMEOUT_MS, () => this.#deadline.abort());
    await this.#running;
    const sent = new AbortController();
    const sendTimer = clock.setTimer(SEND_MS, () => sent.abort());
    const remove = (mapper: Mapper, protocol: Protocol, externalPort: number, { signal }: AbortController) =>
      mapper({ protocol, externalPort, internalPort: this.#listen.port, lifetimeSeconds: 0 }, signal);
    await Promise.allSettled([
      ...this.#protocols.map((protocol) => {
        const port = this.externalPorts[protocol];
        return port && remove(this.#mappers[0]!, protocol, port, this.#deadline);
      }),
      ...this.#ungranted.map(({ mapper, protocol }) => remove(mapper, protocol, 0, sent)),
    ]);
    timer.cancel();
    sendTimer.cancel();
  }

  get publicPort(): number {
    return this.externalPorts[this.#protocols[0]] ?? this.#listen.port;
  }

  async #run(): Promise<void> {
    const { signal } = this.#end;
    for (let failures = 0; !signal.aborted; ) {
      const before = this.publicPort;
      const seconds = await this.#renew();
      if (this.publicPort !== before) for (const restart of this.#onPortChange) restart();
      failures = seconds === undefined ? failures + 1 : 0;
      const wantedMs = seconds === undefined ? backoffMs(retry, failures - 1) : seconds * 500;
      const waitMs = Math.min(MAX_INTERVAL_MS, Math.max(MIN_INTERVAL_MS, wantedMs));
      await sleep(this.#host.clock, waitMs, signal).catch(() => undefined);
    }
  }

  /** Returns the granted lifetime in seconds, or undefined without a mapping. */
  async #renew(): Promise<number | undefined> {
    this.#useRoute(await this.#host.net.defaultRoute?.());
    const [first, second] = this.#protocols;
    for (const mapper of this.#mappers) {
      if (this.#end.signal.aborted) break;
      const main = await this.#map(mapper, first, this.#listen.port, this.#end.signal);
      if (main === undefined) continue;
      this.#mappers = [mapper, ...this.#mappers.filter((other) => other !== mapper)];
      // Ask for the same number, because peers expect uTP at the announced port. The router has just responded, so
      // `close` waits for the result.
      const other = second && (await this.#map(mapper, second, main.externalPort, this.#deadline.signal));
      this.state = 'mapped';
      return Math.min(main.lifetimeSeconds, other?.lifetimeSeconds ?? Infinity);
    }
    // Keep the ports after a failed renewal. The router may still hold them, and `close` must remove them.
    if (!this.#end.signal.aborted) this.state = this.#mappers.length === 0 ? 'unneeded' : 'failed';
    return undefined;
  }

  #useRoute(route: Route | undefined): void {
    if (route?.gateway === this.#route?.gateway && route?.localHost === this.#route?.localHost) return;
    this.#route = route;
    this.externalPorts = {};
    this.#ungranted = [];
    const isNeeded =
      route !== undefined &&
      reachOf(route.localHost) === 1 &&
      ['0.0.0.0', '::', route.localHost].includes(this.#listen.host);
    this.#mappers = isNeeded ? [pcpMapper, natPmpMapper, upnpMapper].map((of) => of(this.#host, route)) : [];
  }

  /** Renews the protocol's mapping, or asks for `wantedPort` if there is none. */
  async #map(
    mapper: Mapper,
    protocol: Protocol,
    wantedPort: number,
    signal: AbortSignal,
  ): Promise<Grant | undefined> {
    const externalPort = this.externalPorts[protocol] ?? wantedPort;
    const request = {
      protocol,
      externalPort,
      internalPort: this.#listen.port,
      lifetimeSeconds: LIFETIME_SECONDS,
    };
    const grant = await mapper(request, signal).catch(() => undefined);
    this.#ungranted = this.#ungranted.filter((each) => each.mapper !== mapper || each.protocol !== protocol);
    if (grant === undefined || grant.externalPort === 0) {
      this.#ungranted.push({ mapper, protocol });
      return undefined;
    }
    this.externalPorts[protocol] = grant.externalPort;
    return grant;
  }
}
