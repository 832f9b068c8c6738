/** Reads what a user's program prints: its log, and the JSON lines with its metrics and events. */
import { OwnMetricName, strategyLimits } from '@skep/contract/cluster/strategy';
import type { Clock } from '@skep/p2p-core/host';
import { TokenBucket } from '@skep/p2p-core/timing';

/** All output goes to the node's log, so these limits protect the disk and the other nodes. */
const outputLimit = { perSecond: 100 * 1_024, burst: 8 * 2 ** 20 };
/** The log adds about this many bytes to each line. */
const LINE_OVERHEAD = 80;
/** The burst fits into one report, so the event of a failure never waits behind it. */
const eventLimit = { perSecond: 5, burst: 80 };
const MAX_LINE_LENGTH = 16_384;
const MAX_EVENT_LENGTH = 300;

export interface OutputListener {
  /** Receives every line, including those with metrics and events. */
  onPrinted(line: string): void;
  /** Receives the lines that belong in the log. */
  onLine(line: string): void;
  onEvent(message: string): void;
  /** `problem` continues the sentence "The program …". No calls follow. */
  onProblem(problem: string): void;
}

export class ProgramOutput {
  /** The latest value of each metric. */
  readonly metrics = new Map<string, number>();
  readonly #clock: Clock;
  readonly #listener: OutputListener;
  readonly #bytes: TokenBucket;
  readonly #events: TokenBucket;
  readonly #streams = {
    stdout: { decoder: new TextDecoder(), rest: '' },
    stderr: { decoder: new TextDecoder(), rest: '' },
  };
  #hasProblem = false;

  constructor(clock: Clock, listener: OutputListener) {
    this.#clock = clock;
    this.#listener = listener;
    this.#bytes = new TokenBucket(outputLimit, clock.now());
    this.#events = new TokenBucket(eventLimit, clock.now());
  }

  take(chunk: Uint8Array, name: 'stdout' | 'stderr'): void {
    const stream = this.#streams[name];
    if (this.#hasProblem) return;
    const lines = (stream.rest + stream.decoder.decode(chunk, { stream: true })).split(/\r?\n/);
    stream.rest = lines.at(-1)!.length > MAX_LINE_LENGTH ? '' : lines.pop()!;
    for (const line of lines) this.#read(line);
  }

  /** Reads the last lines of a program that has ended, even if no line break follows them. */
  flush(): void {
    for (const stream of Object.values(this.#streams)) if (stream.rest !== '') this.#read(stream.rest);
  }

  #read(line: string): void {
    if (this.#hasProblem) return;
    this.#listener.onPrinted(line);
    const problem = this.#bytes.trySpend(line.length + LINE_OVERHEAD, this.#clock.now())
      ? this.#interpret(line)
      : `printed more than ${outputLimit.perSecond / 1_024} KiB per second. Lower its log level`;
    if (problem === undefined) return;
    this.#hasProblem = true;
    this.#listener.onProblem(problem);
  }

  /** Returns the line's problem, if it has one. */
  #interpret(line: string): string | undefined {
    if (!/^\{\s*"(metrics|event)"/.test(line)) return void this.#listener.onLine(line);
    const junk = (advice: string) => `printed ${line.slice(0, 200)}. ${advice}`;
    let record: Record<string, unknown>;
    try {
      record = JSON.parse(line);
    } catch {
      return junk('That is not valid JSON');
    }
    const { metrics = {}, event, ...other } = record;
    // Some logging libraries also have a field named `event`.
    if (Object.keys(other).length > 0 && !('metrics' in record)) return void this.#listener.onLine(line);
    if (Object.keys(other).length > 0 || metrics === null || typeof metrics !== 'object')
      return junk('Write metrics as {"metrics":{"delayMs":12}}');
    for (const [name, value] of Object.entries(metrics)) {
      if (!OwnMetricName.safeParse(name).success)
        return junk('Name a metric with letters and digits, such as delayMs');
      if (value === null) this.metrics.delete(name);
      else if (Number.isFinite(value)) this.metrics.set(name, value);
      else return junk(`The value of ${name} must be a number`);
    }
    if (this.metrics.size > strategyLimits.metrics)
      return `recorded more than ${strategyLimits.metrics} metrics. Record fewer`;
    if (event === undefined) return undefined;
    if (typeof event !== 'string') return junk('An event must be a text');
    if (!this.#events.trySpend(1, this.#clock.now()))
      return `printed more than ${eventLimit.perSecond} events per second. Count them in a metric instead`;
    return void this.#listener.onEvent(event.slice(0, MAX_EVENT_LENGTH));
  }
}

/**
 * The sum of the samples that match a series such as `name` or `name{label="value"}`, in Prometheus' text format.
 * Undefined if there are none. See https://prometheus.io/docs/instrumenting/exposition_formats/.
 */
export function sumOfSeries(text: string, series: string): number | undefined {
  const labelsIn = (list = ''): string[] => list.match(/\w+="(\\.|[^"\\])*"/g) ?? [];
  const [name, wanted] = [series.split('{')[0], labelsIn(series)];
  const values = [...text.matchAll(new RegExp(`^${name}(\\{.*\\})?[ \\t]+(\\S+)`, 'gm'))]
    .filter(([, labels]) => wanted.every((label) => labelsIn(labels).includes(label)))
    .map(([, , value]) => Number(value))
    .filter(Number.isFinite);
  return values.length === 0 ? undefined : values.reduce((sum, value) => sum + value);
}
