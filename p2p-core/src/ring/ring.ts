/**
 * Runs `RingMachine` on a Host. This file connects it to the clock, network, disk and control API, and
 * performs the actions that it returns. The state machine makes all protocol decisions.
 */
import type { Address, Host, TcpConnection, Timer, UdpSocket } from '@skep/host';
import {
  checkConfiguration,
  type RingConfiguration,
  RingError,
  replacesConfiguration,
} from './configuration.ts';
import type { LeaseAnswer } from './election/leadership.ts';
import { VoteStore } from './election/vote-store.ts';
import type { RingEvent } from './events.ts';
import type { RedeploymentAnswer, RedeploymentRequest, SlotDeath } from './healer.ts';
import type { LamportClock } from './lamport.ts';
import { RingMachine } from './machine.ts';
import type { MemberId } from './member.ts';
import { createDatagramCodec, type DatagramCodec, RING_KEY_BYTES, type RingKeys } from './messages.ts';
import type { RingInput, RingOutput, RingStatus } from './step.ts';
import { defaultTiming, type RingTiming } from './timing.ts';

/**
 * The control API calls that the ring makes on behalf of this node. A rejected promise means that the control
 * API was unreachable. The call may still have taken effect.
 */
export interface Authority {
  /** Granted only if the lease's term is lower than `term`. */
  acquire(term: number): Promise<LeaseAnswer>;
  /** Granted only if this node holds the lease in `term`. */
  renew(term: number): Promise<LeaseAnswer>;
  /** Idempotent: each generation of a slot is replaced only once. */
  requestRedeployment(request: RedeploymentRequest): Promise<RedeploymentAnswer>;
}

export interface RingComponents {
  readonly host: Host;
  readonly authority: Authority;
  /** A clock to share with the node's other event sources. @default a new clock */
  readonly lamport?: LamportClock;
}

export interface RingOptions {
  readonly self: MemberId;
  /** Where to listen for datagrams. */
  readonly local: Address;
  /** Directory for the vote record. It must survive restarts of the process. */
  readonly stateDirectory: string;
  readonly configuration: RingConfiguration;
  /** One key for each other member of `configuration`. */
  readonly keys: RingKeys;
  /**
   * The cluster's age. The ring ignores Lamport timestamps, terms and incarnations that are implausibly high
   * for that age. @default no limits
   */
  readonly ageMs?: number;
  readonly timing?: Partial<RingTiming>;
  /**
   * Whether to open a TCP connection to an unresponsive member and treat a refusal as evidence of death.
   * Every member must then listen before it joins, and leave before it stops listening. @default true
   */
  readonly connectForEvidence?: boolean;
  readonly onEvent: (event: RingEvent) => void;
}

export interface Ring {
  readonly local: Address;
  /**
   * Adopts `configuration` if it is newer. `keys` must cover all its other members. Throws RingError if the
   * configuration or a key is invalid.
   */
  configure(configuration: RingConfiguration, keys: RingKeys): void;
  /** Reports evidence that a member has died, for example that the launcher saw it exit. */
  observeDeath(member: MemberId, evidence: string): void;
  /** Reports all machines that the control API considers dead or silent. Replaces the previous report. */
  observeSlotDeaths(deaths: readonly SlotDeath[]): void;
  /** Call this after every control API request. A node campaigns only if it can reach the control API. */
  setAuthorityReachable(reachable: boolean): void;
  status(): RingStatus;
  /**
   * Pings every other member, in addition to the regular probes. `status` reports the time of each response.
   */
  pingAll(): void;
  /**
   * Leaves the ring and notifies the other members. On a follower, this resolves immediately. A leader asks a
   * successor to take over, and resolves once there is a new leader or after `transferMs`.
   */
  leave(): Promise<void>;
  /** Releases all resources. Resolves once pending writes have finished. */
  close(): Promise<void>;
}

/**
 * Joins the ring. Rejects with RingError if the configuration or a key is invalid, and with HostError if the
 * local address is in use.
 */
