/** Follows the logs of a cluster's nodes. Launchers return only the end of a log, so each read overlaps the last. */
import { type InspectionClient, MAX_LOG_BYTES, type MachineId } from '@skep/contract';
import { agentLinesOf, type LogLine } from '@skep/contract/cluster/log-lines';
import type { Clock } from '@skep/host';
import { KeyedQueue, Semaphore } from '@skep/host/timing';

const FIRST_TAIL_BYTES = 8_192;
const RECENT_BYTES = 262_144;
/** The lines of an agent have numbers, so this many characters occur only once in its log. */
const OVERLAP = 1_000;
const MAX_REQUESTS = 8;

/** How much of the end of a log to read. */
export type Tail = { readonly bytes: number } | { readonly lines: number };

interface Position {
  readonly generation: number;
  /** The end of the text that has been read. */
  end: string;
  /** The number of the last line. */
  number: number;
}

export class LogFollower {
  readonly #api: InspectionClient;
  readonly #clock: Clock;
  readonly #cluster: string;
  readonly #positions = new Map<string, Position>();
  readonly #turns = new KeyedQueue();
  readonly #requests = new Semaphore(MAX_REQUESTS);
  readonly #sinceMs: number | undefined;

  /** With the Unix time `sinceMs`, it leaves out older lines and older machines. */
  constructor({ api, clock }: { api: InspectionClient; clock: Clock }, cluster: string, sinceMs?: number) {
    this.#sinceMs = sinceMs;
    this.#api = api;
    this.#clock = clock;
    this.#cluster = cluster;
  }

  /**
   * Returns the lines of a slot that no earlier call has returned, up to those of this generation. A line says so
   * where others are missing. With `tail`, the first call returns only the end of this generation's log.
   * Rejects if the control API fails. The next call then loses nothing.
   */
  read(
    { slot, generation }: MachineId,
    tail: Tail | undefined = this.#sinceMs ? { bytes: RECENT_BYTES } : undefined,
  ): Promise<LogLine[]> {
    return this.#turns.run(slot, async () => {
      const known = this.#positions.get(slot);
      let position = known ? { ...known } : { generation: tail ? generation : 1, end: '', number: 0 };
      let lines = await this.#readOn(slot, position, generation, known ? undefined : tail);
      while (position.generation < generation) {
        position = { generation: position.generation + 1, end: '', number: 0 };
        lines = lines.concat(await this.#readOn(slot, position, generation));
      }
      this.#positions.set(slot, position);
      return lines.filter(({ atMs }) => atMs >= (this.#sinceMs ?? -Infinity));
    });
  }

  async #readOn(slot: string, position: Position, newest: number, tail?: Tail): Promise<LogLine[]> {
    const { bytes: onlyBytes, lines: onlyLines }: { bytes?: number; lines?: number } = tail ?? {};
    const { generation, end } = position;
    for (
      let tailBytes = onlyBytes ?? FIRST_TAIL_BYTES;
      ;
      tailBytes = Math.min(16 * tailBytes, MAX_LOG_BYTES)
    ) {
      const request = { params: { cluster: this.#cluster, slot }, query: { generation, tailBytes } };
      const bytes = await this.#requests
        .run(async () => (await this.#api.nodeLogs(request)).arrayBuffer())
        // The control API forgets old machines.
        .catch((error) => (error.status === 404 && generation < newest ? undefined : Promise.reject(error)));
      const log = new TextDecoder().decode(bytes);
      const endsAt = end === '' ? -1 : log.lastIndexOf(end);
      const isCut = endsAt < 0 && (bytes?.byteLength ?? 0) >= tailBytes;
      const canReadMore = isCut && onlyBytes === undefined && tailBytes < MAX_LOG_BYTES;
      if (canReadMore && onlyLines === undefined) continue;
      const from = endsAt >= 0 ? endsAt + end.length : isCut ? log.indexOf('\n') + 1 : 0;
      const to = log.lastIndexOf('\n') + 1;
      const lines = agentLinesOf(log.slice(from, to), this.#clock.wallTime());
      if (canReadMore && (to === 0 || lines.length < onlyLines!)) continue;
      if (to === 0) return [];
      const first = lines.find(({ number }) => number);
      const missing = (first?.number ?? 0) - position.number - 1;
      position.end = log.slice(Math.max(0, to - OVERLAP), to);
      position.number = lines.findLast(({ number }) => number)?.number ?? position.number;
      if (onlyLines !== undefined) return lines.slice(Math.max(0, lines.length - onlyLines));
      if (missing <= 0 || endsAt >= 0 || onlyBytes !== undefined) return lines;
      const text = `skep: ${missing} lines are missing here, because the runner did not keep them`;
      return [{ atMs: first!.atMs, text }, ...lines];
    }
  }
}
