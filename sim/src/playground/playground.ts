/**
 * A simulated cluster that a person steers. Its setup, its seed and the person's changes determine every event, so
 * those three are enough to show somebody else the same run.
 */
import type { ApiClient, ClusterSpec } from '@skep/contract';
import { describeContent } from '@skep/experiments';
import { sleep } from '@skep/host/timing';
import { ClusterWorld } from '../cluster/index.ts';
import type { ApiCall, Change } from './changes.ts';
import { LookupLog } from './lookup-log.ts';

export interface PlaygroundSetup {
  readonly cluster: Partial<ClusterSpec> & { readonly name: string };
  /** A file that the first peers, its `seeders`, start to share as soon as the cluster is ready. */
  readonly file?: {
    readonly name: string;
    readonly bytes: number;
    readonly pieceSize: number;
    readonly seeders: number;
    /** The peers that want the file. @default all others */
    readonly leeches?: string[];
    /** Faults that start just before the nodes learn of the file. */
    readonly faults?: readonly Parameters<ApiClient['injectFault']>[0]['body'][];
  };
}

/** Time advances in steps, and changes happen only between them. A replay then stops at the same points. */
const STEP_MS = 40;
const POLL_MS = 200;
/** The control API stops collecting pieces and transfers 15 s after the last call. */
const RENEW_WATCH_MS = 10_000;
const CONTENT_ROOT = '/content';

export class Playground {
  readonly #cluster: ClusterWorld;
  /** Changes whose time has not come, oldest first. */
  readonly #due: Change[];
  readonly #lookups: LookupLog;
  #isWatching = false;

  private constructor(cluster: ClusterWorld, lookups: LookupLog, changes: readonly Change[]) {
    this.#lookups = lookups;
    this.#cluster = cluster;
    this.#due = changes.toSorted((a, b) => a.atMs - b.atMs);
  }

  /** Creates the cluster, whose machines then still have to boot. `changes` happen when their time comes. */
  static async open(
    setup: PlaygroundSetup,
    seed: string,
    changes: readonly Change[] = [],
  ): Promise<Playground> {
    const lookups = new LookupLog(() => cluster.control.adminHost.clock.wallTime());
    const cluster: ClusterWorld = await ClusterWorld.create({
      seed,
      spec: setup.cluster,
      fleet: { bootMs: [600, 1_200], lookupWatcherOf: (machine) => lookups.watcherOf(machine) },
    });
    const playground = new Playground(cluster, lookups, changes);
    const { file } = setup;
    if (file !== undefined) cluster.in(0, () => void playground.#share(file, seed));
    await playground.#step();
    return playground;
  }

  /** Virtual ms since the start. */
  get nowMs(): number {
    return this.#cluster.nowMs;
  }

  /** The time of day at the start, by the control API's clock. */
  get startWallTimeMs(): number {
    return this.#cluster.control.adminHost.clock.wallTime() - this.nowMs;
  }

  /** Equal runs have equal hashes at equal times. */
  get traceHash(): string {
    return this.#cluster.world.traceHash();
  }

  /** Runs whole steps until `timeMs` is reached. Rejects if simulated code throws. Calls must not overlap. */
  async advanceTo(timeMs: number): Promise<void> {
    while (this.nowMs < timeMs) {
      while ((this.#due[0]?.atMs ?? Infinity) <= this.nowMs) {
        // Nobody waits for the answer now. A change that failed at first fails in the same way again.
        this.change(this.#due.shift()!).catch(() => undefined);
      }
      await this.#step();
    }
  }

  /** Sends a call over the simulated network, at the current time. It resolves only while time advances. */
  change({ path, ...init }: ApiCall): Promise<{ status: number; text: string }> {
    return new Promise((resolve, reject) =>
      this.#cluster.in(0, () => {
        this.#cluster.control
          .fetch(path, init)
          .then(async (response) => ({ status: response.status, text: await response.text() }))
          .then(resolve, reject);
      }),
    );
  }

  /** Answers a call that only reads. It bypasses the network, so watching a run does not affect it. */
  async read(path: string): Promise<Response> {
    // Only the simulator sees lookups, so the control API has no such endpoint.
    const [, after] = /^\/lookups\?after=(\d+)$/.exec(path) ?? [];
    if (after !== undefined) return new Response(JSON.stringify(this.#lookups.after(Number(after))));
    // This call would start the nodes' reports of pieces too early.
    if (!this.#isWatching && /\/(pieces|links)$/.test(path)) return new Response('[]');
    return this.#cluster.control.inspect(path);
  }

  async #step(): Promise<void> {
    const untilMs = STEP_MS * (Math.floor(this.nowMs / STEP_MS) + 1);
    await this.#cluster.world.run({ untilMs });
  }

  async #share(
    { name, bytes, pieceSize, seeders, leeches, faults = [] }: NonNullable<PlaygroundSetup['file']>,
    seed: string,
  ): Promise<void> {
    const cluster = this.#cluster;
    const { adminHost } = cluster.control;
    const seeds = Array.from({ length: seeders }, (_, index) => ({
      slot: `peer-${index + 1}`,
      contentRoot: CONTENT_ROOT,
    }));
    while (cluster.unhealed() !== undefined) await sleep(adminHost.clock, POLL_MS);
    const hosts = seeds.flatMap(({ slot }) => cluster.hostOf(slot) ?? []);
    // The person has already removed a seeder.
    if (hosts.length < seeders) return;
    for (const { disk } of hosts) disk.putSynthetic(`${CONTENT_ROOT}/${name}`, { seed, length: bytes });
    const { metainfo, infoHash } = await describeContent(hosts[0]!, {
      contentRoot: CONTENT_ROOT,
      name,
      pieceSize,
    });
    const params = { cluster: cluster.spec.name };
    // A fault fails if the person has already removed one of its nodes.
    for (const body of faults) await cluster.client.injectFault({ params, body }).catch(() => undefined);
    await cluster.client.addTorrent({ params, body: { metainfo, seeds, leeches: leeches ?? 'all' } });
    // Nodes report their pieces only while somebody watches. Watch always, so that a page makes no difference.
    while (await cluster.client.listLinks({ params: { ...params, infoHash } }).catch(() => undefined)) {
      this.#isWatching = true;
      await sleep(adminHost.clock, RENEW_WATCH_MS);
    }
  }
}
