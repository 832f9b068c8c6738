/**
 * The demo starts a cluster, shares a file, kills the ring's leader and waits for its replacement. It then
 * adds a leech that knows only the replacement. Last, it replaces an index node and searches through the new one.
 * Each step has a timeout.
 */
import {
  ApiError,
  type ClusterEvent,
  type ClusterView,
  type MachineId,
  type NodeView,
  parseMachineId,
} from '@skep/contract';
import { inOrderOfTime, storyOf } from '@skep/contract/events/story';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { encodeMetainfo } from '@skep/p2p-core/metainfo';
import { followEvents } from '../../api/event-stream.ts';
import { refusalCheck } from '../../api/refusals.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, isTransient } from '../../basics/failure.ts';
import type { Board } from '../../basics/terminal/board.ts';
import { formatBytes, formatDuration } from '../../basics/terminal/format.ts';
import { until, within } from '../../basics/timing.ts';
import type { DemoContent, DemoStage, OfferedContent } from '../../runners/interface/demo-stage.ts';
import { readContent } from '../cluster/content.ts';
import {
  type Download,
  downloadOf,
  downloadRows,
  holdingOf,
  progressSummary,
  torrentErrorOf,
} from '../cluster/downloads.ts';
import { lookUpThrough } from './lookup.ts';
import { type DemoSearch, searchThroughReplacement } from './search.ts';
import type { StoryLink } from './story-link.ts';

export interface DemoOptions {
  readonly contentPath: string;
  readonly bootstrap: number;
  /** Number of peers, including the seed. */
  readonly peers: number;
  readonly index: number;
}

/** The output of --json. Each step adds its results. */
export interface DemoResult {
  nodes: number;
  bytes: number;
  downloads: Download[];
  healing: { detectedMs?: number; electedMs?: number; redeployedMs?: number; firstLookupMs?: number };
  search?: DemoSearch | undefined;
  ok: boolean;
}

export interface DemoParts {
  readonly host: Host;
  readonly stage: DemoStage;
  readonly board: Board;
  readonly link: StoryLink;
  /** Aborted by Ctrl-C, or if the control API keeps crashing. */
  readonly signal: AbortSignal;
}

const LOOKUP_MS = 30_000;
/** The download timeout is this base plus a time per byte. Both allow for a slow disk and a busy computer. */
const DOWNLOAD_BASE_MS = 120_000;
const SLOWEST_BYTES_PER_MS = 1_000;
const POLL_MS = 150;
const WATCH_EVERY_MS = 5_000;
/** Short enough for smooth progress bars. */
const REPORT_INTERVAL_MS = 400;
const SEED_SLOT = 'peer-1';

export class Demo {
  readonly result: DemoResult = { nodes: 0, bytes: 0, downloads: [], healing: {}, ok: false };
  readonly #parts: DemoParts;
  readonly #options: DemoOptions;
  readonly #events: ClusterEvent[] = [];
  /** Wall-clock time just before the request to kill the leader. */
  #killedAtMs = 0;
  #nodes: NodeView[] = [];
  #content!: DemoContent;
  #offered!: OfferedContent;
  /** Time of the request to create the cluster. */
  #createdMs = 0;
  #infoHash = '';

  constructor(parts: DemoParts, options: DemoOptions) {
    this.#parts = parts;
    this.#options = options;
  }

