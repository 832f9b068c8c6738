/** Fills a `Recording` from a live cluster or from a finished run. */

import { signal } from '@preact/signals';
import type { ClusterEvent, ClusterView, NodeChanges, Page, RunSample, Sample } from '@skep/contract';
import { EventStreamParser } from '@skep/contract/api/server-sent-events';
import { effectiveSpec } from '@skep/contract/cluster/effective-spec';
import { measuredGroupOf } from '@skep/contract/cluster/layout';
import { ownMetricsOf, sendersAmong } from '@skep/contract/cluster/node-figures';
import { faultEventOf } from '@skep/contract/events/story';
import { unpackDetail } from '@skep/contract/study/recorded-detail';
import { Recording } from '../model/recording.ts';
import { pause } from '../shell/hooks.ts';
import { api, hasStatus } from '../shell/session.ts';

/** A stream with samples has a message at least every 2 s. */
const MAX_SILENCE_MS = 6_000;
const RETRY_MS = 1_000;
const REDRAW_MS = 100;

export interface Source {
  readonly recording: Recording;
  /** Increases when the recording has changed. */
  readonly version: { readonly value: number };
  /** The present of a live cluster, or the end of a run. It stands still while the connection is lost. */
  nowMs(): number;
}

export class LiveSource implements Source {
  readonly recording: Recording;
  readonly version = signal(0);
  /** When the connection was lost, by `performance.now`. */
  readonly lostAtMs = signal<number | undefined>(undefined);
  readonly simulation: Pick<Source, 'nowMs'> | undefined;
  /** Called if the stream cannot continue the recording. Only a new source can show the cluster then. */
  onOutdated: (() => void) | undefined;
  readonly #params: { cluster: string };
  readonly #uid: string;
  /** The torrents whose moments from before the page opened are in the recording. */
  readonly #hasPast = new Set<string>();
  /** The ids of the faults whose fields are not in the recording yet. */
  readonly #bareFaults = new Set<string>();
  readonly #closing = new AbortController();
  /** The control API's clock minus `performance.now`. */
  #offsetMs: number | undefined;
  #heardAtMs = performance.now();
  #specVersion: number;
  #lastSequence = 0;
  #lastSampleMs = 0;
  #redrawTimer: ReturnType<typeof setTimeout> | undefined;

  /** `simulation` is the clock of a simulated cluster. It may stand still, and its connection is never lost. */
  constructor(view: ClusterView, simulation?: Pick<Source, 'nowMs'>) {
    this.simulation = simulation;
    const { name, uid, createdAtMs, specVersion } = view;
    this.recording = new Recording({ name, startMs: createdAtMs, spec: effectiveSpec(view) });
    this.recording.isLasting = view.owner !== 'run';
    this.#params = { cluster: name };
    this.#uid = uid;
    this.#specVersion = specVersion;
    void this.#follow();
  }

