/** The run that the URL describes. Its clock runs only while the playhead is at the present. */
import { effect, signal } from '@preact/signals';
import type { ClusterView, Fetch } from '@skep/contract';
import { Player } from '@skep/dashboard/app/cluster/player.ts';
import { LiveSource } from '@skep/dashboard/app/cluster/source.ts';
import { amend, linkTo, route } from '@skep/dashboard/app/shell/route.ts';
import type { ApiCall, Change } from '@skep/sim';
import { isChange } from '@skep/sim/playground/changes';
import type { Clock } from '../worker/protocol.ts';
import { openingOf, scenario, scenarioId, seed, shownSetup } from './choice.ts';
import { decodeChanges, encodeChanges } from './link.ts';
import { checkStrategies } from './progress.ts';
import { Simulator } from './simulator.ts';

/** The run on the screen. */
export const current = signal<Run | undefined>(undefined);

/** The page draws a moment from reports that come a little later. */
const LOOK_AHEAD_MS = 2_000;
const MAX_LINKED_MS = 3_600_000;
/** The run collects pieces and transfers at this interval of virtual time, at every speed. */
const DETAIL_MS = 1_000;
/** Max real time that one frame counts for. A hidden tab therefore pauses the run. */
const MAX_LAG_MS = 250;

const nextFrame = () => new Promise<number>(requestAnimationFrame);

class Run {
  /** Undefined until the run has reached its first moment. */
  readonly player = signal<Player | undefined>(undefined);
  readonly clock = signal<Clock>({ nowMs: 0, startWallTimeMs: 0, traceHash: '' });
  readonly problem = signal<string | undefined>(undefined);
  readonly #setup = shownSetup.peek();
  readonly #showsRing = !scenario.peek().isOnlyBitTorrent;
  readonly #seed = seed.peek();
  /** A change of the past, or of the setup, keeps the visitor's speed. */
  readonly #speed: Player['speed']['value'] = current.peek()?.player.peek()?.speed.peek() ?? 'auto';
  readonly #simulator = new Simulator();
  #encoded = route.peek().changes;
  #changes: Change[] = [];
  /** Changes that wait for the end of the current step. */
  readonly #unsent: (() => void)[] = [];
  #unansweredCount = 0;
  /** The virtual time at which the page's timeline starts. */
  #createdMs = 0;
  #source: LiveSource | undefined;
  #isClosed = false;