  /** Runs all steps. Rejects at the first one that fails. */
  async run(): Promise<void> {
    const { stage, signal } = this.#parts;
    const { session, cluster } = stage;
    const following = new AbortController();
    try {
      await session.start();
      const [content] = await Promise.all([this.#prepareContent(), this.#createCluster()]);
      this.#content = content;
      this.#infoHash = toHex(content.metainfo.info.infoHash);
      const events = followEvents({
        api: session.api,
        cluster,
        clock: this.#parts.host.clock,
        signal: AbortSignal.any([signal, following.signal]),
        after: 0,
        onEvent: (event) => this.#events.push(event),
      });
      // Ignore errors here. If the event stream fails, the step that waits for events times out.
      events.catch(() => undefined);
      await this.#awaitServing();
      await this.#spread(AbortSignal.any([signal, following.signal]));
      const replaced = await this.#killLeader();
      if (stage.reachesNodes) await this.#lookUp(replaced);
      await this.#serveNewcomer(replaced);
      if (this.#options.index > 0) this.result.search = await this.#search();
      this.result.ok = true;
    } finally {
      following.abort();
    }
  }

  async #prepareContent(): Promise<DemoContent> {
    const { host, signal } = this.#parts;
    const content = await readContent(host, this.#options.contentPath, signal);
    const { info } = content.metainfo;
    // One copy per leech: `peers - 1` initial leeches, plus the leech that joins later.
    this.#offered = await this.#stage.offer(content, this.#options.peers);
    this.result.bytes = info.length;
    this.#print(
      `Created a torrent for ${info.name}: ${formatBytes(info.length)}, ${info.pieceCount} pieces of ${formatBytes(info.pieceLength)}`,
    );
    return content;
  }

  async #createCluster(): Promise<void> {
    const { session, cluster, orphanMs, nodeIs } = this.#stage;
    const { bootstrap, index, peers } = this.#options;
    this.#print(`Control API: ${session.url}`);
    session.expectCluster();
    this.#createdMs = this.#now();
    await this.#retry('the control API to create the cluster', async () => {
      try {
        await session.api.createCluster({
          query: { owner: session.isEphemeral ? 'run' : undefined },
          body: {
            name: cluster,
            bootstrap,
            index,
            peers,
            orphanMs,
            reportIntervalMs: REPORT_INTERVAL_MS,
          },
        });
      } catch (error) {
        if (!(error instanceof ApiError && error.problem?.code === 'cluster-exists')) throw error;
      }
      return true;
    });
    for (const line of await this.#parts.link.lines('Dashboard:   ')) this.#print(line);
    const indexing = index === 0 ? '' : `, ${index} index ${index === 1 ? 'node' : 'nodes'}`;
    this.#print(
      `Starting ${bootstrap} bootstrap nodes${indexing}, 1 seed and ${peers - 1} ${peers === 2 ? 'leech' : 'leeches'}; each node is ${nodeIs}`,
    );
  }

  async #awaitServing(): Promise<void> {
    const waiting = () =>
      this.#nodes
        .filter((node) => node.state !== 'serving')
        .map((node) => `${node.slot} (${node.state})`)
        .join(', ') || 'the ring to elect its first leader';
    const checkRefusals = refusalCheck(this.#stage.session.api, this.#stage.cluster, (text) =>
      this.#print(text),
    );
    await this.#poll(this.#stage.servingMs, waiting, async () => {
      const nodes = await this.#refreshNodes();
      await checkRefusals(nodes);
      const serving = nodes.filter((node) => node.state === 'serving').length;
      this.#parts.board.show([
        {
          label: 'nodes',
          fraction: serving / Math.max(1, nodes.length),
          detail: `${serving} of ${nodes.length} serving`,
        },
      ]);
      if (serving < nodes.length || nodes.length === 0) return undefined;
      return leaderOf(await this.#cluster());
    });
    this.#parts.board.settle();
    this.#print(`All nodes are serving after ${formatDuration(this.#now() - this.#createdMs)}`);
  }

  async #spread(untilDone: AbortSignal): Promise<void> {
    const { session, cluster } = this.#stage;
    const { metainfo } = this.#content;
    const offered = this.#offered;
    await this.#retry('the control API to add the torrent', async () => {
      if ('upload' in offered) {
        const request = { params: { cluster }, body: offered, timeoutMs: Infinity };
        // The control API creates its own torrent, whose info hash can differ from ours.
        this.#infoHash = (await session.api.importTorrent(request)).infoHash;
        return true;
      }
      try {
        await session.api.addTorrent({
          params: { cluster },
          body: {
            metainfo: Buffer.from(encodeMetainfo(metainfo)).toString('base64'),
            seeds: [{ slot: SEED_SLOT, ...offered }],
            leeches: 'all',
          },
        });
      } catch (error) {
        if (!(error instanceof ApiError && error.problem?.code === 'torrent-exists')) throw error;
      }
      return true;
    });
    // A failure only leaves a gap in the replay.
    this.#watchPieces(untilDone).catch(() => undefined);
    const leeches = this.#nodes
      .filter((node) => node.role === 'peer' && node.slot !== SEED_SLOT)
      .map((node) => node.slot);
    const seed = 'upload' in offered ? 'the control API' : SEED_SLOT;
    this.#print(`Seeding from ${seed}; the leeches start with only the magnet link`);
    await this.#awaitDownloads(leeches);
  }

  /** The control API records pieces and transfers only while a caller watches them. The replay needs them. */
  async #watchPieces(signal: AbortSignal): Promise<void> {
    const { session, cluster } = this.#stage;
    for (;;) {
      await session.api.listLinks({ params: { cluster, infoHash: this.#infoHash }, signal });
      await sleep(this.#parts.host.clock, WATCH_EVERY_MS, signal);
    }
  }

  async #awaitDownloads(slots: readonly string[]): Promise<void> {
    const { length } = this.#content.metainfo.info;
    const { sha256 } = this.#content;
    // Include startup time, because a new leech may not be running yet.
    const timeoutMs =
      this.#stage.servingMs + DOWNLOAD_BASE_MS + (length * slots.length) / SLOWEST_BYTES_PER_MS;
    const missing = () => `the downloads of ${progressSummary(this.#nodes, slots, this.#infoHash)}`;
    const downloads = await this.#poll(timeoutMs, missing, async () => {
      const nodes = await this.#refreshNodes();
      this.#parts.board.show(downloadRows(nodes, slots, this.#infoHash, sha256));
      const failure = torrentErrorOf(nodes, this.#infoHash);
      if (failure !== undefined) throw new CliError('download', exitCodes.failed, failure);
      const done = nodes
        .filter((node) => slots.includes(node.slot))
        .map((node) => downloadOf(node, this.#infoHash, sha256));
      return done.length === slots.length && done.every((each) => each !== undefined) ? done : undefined;
    });
    this.#parts.board.settle();
    this.result.downloads.push(...downloads);
    const wrong = downloads.filter((download) => !download.sha256Ok).map((download) => download.node);
    if (wrong.length > 0) {
      throw new CliError(
        'sha256',
        exitCodes.failed,
        `The download on ${wrong.join(', ')} is corrupt: its SHA-256 differs from the original.`,
      );
    }
  }

  /** Kills the lease holder, and resolves with the node that replaces it. */
  async #killLeader(): Promise<NodeView> {
    const { host } = this.#parts;
    const { session, cluster, servingMs, healingMs } = this.#stage;
    const { leader, term } = await this.#poll(
      servingMs,
      () => 'the ring to elect a leader',
      async () => leaderOf(await this.#cluster()),
    );
    const { slot, generation } = leader;
    this.#print(`Killing the leader (${slot}, term ${term}) ${this.#stage.howKilled}`);
    this.#killedAtMs = host.clock.wallTime();
    await this.#retry(`the control API to kill ${slot}`, async () => {
      const victim = (await session.nodes()).find((node) => node.slot === slot);
      // Check the generation, so that a retry after a lost response does not kill the replacement.
      if (victim?.generation === generation && victim.state !== 'dead') {
        await session.api.killNode({ params: { cluster, slot } });
      }
      return true;
    });
    const times = this.result.healing;
    const awaited = () => {
      if (times.detectedMs === undefined) return `the cluster to detect the failure of ${slot}`;
      if (times.electedMs === undefined) return 'a new leader';
      const refusal = this.#events.findLast((event) => event.kind === 'redeployment-refused')?.data.code;
      return `the redeployment of ${slot}${refusal === undefined ? '' : ` (last rejection: ${refusal})`}`;
    };
    return this.#poll(healingMs, awaited, async () => {
      this.#showHealing(leader, term);
      if (times.redeployedMs === undefined || times.electedMs === undefined) return undefined;
      const nodes = await this.#refreshNodes();
      return nodes.find(
        (node) => node.slot === slot && node.generation > generation && node.state === 'serving',
      );
    });
  }

  /** Records and prints the steps that have happened since the last call. `term` is the victim's term. */
  #showHealing({ slot, generation }: MachineId, term: number): void {
    const { healings, leaderships, lives } = storyOf(inOrderOfTime(this.#events));
    const { steps = {}, noticedBy = 'the control API' } =
      healings.findLast((each) => each.slot === slot && each.generation === generation) ?? {};
    const successor = leaderships.find((each) => each.term > term);
    const newGeneration = lives.get(slot)?.at(-1)?.generation;
    const show = (step: 'detected' | 'elected' | 'redeployed', atMs: number | undefined, how: string) => {
      if (atMs === undefined || this.result.healing[`${step}Ms`] !== undefined) return;
      const afterMs = Math.max(0, atMs - this.#killedAtMs);
      this.result.healing[`${step}Ms`] = afterMs;
      this.#printStep(step, afterMs, how);
    };
    show('detected', steps.noticed, `by ${noticedBy}`);
    show('elected', successor?.atMs, `${successor?.leader} is the leader for term ${successor?.term}`);
    show('redeployed', steps.serving, `${slot} is serving again as generation ${newGeneration}`);
  }

  async #lookUp(replaced: NodeView): Promise<void> {
    const { host, signal } = this.#parts;
    const expected = this.#nodes.filter((node) => node.role === 'peer').flatMap((node) => node.address ?? []);
    const { infoHash } = this.#content.metainfo.info;
    await within(
      {
        clock: host.clock,
        signal,
        timeoutMs: LOOKUP_MS,
        awaited: () => `a DHT lookup through ${replaced.slot}`,
      },
      (limited) => lookUpThrough(host, { through: replaced.address!, infoHash, expected, signal: limited }),
    );
    this.#lookedUp(replaced);
  }

  /** Adds a leech that bootstraps only from the replacement, and waits for its download. */
  async #serveNewcomer(replaced: NodeView): Promise<void> {
    const { session, cluster, reachesNodes, servingMs } = this.#stage;
    const known = new Set(this.#nodes.map((node) => node.slot));
    const newcomer = await this.#retry('the control API to add a leech', async () => {
      const added = (await session.nodes()).find((node) => !known.has(node.slot));
      if (added !== undefined) return added;
      return session.api.addNode({ params: { cluster }, body: { bootstrap: [replaced.slot] } });
    });
    this.#print(`Adding ${newcomer.slot}, a leech whose only bootstrap node is the new ${replaced.slot}`);
    if (!reachesNodes) {
      await this.#poll(
        servingMs,
        () => `a DHT lookup by ${newcomer.slot} through ${replaced.slot}`,
        async () => {
          const node = (await this.#refreshNodes()).find(({ slot }) => slot === newcomer.slot);
          return node && holdingOf(node, this.#infoHash)?.firstPeerMs;
        },
      );
      this.#lookedUp(replaced);
    }
    await this.#awaitDownloads([newcomer.slot]);
  }

  #search(): Promise<DemoSearch | undefined> {
    const { session, cluster, healingMs } = this.#stage;
    return searchThroughReplacement(
      {
        api: session.api,
        now: () => this.#now(),
        poll: (awaited, check) => this.#poll(healingMs, () => awaited, check),
        print: (text) => this.#print(text),
        printStep: (what, afterMs, how) => this.#printStep(what, afterMs, how),
      },
      { cluster, name: this.#content.metainfo.info.name, infoHash: this.#infoHash },
    );
  }

  #lookedUp(through: NodeView): void {
    const firstLookupMs = this.#parts.host.clock.wallTime() - this.#killedAtMs;
    this.result.healing.firstLookupMs = firstLookupMs;
    this.#printStep('first lookup', firstLookupMs, `found peers through the new ${through.slot}`);
  }

  get #stage(): DemoStage {
    return this.#parts.stage;
  }

  async #refreshNodes(): Promise<NodeView[]> {
    this.#nodes = await this.#stage.session.nodes();
    this.result.nodes = this.#nodes.length;
    return this.#nodes;
  }

  #cluster(): Promise<ClusterView> {
    const { session, cluster } = this.#stage;
    return session.api.getCluster({ params: { cluster } });
  }

  #poll<T>(timeoutMs: number, awaited: () => string, check: () => Promise<T | undefined>): Promise<T> {
    const { host, signal } = this.#parts;
    return until({ clock: host.clock, signal, timeoutMs, everyMs: POLL_MS, awaited }, async () => {
      try {
        return await check();
      } catch (error) {
        // The control API may be restarting. Retry until the timeout.
        if (isTransient(error)) return undefined;
        throw error;
      }
    });
  }

  #retry<T>(awaited: string, work: () => Promise<T>): Promise<T> {
    return this.#poll(this.#stage.servingMs, () => awaited, work);
  }

  #now(): number {
    return this.#parts.host.clock.now();
  }

  #print(text: string): void {
    this.#parts.board.print(text);
  }

  #printStep(what: string, afterMs: number | undefined, how: string): void {
    this.#print(`  ${what.padEnd(13)} ${`+${formatDuration(afterMs ?? 0)}`.padStart(9)}  ${how}`);
  }
}

/** Returns the leader and its term, or undefined if the lease is free or the watchdog holds it. */
function leaderOf({ lease }: ClusterView): { leader: MachineId; term: number } | undefined {
  const { held, holder, term } = lease;
  const leader = parseMachineId(holder);
  return held && leader !== undefined ? { leader, term } : undefined;
}
