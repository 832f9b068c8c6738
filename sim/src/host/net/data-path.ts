/**
 * Moves data, acknowledgements and window updates between the ends of a simulated TCP connection. This models
 * the kernel, so it continues while the process is paused.
 *
 * - Data travels in chunks (chunk.ts), which take turns on rate-limited links (links.ts).
 * - The congestion window and the receive window limit the sender (send-stream.ts).
 * - Random loss delays a chunk and shrinks the congestion window, but drops no data (segment-loss.ts).
 * - Cut paths and powered-off machines drop chunks. The sender retransmits until the connection times out.
 * - Acknowledgements take time but use no bandwidth.
 */

import { EventQueue, type SimEvent } from '../event-queue.ts';
import type { SimProcess } from '../sim-process.ts';
import type { Trace } from '../trace.ts';
import { Arrivals, type ArrivalsOwner, passedDownlinkMs } from './arrivals.ts';
import type { Chunk } from './chunk.ts';
import type { Fabric } from './fabric.ts';
import { Link } from './links.ts';
import type { Machine } from './machine.ts';
import { ReceiveStream } from './receive-stream.ts';
import { lossDelayMs } from './segment-loss.ts';
import { RECEIVE_WINDOW_BYTES, type SendPath, SendStream } from './send-stream.ts';

export interface DataPathComponents {
  readonly process: SimProcess;
  readonly machine: Machine;
  readonly fabric: Fabric;
  readonly trace: Trace;
  readonly now: () => number;
}

export type ControlKind = 'tcp-connect' | 'tcp-accept' | 'tcp-reset';

/** The connection that owns a data path. */
export interface DataPathOwner {
  /** Whether the kernel has discarded the connection. If so, it sends no more acknowledgements. */
  readonly isDiscarded: boolean;
  /** Returns whether the connection accepts incoming data. A discarded connection also sends a reset. */
  acceptsData(): boolean;
  /** Called when new data or a FIN has arrived. */
  onArrived(): void;
  /** Called after the sender has sent data or a FIN. */
  onSent(): void;
  /** Called when retransmissions have gone unacknowledged for too long. */
  onStalled(): void;
}

/** Retry interval for a window update lost on a cut path (RFC 9293, 3.8.6.1: zero-window probes). */
const WINDOW_PROBE_MS = 1_000;

/** An unlimited link keeps no state, so all machines can share one loopback link. */
const loopback = new Link({ queue: new EventQueue(), now: () => 0 });

export class DataPath implements SendPath, ArrivalsOwner {
  readonly sender: SendStream;
  readonly receiver = new ReceiveStream();
  /** Data path of the other end, set when the connection is accepted. */
  peer: DataPath | undefined;
  /** Whether the peer's FIN has arrived. */
  hasPeerEnded = false;
  readonly #components: DataPathComponents;
  readonly #owner: DataPathOwner;
  readonly #remoteMachine: Machine | undefined;
  /** Chunks queued at this machine's downlink. */
  #arrivals: Arrivals | undefined;
  #receivedBytes = 0;
  /** The end of the last chunk that the network has dropped on its way to us. */
  #droppedUntil = 0;
  /** Stream offset up to which the peer has been allowed to send. */
  #advertisedWindowEnd = RECEIVE_WINDOW_BYTES;
  /** Earliest arrival time of the next segment. Keeps segments in order. */
  #notBeforeMs = 0;

  /** `remoteMachine` is undefined if no machine has the remote address. */
  constructor(components: DataPathComponents, owner: DataPathOwner, remoteMachine: Machine | undefined) {
    this.#components = components;
    this.#owner = owner;
    this.#remoteMachine = remoteMachine;
    this.sender = new SendStream(this);
  }

  get isLoopback(): boolean {
    return this.#remoteMachine === this.#components.machine;
  }

