/** Reads what a user's program prints: its log, and the JSON lines with its metrics, events and tags. */

import { withoutColours } from '@skep/contract/cluster/log-lines';
import { isTrafficMetric } from '@skep/contract/cluster/node-figures';
import { MAX_OBSERVATION } from '@skep/contract/cluster/programs';
import { parseSelector } from '@skep/contract/cluster/series';
import { parseNumber, spelled, unspelled } from '@skep/contract/cluster/special-numbers';
import { OwnMetricName, OwnValue, strategyLimits } from '@skep/contract/cluster/strategy';
import { jsonOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { TokenBucket } from '@skep/host/timing';
import { CrashReason } from './crash-reason.ts';
import { PrintRhythms } from './print-rhythms.ts';

/** For the lines that go to the node's log. It protects the disk and the other nodes. */
const outputLimit = { perSecond: 100 * 1_024, burst: 8 * 2 ** 20 };
/** The log adds about this many bytes to each line. */
const LINE_OVERHEAD = 95;
/** For the objects with metrics, observations and events. They are not logged, but cost the agent time. */
const recordLimit = { perSecond: 10_000, burst: 100_000 };
/** One report can carry a whole burst of events. So they never delay the event that reports a failure. */
const eventLimit = { perSecond: 5, burst: 80 };
/** One line can hold all tags of a node. */
const MAX_LINE_LENGTH = 24_576;
const MAX_EVENT_LENGTH = 300;
const SCRAPE_PART_LENGTH = 2 ** 17;
const fields = ['metrics', 'observe', 'event', 'tags'];
/** A message that directly follows other text. A log that quotes one has a space, `=` or `:` before it. */
const messageInsideLog = /[^\s=:]\{\s*"(sent|received)"\s*:\s*"[^{}]*\}$/;
/** A JSON line with one of these fields comes from a logging library. */
const logFields = ['level', 'severity', 'msg', 'message', 'logger', 'time', 'timestamp', 'ts'];
/** C's stdio and Go's bufio write whole blocks. A line that a block has cut then waits for the next block. */
const buffering = { blockBytes: 4_096, minWaitMs: 250, totalWaitMs: 1_000 };
const DROP_NOTICE_MS = 10_000;
const logEnd = { lines: 15, characters: 1_400 };

type StreamName = 'stdout' | 'stderr';

/** Takes the JSON lines that both a program and a script can print. */
export interface RecordListener {
  onEvent(message: string): void;
  /** Returns false if the node already has too many distributions. */
  onObservation(name: string, value: number): boolean;
  /** Returns advice if the node cannot have these tags. */
  onTags(tags: object): string | undefined;
  /** Takes a line with `sent` or `received`, and returns advice if it is invalid. Without it, such lines go to the log. */
  onMessage?: ((line: Record<string, unknown>) => string | undefined) | undefined;
}

export interface OutputListener extends RecordListener {
  /** Receives every valid line, including those with metrics and events. */
  onPrinted?(line: string): void;
  /** Receives the lines that belong in the log. Without it, such lines have no limit. */
  onLine?(line: string): void;
  /** Called if JSON lines seem to have waited in a buffer. */
  onBuffered?(): void;
  /** Called after each line that sets or removes metrics. */
  onMetrics(): void;
  /** `problem` continues the sentence "The program …". No calls follow. */
  onProblem(problem: string): void;
  /** Whether to drop this invalid line and go on, instead of calling `onProblem`. */
  mayDrop?(line: string): boolean;
  /** Says why a line was dropped, in the same form. Called at most once in ten seconds. */
  onDropped?(problem: string): void;
}

export class ProgramOutput {
  /** The latest value of each metric. */
  readonly metrics = new Map<string, OwnValue>();
  readonly rhythms = new PrintRhythms();
  readonly #clock: Clock;
  readonly #listener: OutputListener;
  readonly #bytes: TokenBucket;
  readonly #records: TokenBucket;
  readonly #events: TokenBucket;
  readonly #streams = {
    stdout: { decoder: new TextDecoder(), rest: '', readAtMs: -Infinity, bytes: 0 },
    stderr: { decoder: new TextDecoder(), rest: '', readAtMs: -Infinity, bytes: 0 },
  };
  readonly #crash = new CrashReason();
  #hasProblem = false;
  #dropNoticeAtMs = -Infinity;
  /** How long JSON lines have waited for their ends, at the ends of blocks. */
  #waitedMs = 0;

  constructor(clock: Clock, listener: OutputListener) {
    this.#clock = clock;
    this.#listener = listener;
    this.#bytes = new TokenBucket(outputLimit, clock.now());
    this.#records = new TokenBucket(recordLimit, clock.now());
    this.#events = new TokenBucket(eventLimit, clock.now());
  }

  take(chunk: Uint8Array, name: StreamName): void {
    const stream = this.#streams[name];
    if (this.#hasProblem) return;
    const waitMs = this.#clock.now() - stream.readAtMs;
    const wasCut = stream.bytes % buffering.blockBytes === 0 && isStartOfRecord(stream.rest);
    if (wasCut && waitMs > buffering.minWaitMs) this.#waitedMs += waitMs;
    if (this.#waitedMs > buffering.totalWaitMs) this.#listener.onBuffered?.();
    stream.readAtMs = this.#clock.now();
    stream.bytes = (waitMs > buffering.minWaitMs ? 0 : stream.bytes) + chunk.length;
    const lines = (stream.rest + stream.decoder.decode(chunk, { stream: true })).split(/\r?\n/);
    // The last line is not complete yet. It waits for its end, unless it is already too long.
    const mayWait = lines.at(-1)!.length <= MAX_LINE_LENGTH;
    stream.rest = mayWait ? lines.pop()! : '';
    for (const line of lines) this.#read(line, name);
  }

  /** Reads the last lines of a program that has ended, even if no line break follows them. */
  flush(): void {
    for (const name of ['stdout', 'stderr'] as const) {
      const { rest } = this.#streams[name];
      if (rest !== '') this.#read(rest, name);
    }
  }

  /** See `CrashReason.signs`. */
  get signsOfCrash() {
    return this.#crash.signs(this.#clock.now());
  }

  get crashReason(): string | undefined {
    return this.#crash.ofFailure;
  }

  /** The last lines of `printed`. If they lack the reason for a crash, that comes before them. */
  endOfLog(printed: string): string {
    const lines = withoutColours(printed)
      .trimEnd()
      .slice(-logEnd.characters)
      .split('\n')
      .slice(-logEnd.lines);
    const end = lines.join('\n');
    if (this.crashReason === undefined || lines.join(' ').includes(this.crashReason)) return end;
    const head = `${this.crashReason}\n…\n`;
    return head + end.slice(head.length - logEnd.characters);
  }

  #read(line: string, stream: StreamName): void {
    if (this.#hasProblem) return;
    let problem: string | undefined;
    for (const part of partsOf(line)) problem ??= this.#interpret(part, stream);
    if (problem === undefined || this.#listener.mayDrop?.(line)) {
      if (problem !== undefined) this.#drop(problem);
      // This comes last, because the line may make the node ready, and its tags must be known by then.
      this.#listener.onPrinted?.(line);
      return;
    }
    this.#hasProblem = true;
    this.#listener.onProblem(problem);
  }

  #drop(problem: string): void {
    if (this.#clock.now() - this.#dropNoticeAtMs < DROP_NOTICE_MS) return;
    this.#dropNoticeAtMs = this.#clock.now();
    this.#listener.onDropped?.(problem);
  }

  /** A plain log is no evidence, so dropping a part of it is never a problem. */
  #log(line: string): undefined {
    if (this.#listener.onLine === undefined) return;
    this.#crash.take(withoutColours(line), this.#clock.now());
    if (this.#bytes.trySpend(line.length + LINE_OVERHEAD, this.#clock.now())) this.#listener.onLine(line);
    else
      this.#drop(
        `printed more than ${outputLimit.perSecond / 1_024} KiB of log per second. Lower its log level, or log to a file`,
      );
  }

  /** Returns the line's problem, if it has one. */
  #interpret(line: string, stream: StreamName): string | undefined {
    const junk = (advice: string) => `printed ${line.slice(0, 200)}. ${advice}`;
    if (this.#listener.onMessage !== undefined && messageInsideLog.test(line))
      return junk(
        'Two writers have mixed their lines, so a message would be lost. Send the log to stderr, and the JSON lines to stdout',
      );
    const record = line.trimStart().startsWith('{') ? recordOf(line) : undefined;
    const keys = Object.keys(record ?? {});
    const isMessage = this.#listener.onMessage !== undefined && isMeantAsMessage(line, record, stream);
    // A logging library may print a field named `event` beside its own fields. Such a line is a log line.
    if (!isMessage && (keys.length === 0 || !keys.every((key) => fields.includes(key)))) {
      if (!isMeantAsValues(line, record)) return this.#log(line);
      return junk(record ? `Use only the fields ${fields.join(', ')}` : 'That is not valid JSON');
    }
    if (!this.#records.trySpend(1, this.#clock.now()))
      return `printed more than ${recordLimit.perSecond} JSON objects per second. Print only a sample of the values`;
    if (isMessage) {
      const advice = record
        ? this.#listener.onMessage!(record as Record<string, unknown>)
        : 'That is not valid JSON';
      return advice && junk(advice);
    }
    const { tags, ...values } = record as Record<string, unknown>;
    if (tags !== undefined) {
      if (!isDictionary(tags)) return junk('Write tags as {"tags":{"peerId":"12D3"}}');
      const advice = this.#listener.onTags(tags as object);
      if (advice !== undefined) return junk(advice);
    }
    return this.#takeValues(values, junk);
  }

  /** Returns the problem of a line's metrics, observations or event. `junk` turns advice into a problem. */
  #takeValues(record: Record<string, unknown>, junk: (advice: string) => string): string | undefined {
    const { metrics = {}, observe = {}, event } = record;
    if (![metrics, observe].every(isDictionary)) return junk('Write metrics as {"metrics":{"delayMs":12}}');
    const [values, observations] = [Object.entries(metrics as object), Object.entries(observe as object)];
    if (![...values, ...observations].every(([name]) => OwnMetricName.safeParse(name).success))
      return junk(
        'Name a metric with letters, digits and underscores, and start in lower case, such as delayMs',
      );
    const tooMany = `recorded more than ${strategyLimits.metrics} metrics. Record fewer`;
    const after = new Map<string, unknown>([...this.metrics, ...values]);
    if ([...after.values()].filter((value) => value !== null).length > strategyLimits.metrics) return tooMany;
    for (const [name, printed] of values) {
      const value = typeof printed === 'number' ? spelled(printed) : printed;
      if (isTrafficMetric(name)) return junk(`Skep counts ${name} itself. Choose another name`);
      if (value === null) this.metrics.delete(name);
      else if (OwnValue.safeParse(value).success) this.metrics.set(name, value);
      else
        return junk(
          `The value of ${name} must be a number, or a text of up to ${strategyLimits.textLength} characters`,
        );
    }
    for (const [name] of values) this.rhythms.take(name, this.metrics.get(name), this.#clock.now());
    if (values.length > 0) this.#listener.onMetrics();
    for (const [name, printed] of observations) {
      const value = unspelled(printed);
      if (!isObservation(value))
        return junk(`An observation of ${name} must be a number from 0 to ${MAX_OBSERVATION}, or +Inf`);
      if (!this.#listener.onObservation(name, value)) return tooMany;
    }
    if (event === undefined) return undefined;
    if (typeof event !== 'string') return junk('An event must be a text');
    if (!this.#events.trySpend(1, this.#clock.now()))
      return `printed more than ${eventLimit.perSecond} events per second. Count them in a metric instead`;
    this.#listener.onEvent(event.slice(0, MAX_EVENT_LENGTH));
    return undefined;
  }
}

/** Like JSON, but takes the words for infinity and NaN that Python, Go and printf write without quotes. */
function recordOf(line: string): unknown {
  const quoted = () =>
    line.replace(/"(?:\\.|[^"\\])*"?|([-+]?(?:inf(?:inity)?|nan))\b/gi, (text, word) =>
      word === undefined ? text : JSON.stringify(spelled(parseNumber(word))),
    );
  return jsonOf(line) ?? jsonOf(quoted());
}

function isObservation(value: unknown): value is number {
  if (typeof value !== 'number' || value < 0) return false;
  return value <= MAX_OBSERVATION || !Number.isFinite(value);
}

/** Threads can print several JSON objects before the first line break. Any other line stays whole. */
function partsOf(line: string): string[] {
  if (!line.trimStart().startsWith('{') || !/\}\s*\{/.test(line)) return [line];
  const parts: string[] = [];
  let depth = 0;
  let from = 0;
  for (const { 0: token, index } of line.matchAll(/"(?:\\.|[^"\\])*"?|[{}]/g)) {
    if (token === '{') depth += 1;
    if (token === '}') depth -= 1;
    if (token !== '}' || depth !== 0) continue;
    parts.push(line.slice(from, index + 1));
    from = index + 1;
  }
  const isOnlyJson = line.slice(from).trim() === '' && parts.every((part) => recordOf(part) !== undefined);
  return isOnlyJson ? parts : [line];
}

/**
 * A line can be meant as metrics and still be invalid, such as a printed Python dictionary. If it went to the log, its
 * values would be lost without a message. `record` is the line's JSON value, if it has one.
 */
function isMeantAsValues(line: string, record: unknown): boolean {
  if (/^\s*\{\s*["']?((metrics|observe)\b|(metric|observ)\w*["']?\s*:\s*\{)/i.test(line)) return true;
  // Logging libraries print `tags` beside their own fields, so valid JSON with that field is a log line.
  if (record === undefined && /^\s*\{\s*["']?tags["']?\s*:\s*\{/.test(line)) return true;
  if (record === undefined) return /^\s*\{.*["'](metrics|observe)["']\s*:\s*\{/.test(line);
  const { metrics, observe } = record as Record<string, unknown>;
  return [metrics, observe].some(isDictionary);
}

/**
 * A logging library may print a field named `sent` beside its own fields. On stdout, a line with a text there and without
 * the usual fields of a log is probably a message with a field too many.
 */
function isMeantAsMessage(line: string, record: unknown, stream: StreamName): boolean {
  if (record === undefined) return /^\s*\{\s*["']?(sent|received)["']?\s*:/.test(line);
  const { sent, received, timeMs: _, ...others } = record as Record<string, unknown>;
  const id = sent ?? received;
  const otherFields = Object.keys(others);
  if (otherFields.length === 0) return id !== undefined;
  return typeof id === 'string' && stream === 'stdout' && !otherFields.some((key) => logFields.includes(key));
}

/** Whether this unfinished line can become a message or an observation. Their times matter, unlike those of a log. */
function isStartOfRecord(text: string): boolean {
  const start = text.replaceAll(' ', '').slice(0, 5);
  return (
    start !== '' && ['{"sent', '{"received', '{"timeMs', '{"observe'].some((each) => each.startsWith(start))
  );
}

const isDictionary = (value: unknown) => value instanceof Object && !Array.isArray(value);

/**
 * The sum of the samples that match a selector such as `name{label="value"}`, in Prometheus' text format.
 * Without any, the selector's default. See https://prometheus.io/docs/instrumenting/exposition_formats/.
 * It awaits `pause` between the parts of a long text, because other agents may run in this thread.
 */
export async function sumOfSeries(
  text: string,
  series: string,
  pause?: () => Promise<void>,
): Promise<number | undefined> {
  const { name, defaultValue, matches } = parseSelector(series);
  const sample = new RegExp(
    `^[ \\t]*${name}(?:[ \\t]*\\{((?:"(?:\\\\.|[^"\\\\])*"|[^"}])*)\\}|[ \\t])[ \\t]*(\\S+)`,
    'gm',
  );
  const samples: number[] = [];
  for (let from = 0; from < text.length; ) {
    if (from > 0) await pause?.();
    const lineEnd = text.indexOf('\n', from + SCRAPE_PART_LENGTH);
    const to = lineEnd === -1 ? text.length : lineEnd + 1;
    for (const [, labels = '', value] of text.slice(from, to).matchAll(sample))
      if (matches(labels)) samples.push(parseNumber(value!));
    from = to;
  }
  return samples.length === 0 ? defaultValue : samples.reduce((sum, value) => sum + value);
}
