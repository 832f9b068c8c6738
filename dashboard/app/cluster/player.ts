/** The playhead. It sets the moment for everything on the page. */
import { computed, effect, signal } from '@preact/signals';
import type { EndpointName } from '@skep/contract';
import { type Moment, momentOf } from '../model/moment.ts';
import { amend, route } from '../shell/route.ts';
import { mayCall } from '../shell/session.ts';
import { prefersStillness } from '../shell/theme.ts';
import { LiveSource, type Source } from './source.ts';

export const speeds = ['auto', 0.1, 1, 4, 16] as const;
/** The automatic speed during an election, which is too quick to follow otherwise. */
const ELECTION_SPEED = 0.1;
const MAX_SLOWED_MS = 600;
/** Above this number of nodes, the picture has no moving dots, so a dashboard needs fewer frames. */
const MAX_ANIMATED_NODES = 80;
/** A replay of the story shows a quiet cluster for this long, and then skips ahead. */
const MAX_QUIET_MS = 3_000;

/** Returns the id of the run that owns a cluster, if any. Such a cluster exists only during its run. */
export const runOf = (cluster = '') => /^run-([\w-]+-\d+)$/.exec(cluster)?.[1];

export class Player {
  readonly source: Source;
  /** Set for a live cluster. */
  readonly live: LiveSource | undefined;
  readonly nowMs = signal(0);
  readonly isPlaying = signal(false);
  readonly speed = signal<(typeof speeds)[number]>('auto');
  readonly #t = computed(() => route.value.t);
  readonly #torrent = computed(() => route.value.torrent);
  readonly #metric = computed(() => route.value.metric);
  readonly #stopEffect: () => void;
  #frame = 0;
  #skipsQuiet = false;

  /** Whether the playhead follows the present. */
  readonly isFollowing = computed(() => this.live !== undefined && this.#t.value === undefined);

  readonly timeMs = computed(() => {
    if (this.isFollowing.value) return this.nowMs.value;
    const wantedMs = 1_000 * (Number(this.#t.value) || 0);
    return Math.min(this.nowMs.value, this.recording.startMs + Math.max(0, wantedMs));
  });

  /** The present, as far as it matters to the moment. A playhead in the past then needs no redraw for each tick. */
  readonly #nearNowMs = computed(() =>
    Math.min(this.nowMs.value, this.timeMs.value + this.recording.lagMs + 1),
  );

  readonly moment = computed(() => {
    void this.source.version.value;
    return momentOf(
      this.recording,
      this.timeMs.value,
      this.#nearNowMs.value,
      this.#torrent.value,
      this.#metric.value,
    );
  });

  constructor(source: Source) {
    this.source = source;
    this.live = source instanceof LiveSource ? source : undefined;
    this.isPlaying.value = this.live === undefined && this.#t.peek() === undefined;
    this.#stopEffect = effect(() => {
      void source.version.value;
      this.nowMs.value = source.nowMs();
    });
    this.#tick(performance.now());
  }

  get recording() {
    return this.source.recording;
  }

  /** Whether the user may change the cluster through this endpoint. A change to the cluster of a run would spoil its results. */
  may(name: EndpointName): boolean {
    return this.live !== undefined && mayCall(name) && runOf(this.recording.name) === undefined;
  }

  /** In a simulated cluster, the user can undo an action by going back in time. */
  get isSimulated(): boolean {
    return this.live?.simulation !== undefined;
  }

  /** The moment to which an action applies: the playhead in a simulated cluster, and otherwise the present. */
  get actionMoment(): Moment {
    const nowMs = this.nowMs.peek();
    return this.isSimulated ? this.moment.peek() : momentOf(this.recording, nowMs, nowMs);
  }

  /** Shows the moment to which an action applies, so that its dialog agrees with the picture. */
  showActionMoment(): void {
    if (!this.isSimulated) this.seek(Infinity);
  }

  /** Seconds of the recording per second. */
  get pace(): number {
    const speed = this.speed.value;
    if (speed !== 'auto') return speed;
    const timeMs = this.timeMs.value;
    const isElection = this.recording.story.healings.some(
      ({ steps: { elected = -Infinity, noticed = 0 } }) =>
        timeMs > Math.max(noticed - 50, elected - MAX_SLOWED_MS) && timeMs < elected + 100,
    );
    return isElection ? ELECTION_SPEED : 1;
  }

  /** Moves the playhead. At the right end, a cluster is live again. */
  seek(timeMs: number): void {
    const { startMs } = this.recording;
    const nowMs = this.nowMs.peek();
    if (timeMs >= nowMs) this.isPlaying.value = false;
    const seconds = Math.ceil(Math.min(nowMs, Math.max(startMs, timeMs)) - startMs) / 1_000;
    amend({ t: this.live && timeMs >= nowMs ? undefined : String(seconds) });
  }

  stopAt(timeMs: number): void {
    this.isPlaying.value = false;
    this.seek(timeMs);
  }

  playFrom(timeMs: number): void {
    this.seek(timeMs);
    this.isPlaying.value = true;
  }

  togglePlaying(): void {
    const timeMs = this.timeMs.peek();
    if (this.isFollowing.peek() || this.isPlaying.peek())
      this.stopAt(this.isFollowing.peek() ? timeMs - 2 : timeMs);
    else this.playFrom(timeMs >= this.recording.endMs ? this.recording.startMs : timeMs);
  }

  /** Goes to the next or the previous event. */
  step(direction: 1 | -1): void {
    const timeMs = this.timeMs.peek();
    const times = this.recording.lines.filter(({ isDetail }) => !isDetail).map(({ atMs }) => atMs);
    const next =
      direction > 0 ? times.find((atMs) => atMs > timeMs) : times.findLast((atMs) => atMs < timeMs - 1);
    this.stopAt(next ?? direction * Infinity);
  }

  close(): void {
    cancelAnimationFrame(this.#frame);
    this.#stopEffect();
    this.live?.close();
  }

  /** A replay at the speed of the cluster would never reach the present. */
  #skipQuiet(): void {
    const { timeMs, spread } = this.moment.peek();
    const next = this.recording.lines.find(({ atMs, isDetail }) => !isDetail && atMs > timeMs - MAX_QUIET_MS);
    if (next === undefined) this.seek(Infinity);
    else if (spread.downloadRate === 0 && next.atMs > timeMs + MAX_QUIET_MS) this.seek(next.atMs - 1_000);
  }

  #tick(sinceMs: number): void {
    this.#frame = requestAnimationFrame((frameMs) => {
      // The story can begin only when the old events have arrived.
      if (this.#t.peek() === 'story' && this.source.version.value > 0) {
        this.playFrom(this.recording.startMs);
        this.#skipsQuiet = true;
      }
      const isPlaying = this.isPlaying.peek() && !this.isFollowing.peek();
      const isAnimated = this.isFollowing.peek() && this.recording.slots.length <= MAX_ANIMATED_NODES;
      const everyMs = isPlaying ? 16 : isAnimated && !prefersStillness.peek() ? 40 : 250;
      if (frameMs - sinceMs < everyMs) return this.#tick(sinceMs);
      this.nowMs.value = this.source.nowMs();
      if (isPlaying) this.seek(this.timeMs.peek() + Math.min(250, frameMs - sinceMs) * this.pace);
      this.#skipsQuiet &&= this.isPlaying.peek();
      if (this.#skipsQuiet) this.#skipQuiet();
      this.#tick(frameMs);
    });
  }
}
