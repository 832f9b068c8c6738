/** The simulated network below TCP sockets: the paths between machines and the links at each end. */

import type { EventQueue } from '../event-queue.ts';
import { SEGMENT_HEADER_BYTES } from './chunk.ts';
import type { Link } from './links.ts';
import type { PathEnd, PathOptions } from './paths.ts';
import { Paths } from './paths.ts';

export type FabricOptions = PathOptions;

/** The parts of a machine that the fabric uses. */
export interface FabricNode extends PathEnd {
  readonly up: Link;
  readonly down: Link;
}

export class Fabric {
  readonly paths: Paths;
  readonly #queue: EventQueue;
  readonly #now: () => number;

  constructor(
    components: { queue: EventQueue; now: () => number; seed: number | string },
    options: FabricOptions,
  ) {
    this.paths = new Paths(components, options);
    this.#queue = components.queue;
    this.#now = components.now;
  }

  /**
   * Sends a segment without data, and calls `arrive` unless the segment is lost. It arrives no earlier than
   * `notBeforeMs`, which keeps a stream in order. Returns the `notBeforeMs` for the next segment.
   */
  sendControl(from: FabricNode, to: FabricNode, notBeforeMs: number, arrive: () => void): number {
    const { paths } = this;
    const isLoopback = from === to;
    const now = this.#now();
    const departureMs = isLoopback ? now : from.up.passSmall(now, SEGMENT_HEADER_BYTES);
    if (paths.isCut(from, to) || from.random.chance(paths.lossRate(from, to))) return notBeforeMs;
    const passMs = isLoopback ? 0 : to.down.durationMs(SEGMENT_HEADER_BYTES);
    const travelMs = paths.latencyMs(from, to) + paths.jitterMs(from, to);
    const arrivalMs = Math.max(notBeforeMs, departureMs + travelMs + passMs);
    this.#queue.add(arrivalMs, () => {
      if (!paths.isCut(from, to)) arrive();
    });
    return arrivalMs;
  }
}