  /** The run advances to `startMs` of virtual time at full speed, before it shows anything. */
  constructor(startMs = 1_000 * scenario.peek().opening.seconds) {
    this.#follow(startMs).catch((error: Error) => {
      this.problem.value = error.message;
      this.close();
    });
  }

  /** Whether the URL still describes this run. */
  get isWanted(): boolean {
    return (
      shownSetup.value === this.#setup && seed.value === this.#seed && route.value.changes === this.#encoded
    );
  }

  /** The playhead, as a URL has it. */
  get shownSeconds(): string | undefined {
    const player = this.player.peek();
    return player && String(Math.floor(player.timeMs.peek() - player.recording.startMs) / 1_000);
  }

  fetch(call: ApiCall, signal?: AbortSignal): Promise<Response> {
    if (!isChange(call)) return this.#simulator.call({ kind: 'read', path: call.path }, signal);
    if (call.method === 'GET') return this.#change(call);
    // The Back button returns to this moment, without the change.
    history.replaceState(null, '', linkTo({ t: this.shownSeconds }));
    history.pushState(null, '', location.href);
    const playheadMs = this.#playheadMs();
    const atMs = Math.min(playheadMs ?? Infinity, this.clock.peek().nowMs);
    const hasFuture = playheadMs !== undefined || this.#changes.some((change) => change.atMs > atMs);
    if (!hasFuture) return this.#change(call);
    // The change replaces everything that came after this moment.
    const changes = encodeChanges(this.#changes.filter((change) => change.atMs < atMs));
    this.#encoded = changes;
    amend({ changes, t: undefined });
    return show(new Run(atMs)).#change(call);
  }

  close(): void {
    this.#isClosed = true;
    this.player.peek()?.close();
    this.#source?.close();
    this.#simulator.close();
  }

  #playheadMs(): number | undefined {
    const { t } = route.peek();
    return t === undefined ? undefined : this.#createdMs + Math.min(MAX_LINKED_MS, 1_000 * (Number(t) || 0));
  }

  async #change(call: ApiCall): Promise<Response> {
    this.#unansweredCount++;
    const answer = new Promise<Response>((resolve) =>
      this.#unsent.push(() => {
        this.#changes.push({ ...call, atMs: this.clock.peek().nowMs });
        this.#encoded = encodeChanges(this.#changes);
        amend({ changes: this.#encoded });
        resolve(this.#simulator.call({ kind: 'change', call }));
      }),
    );
    return answer.finally(() => this.#unansweredCount--);
  }

  async #advance(toMs: number): Promise<void> {
    const source = this.#source!;
    while (this.clock.peek().nowMs < toMs && !this.#isClosed) {
      const detailMs = DETAIL_MS * (Math.floor(this.clock.peek().nowMs / DETAIL_MS) + 1);
      this.clock.value = await this.#simulator.run({ kind: 'advance', toMs: Math.min(toMs, detailMs) });
      checkStrategies(source.recording.nodes.values());
      if (this.clock.peek().nowMs < detailMs) return;
      // The control API keeps no history of pieces, so the page collects it on the way.
      for (const infoHash of source.recording.torrents.keys())
        await source.refreshDetail(infoHash).catch(() => undefined);
    }
  }

  async #follow(startMs: number): Promise<void> {
    const setup = this.#setup;
    const nowMs = () => this.clock.peek().nowMs;
    this.#changes = decodeChanges(this.#encoded);
    const order = { setup, seed: this.#seed, changes: this.#changes, pageUrl: location.href };
    this.clock.value = await this.#simulator.run({ kind: 'open', ...order });
    const { startWallTimeMs } = this.clock.peek();
    const cluster: ClusterView = await (
      await this.fetch({ method: 'GET', path: `/v1/clusters/${setup.cluster.name}` })
    ).json();
    this.#createdMs = cluster.createdAtMs - startWallTimeMs;
    const playheadMs = this.#playheadMs();
    const firstMs = playheadMs === undefined ? startMs : playheadMs + LOOK_AHEAD_MS;
    const source = new LiveSource(cluster, { nowMs: () => startWallTimeMs + nowMs() });
    source.recording.showsRing = this.#showsRing;
    this.#source = source;
    await this.#advance(firstMs);
    if (this.#isClosed) return;
    const player = new Player(source);
    player.speed.value = this.#speed;
    this.player.value = player;

    for (let dueMs = nowMs(), frameMs = await nextFrame(); !this.#isClosed; ) {
      for (const send of this.#unsent.splice(0)) send();
      const [lastFrameMs, speed] = [frameMs, player.speed.peek()];
      const next = nextFrame();
      await this.#advance(dueMs);
      frameMs = await next;
      const pace = speed === 'auto' ? 1 : speed;
      if (player.isFollowing.peek() || this.#unansweredCount > 0)
        dueMs += pace * Math.min(MAX_LAG_MS, frameMs - lastFrameMs);
    }
  }
}

function show(run: Run): Run {
  current.peek()?.close();
  current.value = run;
  return run;
}

/** Starts the scenario again, without changes. */
export function restart(): void {
  const before = current.peek();
  amend(openingOf(scenarioId.peek()));
  if (current.peek() === before) show(new Run());
}

/** Sends the dashboard's calls to the simulated control API. It uploads no packs, so each body is JSON. */
export const simulatedFetch: Fetch = (path, { method, body, signal }) =>
  current.peek()!.fetch({ method, path, body: body as string | undefined }, signal);

/** Shows the run of the URL, now and after each change to the URL. */
export function followUrl(): void {
  effect(() => {
    if (route.value.view === undefined) amend({ ...openingOf(scenarioId.value), ...route.value });
    if (!current.value?.isWanted) show(new Run());
  });
}