export async function createRing(components: RingComponents, options: RingOptions): Promise<Ring> {
  checkConfiguration(options.configuration);
  checkKeys(options);
  const store = new VoteStore(components.host, options);
  const timing = { ...defaultTiming, ...options.timing };
  const { clock } = components.host;
  const machine = new RingMachine(
    { random: components.host.random, lamport: components.lamport },
    {
      self: { slot: options.self.slot, generation: options.self.generation },
      configuration: options.configuration,
      record: await store.load(),
      timing,
      connectForEvidence: options.connectForEvidence ?? true,
      starts: await store.countStart(),
      createdMs: options.ageMs === undefined ? undefined : clock.now() - options.ageMs,
    },
  );
  const driver = new RingDriver(components, options, { machine, store, timing });
  await driver.start();
  return driver;
}

/** Throws RingError `bad-ring-key`. */
function checkKeys({
  self,
  configuration,
  keys,
}: Pick<RingOptions, 'self' | 'configuration' | 'keys'>): void {
  for (const { slot } of configuration.members) {
    const length = keys.get(slot)?.length ?? 0;
    if (slot === self.slot || length === RING_KEY_BYTES) continue;
    throw new RingError(
      'bad-ring-key',
      `The key for ${slot} has ${length} bytes; it must have ${RING_KEY_BYTES}.`,
    );
  }
}

class RingDriver implements Ring {
  readonly #host: Host;
  readonly #authority: Authority;
  readonly #options: RingOptions;
  readonly #machine: RingMachine;
  readonly #store: VoteStore;
  readonly #timing: RingTiming;
  #configuration: RingConfiguration;
  #codec: DatagramCodec;
  #socket: UdpSocket | undefined;
  #timer: Timer | undefined;
  #armedMs = Number.POSITIVE_INFINITY;
  /** Pending request timeouts and connection attempts, which `close` cancels. */
  readonly #deadlines = new Set<Timer>();
  readonly #attempts = new Set<TcpConnection>();
  #closed = false;
  #whenGone: (() => void)[] = [];
  #gone = false;

  constructor(
    { host, authority }: RingComponents,
    options: RingOptions,
    parts: { machine: RingMachine; store: VoteStore; timing: RingTiming },
  ) {
    this.#host = host;
    this.#authority = authority;
    this.#options = options;
    this.#machine = parts.machine;
    this.#store = parts.store;
    this.#timing = parts.timing;
    this.#configuration = options.configuration;
    this.#codec = createDatagramCodec(host.compute, options.keys);
  }

  async start(): Promise<void> {
    this.#socket = await this.#host.net.bindUdp(this.#options.local, (datagram) => this.#received(datagram));
    this.#step({ type: 'wake' });
  }

  get local(): Address {
    return this.#socket?.local ?? this.#options.local;
  }