  /** Sends a segment without data. It arrives after all earlier segments. */
  sendControl(kind: ControlKind, arrive: () => void): void {
    const { fabric, machine, trace } = this.#components;
    if (this.#remoteMachine === undefined) return;
    trace.add(this.nowMs(), kind, machine, this.#remoteMachine, 0);
    this.#notBeforeMs = fabric.sendControl(machine, this.#remoteMachine, this.#notBeforeMs, arrive);
  }

  // -------------------------------------------------------------- SendPath

  nowMs(): number {
    return this.#components.now();
  }

  get uplink(): Link {
    return this.isLoopback ? loopback : this.#components.machine.up;
  }

  get chunkBytes(): number {
    if (this.isLoopback || this.#remoteMachine === undefined) return loopback.turnBytes;
    return Math.min(this.#components.machine.up.turnBytes, this.#remoteMachine.down.turnBytes);
  }

  transmit(chunk: Chunk, firstMs: number, lastMs: number): void {
    const remote = this.#remoteMachine;
    if (this.peer === undefined || remote === undefined) return;
    const { fabric, machine } = this.#components;
    const { paths } = fabric;
    if (paths.isCut(machine, remote)) {
      this.peer.#drop(chunk);
      return;
    }
    const latencyMs = paths.latencyMs(machine, remote);
    chunk.firstMs = firstMs + latencyMs;
    const lossMs = lossDelayMs(this.sender, chunk, paths.lossRate(machine, remote), machine.random);
    const travelledMs = lastMs + latencyMs + paths.jitterMs(machine, remote) + lossMs;
    // Include the time to cross an idle downlink. This avoids a second event in the common case.
    const passedMs = this.isLoopback ? 0 : chunk.firstMs + remote.down.durationMs(chunk.wireBytes);
    this.#notBeforeMs = Math.max(this.#notBeforeMs, travelledMs, passedMs);
    const { queue } = machine.clock;
    // The original of a retransmitted chunk may still be in flight. The copy then needs its own event.
    if (chunk.isScheduled) queue.add(this.#notBeforeMs, () => this.reach(chunk));
    else queue.schedule(this.#notBeforeMs, chunk);
  }

  reach(chunk: Chunk): void {
    const peer = this.peer;
    const remote = this.#remoteMachine;
    if (peer === undefined || remote === undefined) return;
    const { fabric, machine } = this.#components;
    if (!fabric.paths.isCut(machine, remote) && remote.isOn) peer.#arrive(chunk);
    else peer.#drop(chunk);
  }

  schedule(atMs: number, event: SimEvent): void {
    this.#components.machine.clock.queue.schedule(atMs, event);
  }

  roundTripMs(): number {
    const { fabric, machine } = this.#components;
    const remote = this.#remoteMachine ?? machine;
    return fabric.paths.latencyMs(machine, remote) + fabric.paths.latencyMs(remote, machine);
  }

  laterInKernel(delayMs: number, work: () => void): void {
    this.#components.process.laterInKernel(delayMs, work);
  }

  onSent(): void {
    this.#owner.onSent();
  }

  onStalled(): void {
    this.#owner.onStalled();
  }

  // -------------------------------------------------------------- receiving

  /** Handles a chunk that has reached this machine's downlink. */
  #arrive(chunk: Chunk): void {
    const { down } = this.#components.machine;
    if (this.#arrivals === undefined) {
      const passedMs = this.isLoopback ? 0 : passedDownlinkMs(down, chunk, this.nowMs());
      if (passedMs !== undefined && passedMs <= this.nowMs()) {
        this.#receive(chunk);
        return;
      }
      this.#arrivals = new Arrivals(this);
      if (passedMs !== undefined) {
        this.#arrivals.pass(chunk, passedMs);
        return;
      }
    }
    this.#arrivals.wait(chunk, down);
  }

  receiveAt(timeMs: number, chunk: Chunk): void {
    this.#components.machine.clock.queue.add(timeMs, () => {
      this.#arrivals?.received();
      if (this.#arrivals?.isEmpty === true) this.#arrivals = undefined;
      if (this.#components.machine.isOn) this.#receive(chunk);
      else this.#drop(chunk);
    });
  }

  /** Notifies the peer's sender that this machine will not acknowledge a chunk. */
  #drop({ offset, lengthBytes }: Chunk): void {
    this.#droppedUntil = Math.max(this.#droppedUntil, offset + lengthBytes);
    if (this.peer !== undefined) this.peer.sender.noteLoss();
  }

  /** Handles a chunk that has crossed the downlink. */
  #receive(chunk: Chunk): void {
    if (!this.#owner.acceptsData()) {
      this.#drop(chunk);
      return;
    }
    // Go-back-N: discard chunks after a gap, and acknowledge duplicates again.
    if (chunk.offset > this.#receivedBytes) {
      // The sender repeats only what was dropped, so any other gap would stall the stream unnoticed.
      if (this.#droppedUntil <= this.#receivedBytes)
        this.#components.process.report(
          new Error('The simulator left a gap in a TCP stream. Please report this bug.'),
        );
      this.#droppedUntil = Math.max(this.#droppedUntil, chunk.offset + chunk.lengthBytes);
      return;
    }
    if (chunk.offset === this.#receivedBytes) {
      const { machine, trace } = this.#components;
      const kind = chunk.isEnd ? 'tcp-end' : 'tcp-data';
      trace.add(this.nowMs(), kind, this.#remoteMachine ?? machine, machine, chunk.lengthBytes);
      this.#receivedBytes += chunk.lengthBytes;
      const slices = chunk.take();
      if (chunk.isEnd) this.hasPeerEnded = true;
      else this.receiver.push(slices, chunk.lengthBytes);
      this.#owner.onArrived();
    }
    this.#acknowledge(chunk);
  }

  /** Bytes that the process has not read count against the receive window. */
  get #windowEnd(): number {
    return this.receiver.deliveredBytes + RECEIVE_WINDOW_BYTES;
  }

  #acknowledge(chunk: Chunk): void {
    const peer = this.peer;
    const remote = this.#remoteMachine;
    if (peer === undefined || remote === undefined || this.#owner.isDiscarded) return;
    const { fabric, machine } = this.#components;
    if (fabric.paths.isCut(machine, remote)) {
      peer.sender.noteLoss();
      return;
    }
    // The acknowledgement also advertises any space that the process has freed by reading.
    this.#advertisedWindowEnd = Math.max(this.#advertisedWindowEnd, this.#windowEnd);
    const ackAtMs = this.nowMs() + fabric.paths.latencyMs(machine, remote);
    peer.sender.ackArrivesAt(chunk, ackAtMs, this.#advertisedWindowEnd);
  }

  /** Called after the process has read. Sends a window update once half of the window has been freed. */
  noteRead(): void {
    if (this.#windowEnd - this.#advertisedWindowEnd >= RECEIVE_WINDOW_BYTES / 2) this.#sendWindowUpdate();
  }

  #sendWindowUpdate(): void {
    const peer = this.peer;
    const remote = this.#remoteMachine;
    if (peer === undefined || remote === undefined || this.#owner.isDiscarded) return;
    const { fabric, machine, process } = this.#components;
    const windowEnd = this.#windowEnd;
    this.#advertisedWindowEnd = windowEnd;
    if (fabric.paths.isCut(machine, remote))
      process.laterInKernel(WINDOW_PROBE_MS, () => this.#sendWindowUpdate());
    else
      machine.clock.queue.add(this.nowMs() + fabric.paths.latencyMs(machine, remote), () => {
        if (fabric.paths.isCut(machine, remote))
          process.laterInKernel(WINDOW_PROBE_MS, () => this.#sendWindowUpdate());
        else peer.sender.openWindow(windowEnd);
      });
  }
}
