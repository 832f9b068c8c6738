/** A simulated cluster with a real control API and real bootstrap nodes, but no peers or content. */
import { type ApiClient, type ClusterEvent, createApiClient, parseMachineId } from '@skep/contract';
import { createControlApi, MemoryStore } from '@skep/control-api';
import { Fleet, type FleetMachine, fleetPresets, type SimHost, SimLauncher, SimWorld } from '@skep/sim';
import { Traffic } from './traffic.ts';

export interface RingWorldOptions {
  readonly seed: number;
  readonly members: number;
  /** One-way latency. */
  readonly latencyMs: number;
  /** @default the cluster spec's default */
  readonly graceMs?: number;
}

/** A line from a machine's log, with its virtual time. */
export interface LogEntry {
  readonly slot: string;
  readonly atMs: number;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

const CONTROL_ADDRESS = '10.0.0.1';
const OPERATOR_ADDRESS = '10.0.0.2';
const CONTROL_PORT = 7700;
/** Must match the port that SimLauncher assigns. */
const RING_PORT = 6882;
const ADMIN_TOKEN = 'admin-token-of-the-benchmark';
const CLUSTER = 'ring';
const startWallTimeMs = Date.UTC(2026, 0, 1);
const POLL_MS = 250;
const START_LIMIT_MS = 180_000;
const MAX_EVENTS = 100_000;

export class RingWorld {
  readonly world: SimWorld;
  readonly fleet: Fleet;
  readonly traffic: Traffic;
  readonly client: ApiClient;
  readonly #store = new MemoryStore();
  readonly #control: SimHost;
  #uid = '';

  private constructor({ seed, latencyMs }: RingWorldOptions) {
    this.world = new SimWorld({ seed, network: { latencyMs }, startWallTimeMs });
    this.traffic = new Traffic(RING_PORT, () => this.world.nowMs);
    this.fleet = new Fleet(
      { world: this.world, seed },
      { ...fleetPresets.process, hostFor: (host, { ref }) => this.traffic.watched(host, ref.slot) },
    );
    this.#control = this.world.createHost({ address: CONTROL_ADDRESS });
    const operator = this.world.createHost({ address: OPERATOR_ADDRESS });
    this.client = createApiClient({
      baseUrl: `http://${CONTROL_ADDRESS}:${CONTROL_PORT}`,
      token: ADMIN_TOKEN,
      fetch: (url, init) => operator.http.fetch(url, init),
    });
  }

  /** Resolves when all nodes are serving and have a leader. Rejects with `ApiError` for an invalid spec. */
  static async start(options: RingWorldOptions): Promise<RingWorld> {
    const ring = new RingWorld(options);
    await ring.world.complete(ring.#serve());
    const { members, graceMs } = options;
    const body = {
      name: CLUSTER,
      bootstrap: members,
      peers: 0,
      ...(graceMs === undefined ? {} : { graceMs }),
    };
    const { uid } = await ring.world.complete(ring.client.createCluster({ body }));
    ring.#uid = uid;
    while (!(await ring.#isUp())) {
      if (ring.world.nowMs > START_LIMIT_MS)
        throw new Error(`the ring did not start within ${START_LIMIT_MS} virtual ms`);
      await ring.advance(POLL_MS);
    }
    return ring;
  }

  get nowMs(): number {
    return this.world.nowMs;
  }

  async advance(forMs: number): Promise<void> {
    await this.world.run({ untilMs: this.nowMs + forMs });
  }

  /** The slot whose machine holds the lease. */
  async leader(): Promise<string> {
    const { lease } = await this.world.complete(this.client.getCluster({ params: { cluster: CLUSTER } }));
    return parseMachineId(lease.holder)?.slot ?? '';
  }

  machines(): readonly FleetMachine[] {
    return this.fleet.living();
  }

  machineIn(slot: string): FleetMachine {
    const machine = this.machines().find(({ ref }) => ref.slot === slot);
    if (machine === undefined) throw new Error(`no machine is running in ${slot}`);
    return machine;
  }

  /** Cuts a machine off from the ring and the control API until it exits. */
  cutOff(machine: FleetMachine): void {
    const others = this.machines().map(({ address }) => address);
    const far = [CONTROL_ADDRESS, ...others.filter((address) => address !== machine.address)];
    const heal = this.world.partition([machine.address], far);
    this.fleet.onChange((changed, change) => {
      if (change === 'exited' && changed.name === machine.name) heal();
    });
  }

  /** Returns all journal events in order. */
  async events(): Promise<readonly (ClusterEvent & { readonly virtualMs: number })[]> {
    const events = await this.#store.read(this.#uid, 0, MAX_EVENTS);
    return events.map((event) => ({ ...event, virtualMs: event.atMs - startWallTimeMs }));
  }

  /** Returns all machines' log lines since a virtual time. Their clocks have no skew in this benchmark. */
  logged(sinceMs: number): readonly LogEntry[] {
    return this.fleet.all().flatMap(({ ref }) =>
      this.fleet
        .log(ref.token)
        .map((line): LogEntry => {
          const { time, message, level: _, ...fields } = JSON.parse(line);
          return { slot: ref.slot, atMs: Date.parse(time) - startWallTimeMs, message, fields };
        })
        .filter(({ atMs }) => atMs >= sinceMs),
    );
  }

  async #isUp(): Promise<boolean> {
    const params = { cluster: CLUSTER };
    const { nodes, lease } = await this.world.complete(this.client.getCluster({ params }));
    return lease.held && nodes.every(({ state }) => state === 'serving');
  }

  async #serve(): Promise<void> {
    const host = this.#control;
    const api = await createControlApi(
      {
        host,
        store: this.#store,
        journal: this.#store,
        launcher: new SimLauncher({ fleet: this.fleet, host }),
      },
      {
        adminToken: ADMIN_TOKEN,
        version: 'benchmark',
        baseUrl: () => `http://${CONTROL_ADDRESS}:${CONTROL_PORT}`,
        masterSecret: new Uint8Array(32).fill(7),
      },
    );
    await api.start();
    await host.http.serve({ host: CONTROL_ADDRESS, port: CONTROL_PORT }, api.handler);
  }
}