  configure(configuration: RingConfiguration, keys: RingKeys): void {
    if (!replacesConfiguration(this.#configuration, configuration)) return;
    checkKeys({ self: this.#options.self, configuration, keys });
    this.#configuration = configuration;
    this.#codec = createDatagramCodec(this.#host.compute, keys);
    this.#step({ type: 'configure', configuration });
  }

  observeDeath(member: MemberId, evidence: string): void {
    this.#step({ type: 'death-observed', member, evidence });
  }

  observeSlotDeaths(deaths: readonly SlotDeath[]): void {
    this.#step({ type: 'slot-deaths', deaths });
  }

  setAuthorityReachable(reachable: boolean): void {
    this.#step({ type: 'authority-reachable', reachable });
  }

  status(): RingStatus {
    return this.#machine.status(this.#host.clock.now());
  }

  pingAll(): void {
    this.#step({ type: 'ping-all' });
  }

  leave(): Promise<void> {
    const gone = new Promise<void>((resolve) => this.#whenGone.push(resolve));
    this.#step({ type: 'leave' });
    // No `gone` output follows if the node has already left, is closed or is not a member.
    if (this.#gone || this.#closed || this.#machine.nextDueMs === Number.POSITIVE_INFINITY)
      this.#finishLeaving();
    return gone;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#finishLeaving();
    this.#timer?.cancel();
    this.#socket?.close();
    for (const deadline of this.#deadlines) deadline.cancel();
    for (const attempt of [...this.#attempts]) attempt.destroy();
    await this.#store.settled();
  }

  #finishLeaving(): void {
    this.#gone = true;
    for (const resolve of this.#whenGone) resolve();
    this.#whenGone = [];
  }

  /**
   * Keeps one timer for the next deadline. If the deadline moves later, the timer fires early and is set
   * again.
   */
  #arm(): void {
    const dueMs = this.#machine.nextDueMs;
    if (this.#closed || dueMs >= this.#armedMs) return;
    this.#timer?.cancel();
    this.#armedMs = dueMs;
    const { clock } = this.#host;
    this.#timer = clock.setTimer(Math.max(0, dueMs - clock.now()), () => {
      this.#armedMs = Number.POSITIVE_INFINITY;
      if (clock.now() >= this.#machine.nextDueMs) this.#step({ type: 'wake' });
      else this.#arm();
    });
  }

  #received(datagram: Uint8Array): void {
    const envelope = this.#codec.decode(datagram);
    if (typeof envelope === 'string') this.#machine.countDrop(envelope);
    else this.#step({ type: 'received', envelope });
  }

  #step(input: RingInput): void {
    if (this.#closed) return;
    for (const output of this.#machine.step(this.#host.clock.now(), input)) this.#perform(output);
    this.#arm();
  }

  #perform(output: RingOutput): void {
    switch (output.type) {
      case 'send':
        this.#socket?.send(this.#codec.encode(output.envelope), output.address);
        break;
      case 'event':
        this.#options.onEvent(output.event);
        break;
      case 'gone':
        this.#finishLeaving();
        break;
      case 'connect':
        this.#tryConnection(output.member, output.address);
        break;
      case 'persist': {
        const { seq, record } = output;
        this.#store.save(record).then(
          () => this.#step({ type: 'persisted', seq }),
          (error) => this.#step({ type: 'persist-failed', seq, detail: String(error?.message ?? error) }),
        );
        break;
      }
      case 'lease': {
        const { method, term, request } = output;
        this.#ask(() => this.#authority[method](term)).then((answer) =>
          this.#step({ type: 'lease-answered', request, answer }),
        );
        break;
      }
      case 'redeploy': {
        const { request, redeployment } = output;
        this.#ask(() => this.#authority.requestRedeployment(redeployment)).then((answer) =>
          this.#step({ type: 'redeployment-answered', request, answer }),
        );
        break;
      }
    }
  }

  /** Resolves to undefined if the call fails or times out. In both cases its outcome is unknown. */
  #ask<Answer>(call: () => Promise<Answer>): Promise<Answer | undefined> {
    return new Promise((resolve) => {
      const settle = (answer: Answer | undefined) => {
        deadline.cancel();
        this.#deadlines.delete(deadline);
        resolve(answer);
      };
      const deadline = this.#host.clock.setTimer(this.#timing.authorityTimeoutMs, () => settle(undefined));
      this.#deadlines.add(deadline);
      call().then(settle, () => settle(undefined));
    });
  }

  #tryConnection(member: MemberId, address: Address): void {
    const startedMs = this.#host.clock.now();
    const timeoutMs = this.#timing.connectIntervalMs;
    const connection = this.#host.net.connectTcp(
      address,
      {
        onOpen: () => connection.destroy(),
        onBytes: (view) => view.length,
        onClose: (error) => {
          this.#attempts.delete(connection);
          if (error?.code === 'refused') this.#step({ type: 'connection-refused', member, startedMs });
        },
      },
      { timeoutMs },
    );
    this.#attempts.add(connection);
  }
}