  nowMs(): number {
    if (this.simulation !== undefined) return this.simulation.nowMs();
    if (this.#offsetMs === undefined) return this.recording.startMs;
    return (this.lostAtMs.peek() ?? performance.now()) + this.#offsetMs;
  }

  close(): void {
    this.#closing.abort();
  }

  /** Reads the list of torrents again. Their settings cause no events. */
  async refreshTorrents(): Promise<void> {
    for (const torrent of await api.listTorrents({ params: this.#params }))
      this.recording.setTorrent(torrent);
    this.#redrawSoon();
  }

  /** Records the pieces and transfers of a torrent. */
  async refreshDetail(infoHash: string): Promise<void> {
    const params = { ...this.#params, infoHash };
    // The playground records all moments itself.
    if (!this.#hasPast.has(infoHash) && !this.simulation)
      for (const moment of await api.listMoments({ params }))
        this.recording.addDetail({ ...moment, infoHash });
    this.#hasPast.add(infoHash);
    this.#redrawSoon();
    const [pieces, links] = await Promise.all([api.listPieces({ params }), api.listLinks({ params })]);
    this.recording.addDetail({ atMs: this.nowMs(), infoHash, pieces, links });
    this.#redrawSoon();
  }

  async #follow(): Promise<void> {
    let isOutdated = false;
    while (!this.#closing.signal.aborted) {
      if (isOutdated) return this.onOutdated?.();
      try {
        await this.#read();
      } catch (error) {
        // The list of clusters will drop it soon.
        if (hasStatus(error, 404)) return;
        isOutdated = hasStatus(error, 410);
      }
      this.lostAtMs.value ??= this.#heardAtMs;
      await pause(RETRY_MS);
    }
  }

  /** Continues after the last event and the last sample, so that a new connection loses and repeats nothing. */
  async #read(): Promise<void> {
    const silence = new AbortController();
    const watch = () => setTimeout(() => this.simulation ?? silence.abort(), MAX_SILENCE_MS);
    let timer = watch();
    try {
      const response = await api.streamEvents({
        params: this.#params,
        query: { after: this.#lastSequence, samplesAfter: this.#lastSampleMs, uid: this.#uid },
        timeoutMs: Infinity,
        signal: AbortSignal.any([this.#closing.signal, silence.signal]),
      });
      const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
      const parser = new EventStreamParser();
      for (let isFirst = true, chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
        this.#heardAtMs = performance.now();
        clearTimeout(timer);
        timer = watch();
        for (const { type, data } of parser.push(chunk.value)) {
          if (type === 'event') this.#onEvent(JSON.parse(data));
          if (type === 'samples') this.#onSamples(JSON.parse(data));
          if (type === 'metric') this.recording.readings.extend(JSON.parse(data));
          if (type !== 'nodes') continue;
          this.#onNodes(JSON.parse(data), isFirst);
          isFirst = false;
        }
        if (this.#bareFaults.size > 0) void this.#readFaults().catch(() => {});
        this.#redrawSoon();
      }
    } finally {
      clearTimeout(timer);
      silence.abort();
    }
  }

  #onEvent(event: ClusterEvent): void {
    const { sequence, atMs, happenedAtMs = atMs, kind } = event;
    if (sequence > this.#lastSequence + 1) this.recording.gapsMs.push(atMs);
    this.#lastSequence = sequence;
    this.recording.addEvent({ ...event, atMs: happenedAtMs });
    if (kind === 'fault-injected') this.#bareFaults.add(event.data.fault);
    if (kind === 'torrent-added' && this.#offsetMs !== undefined) void this.refreshTorrents().catch(() => {});
    if (kind === 'spec-changed' && event.data.version > this.#specVersion)
      void this.#readSpec().catch(() => {});
  }

  async #readSpec(): Promise<void> {
    const view = await api.getCluster({ params: this.#params });
    this.recording.spec = effectiveSpec(view);
    this.#specVersion = view.specVersion;
    this.#redrawSoon();
  }

  /** The words of a fault depend on fields that the journal lacks. This records them as a run does. */
  async #readFaults(): Promise<void> {
    const ids = [...this.#bareFaults];
    const views = await api.listFaults({ params: this.#params });
    for (const id of ids.filter((each) => this.#bareFaults.has(each))) {
      this.#bareFaults.delete(id);
      const view = views.find((each) => each.id === id);
      if (view) this.recording.addEvent({ ...faultEventOf(view.fault), atMs: view.injectedAtMs });
    }
    this.#redrawSoon();
  }

  #onSamples(samples: readonly Sample[]): void {
    for (const sample of samples) this.recording.addSample(sample);
    this.#lastSampleMs = samples.at(-1)?.atMs ?? this.#lastSampleMs;
  }

  #onNodes(changes: NodeChanges, isFirst: boolean): void {
    const { nowMs, lease, update, changed, removed } = changes;
    const { recording } = this;
    if (isFirst) recording.nodes.clear();
    recording.setNodes(changes);
    recording.update = update;
    for (const slot of removed) recording.readings.add(slot, nowMs);
    const sendersOf = sendersAmong(recording.nodes.values());
    for (const node of changed) {
      recording.addReadings({
        ...node,
        group: measuredGroupOf(recording.spec!, node),
        atMs: nowMs,
        metrics: ownMetricsOf(node),
        from: sendersOf(node),
      });
      if (node.program?.workload) recording.workload.add(node.slot, nowMs, node.program.workload);
    }
    // The message with the least delay gives the best estimate. `performance.now` may stop while a laptop sleeps.
    this.#offsetMs = Math.max(isFirst ? -Infinity : this.#offsetMs!, nowMs - performance.now());
    if (lease.untilMs !== undefined && lease.untilMs !== recording.leases.at(-1)?.untilMs)
      recording.leases.push({ atMs: nowMs, untilMs: lease.untilMs });
    if (recording.leases.length > 10_000) recording.leases.splice(0, 1_000);
    this.lostAtMs.value = undefined;
  }

  #redrawSoon(): void {
    // The first `nodes` message follows the old events. Before it, the picture would be out of date.
    if (this.#offsetMs === undefined) return;
    this.#redrawTimer ??= setTimeout(
      () => {
        this.#redrawTimer = undefined;
        this.version.value += 1;
      },
      this.version.peek() === 0 ? 0 : REDRAW_MS,
    );
  }
}

export async function* pagesOf<T>(read: (query: { cursor: number; limit: number }) => Promise<Page<T>>) {
  for (let cursor: number | undefined = 0; cursor !== undefined; ) {
    const page: Page<T> = await read({ cursor, limit: 5_000 });
    yield* page.items;
    cursor = page.next;
  }
}

/** Loads a finished run. Rejects if it has no results. */
export async function loadRun(run: string): Promise<Source> {
  const params = { run };
  const { record, variant, seed, problem } = await api.getRun({ params });
  if (record === undefined)
    throw new Error(problem ?? `Run ${run} has not finished, so it cannot be replayed.`);
  const recording = new Recording({
    name: [record.scenario, variant === record.scenario ? '' : variant, `seed ${seed}`]
      .filter(Boolean)
      .join(', '),
    run,
    startMs: 0,
    endMs: Math.max(1_000, record.durationMs ?? 0),
  });
  recording.outcomes.push(...record.expectations);
  for (const { infoHash, content, lengthBytes } of record.downloads)
    recording.setTorrent({ infoHash, name: content, lengthBytes });
  for await (const event of pagesOf((query) => api.listRunEvents({ params, query })))
    recording.addEvent(event);
  const addSample = sampleAdder(recording);
  const details = [];
  for await (const sample of pagesOf((query) => api.listRunSamples({ params, query }))) {
    addSample(sample);
    for (const { infoHash, detail } of sample.torrents)
      if (detail) details.push({ atMs: sample.atMs, infoHash, ...unpackDetail(sample.slot, detail) });
  }
  // The samples of one time together describe the whole swarm.
  for (const parts of Map.groupBy(details, ({ atMs, infoHash }) => `${atMs} ${infoHash}`).values()) {
    const links = parts.flatMap((part) => part.links).sort((a, b) => b.bytesPerSecond - a.bytesPerSecond);
    recording.addDetail({ ...parts[0]!, pieces: parts.map((part) => part.pieces), links });
  }
  return { recording, version: { value: 1 }, nowMs: () => recording.endMs };
}

/** A run has a sample of every node at regular times. A recording needs only the changes. */
function sampleAdder(recording: Recording): (sample: RunSample) => void {
  const previous = new Map<string, RunSample>();
  return (sample) => {
    const { slot, atMs, state, torrents } = sample;
    recording.addReadings(sample);
    if (state !== 'serving') return;
    const { atMs: sinceMs = atMs, torrents: before = [] } = previous.get(slot) ?? {};
    previous.set(slot, sample);
    const countersOf = (torrent?: RunSample['torrents'][number]) =>
      torrent && [torrent.haveBytes, torrent.downloadedBytes, torrent.uploadedBytes].join();
    for (const torrent of torrents)
      if (countersOf(torrent) !== countersOf(before.find(({ infoHash }) => infoHash === torrent.infoHash)))
        recording.addSample({ ...torrent, slot, sinceMs, atMs });
    for (const torrent of before)
      if (!torrents.some(({ infoHash }) => infoHash === torrent.infoHash))
        recording.addSample({ ...torrent, slot, sinceMs, atMs, dropped: true });
  };
}
