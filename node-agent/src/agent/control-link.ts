/**
 * The agent's connection to the control API. It joins, sends periodic reports, passes on the commands in the
 * responses, and retries during outages. It stops if the machine was replaced, its cluster was deleted,
 * access is denied, or the API does not respond for `orphanMs`. With `outlastsStore`, only the first and the last apply.
 */
import type { Command, Fetch, MachineId, Report, ReportAnswer } from '@skep/contract';
import { type AgentClient, agentEndpoints } from '@skep/contract/api/agent-endpoints';
import { ApiError } from '@skep/contract/api/api-error';
import { createClient, parseAnswer } from '@skep/contract/api/client';
import { Problem } from '@skep/contract/api/problem';
import { formatReportLine, parseAnswerLine } from '@skep/contract/api/shared-reports';
import { AGENT_HEADER, currentAgent } from '@skep/contract/cluster/protocol';
import { slowRetryMs } from '@skep/contract/cluster/report-interval';
import { LAMPORT_HEADER, lamportOf, parseLamport } from '@skep/contract/events/lamport';
import { messageOf } from '@skep/contract/unknown-values';
import { type Files, type Host, HostError, type Random, type Timer } from '@skep/host';
import { toHex as hex } from '@skep/host/bytes';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import type { LamportClock } from '@skep/p2p-core/ring';

/** The reason why a link stopped without a call to `close`. See `AgentEnd`. */
export type LinkEnd = 'over' | 'orphaned' | 'refused';

/** The agent, as seen by the link. */
export interface LinkSubject {
  report(): Omit<Report, 'machine' | 'attempt' | 'revision' | 'waitMs'>;
  /** Applies the active commands. If this rejects, the control API sends them again. */
  apply(commands: readonly Command[]): Promise<void>;
  onResponse(answer: ReportAnswer): void;
  reachable(reachable: boolean): void;
}

interface Limits {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

export interface ControlLinkOptions {
  readonly apiUrl: string;
  /** Sends a report on a connection that many agents share, and resolves with the answer. By default, reports use HTTP. */
  readonly sendShared?: ((line: string, limits: Limits) => Promise<string>) | undefined;
  readonly cluster: string;
  readonly machine: MachineId;
  readonly attempt: number;
  readonly joinSecret: string;
  /** Folder that stores the agent's token. */
  readonly tokenDirectory: string;
  readonly reportIntervalMs: number;
  readonly orphanMs: number;
  /** Keeps the link trying if the control API does not know the machine, because its store may be lost or outdated. */
  readonly outlastsStore?: boolean;
  readonly onEnd: (end: LinkEnd, why: string) => void;
  /** Called for the first failure in a series of retries. `what` is a summary and `message` is the cause. */
  readonly onError: (what: string, message: string) => void;
  /** Called when a report succeeds after a series of failed ones. */
  readonly onRecovery?: (failures: number) => void;
}

const retry: Backoff = { firstMs: 50, maxMs: 1_000 };
/** Request timeout, in addition to the wait time of a long poll. */
const REQUEST_TIMEOUT_MS = 5_000;
/**
 * Min failed requests before the agent gives up on the control API (`orphaned`). Elapsed time alone is not
 * enough, because the agent itself may have been paused.
 */
const ORPHAN_FAILURES = 4;
/** Batches events that happen close together into one report. */
const URGENT_REPORT_DELAY_MS = 5;
const TOKEN_BYTES = 32;

export class ControlLink {
  readonly #host: Host;
  readonly #lamport: LamportClock;
  readonly #subject: LinkSubject;
  readonly #options: ControlLinkOptions;
  readonly #closing = new AbortController();
  #client: AgentClient;
  #token: string | undefined;
  #revision = '';
  #reportIntervalMs: number;
  /** See `ReportAnswer.delayMs`. */
  #delayMs = 0;
  /** Aborted by `reportNow` and `close`. */
  #longPoll: AbortController | undefined;
  #urgentReportTimer: Timer | undefined;
  #reportIsUrgent = false;
  readonly #startedAtMs: number;
  #lastResponseMs: number;
  #failures = 0;
  #applyFailed = false;
  /** Set while the subject applies commands. `done` is aborted when it has finished. */
  #applying: { readonly finished: Promise<void>; readonly done: AbortSignal } | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(
    components: { host: Host; subject: LinkSubject; lamport: LamportClock },
    options: ControlLinkOptions,
  ) {
    this.#host = components.host;
    this.#lamport = components.lamport;
    this.#subject = components.subject;
    this.#options = options;
    this.#reportIntervalMs = options.reportIntervalMs;
    this.#client = this.#clientWith(undefined);
    this.#startedAtMs = components.host.clock.now();
    this.#lastResponseMs = this.#startedAtMs;
  }

  /** A client that authenticates with this machine's token. */
  get client(): AgentClient {
    return this.#client;
  }

  /** Returns a client with this machine's token that uses another Host. Its calls carry no Lamport timestamps. */
  clientOn(host: Host): AgentClient {
    return agentClient(this.#options.apiUrl, (url, init) => host.http.fetch(url, init), this.#token);
  }

  /** Time since the last response from the control API. */
  get silentMs(): number {
    return this.#host.clock.now() - this.#lastResponseMs;
  }

  /** The control API raises the configured interval in a large cluster. */
  get reportIntervalMs(): number {
    return this.#reportIntervalMs;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Interrupts the long poll and sends a new report. */
  reportNow(): void {
    this.#reportIsUrgent = true;
    this.#urgentReportTimer ??= this.#host.clock.setTimer(URGENT_REPORT_DELAY_MS, () => {
      this.#urgentReportTimer = undefined;
      this.#longPoll?.abort();
    });
  }

  /** Closes the link and sends one more report. Resolves with undefined if that fails. */
  async sendFinalReport(timeoutMs: number): Promise<ReportAnswer | undefined> {
    await this.close();
    return this.#report(0, { timeoutMs }).catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#urgentReportTimer?.cancel();
    this.#longPoll?.abort();
    await this.#running;
    await this.#applying?.finished;
  }

  async #run(): Promise<void> {
    let joined = false;
    while (!this.#closing.signal.aborted) {
      try {
        if (!joined) {
          await this.#join();
          joined = true;
        }
        await this.#reportOnce();
      } catch (error) {
        if (this.#closing.signal.aborted) return;
        if (error instanceof ApiError && error.status === 401 && joined) joined = false;
        else if (this.#stopIfFatal(error)) return;
        await this.#backOff(error);
      }
    }
  }

  /** Saves the token before registering it, so that a retry uses the same token. */
  async #join(): Promise<void> {
    const host = this.#host;
    const { cluster, machine, attempt, joinSecret } = this.#options;
    const sha256 = (text: string) => hex(host.compute.hash('sha256', new TextEncoder().encode(text)));
    // A slot keeps its disk. A hijacked earlier machine cannot guess this name, so it cannot plant a token.
    const path = `${this.#options.tokenDirectory}/token-${sha256(joinSecret).slice(0, 32)}`;
    const token = await savedToken(host.files, host.random, path);
    await this.#clientWith(undefined).join({
      params: { cluster },
      body: {
        machine,
        attempt,
        joinSecret,
        tokenSha256: sha256(token),
        runningMs: host.clock.now() - this.#startedAtMs,
      },
      timeoutMs: REQUEST_TIMEOUT_MS,
      signal: this.#closing.signal,
    });
    this.#token = token;
    this.#client = this.#clientWith(token);
  }

  /** Resolves without a response if `reportNow` interrupts the long poll. */
  async #reportOnce(): Promise<void> {
    const { reportIntervalMs } = this;
    // Slow commands must not stop the reports, because the control API replaces a silent node.
    if (this.#applying !== undefined) await this.#pause(reportIntervalMs, this.#applying.done);
    if (this.#closing.signal.aborted) return;
    const isApplying = this.#applying !== undefined;
    const waitMs = this.#reportIsUrgent || isApplying ? 0 : reportIntervalMs;
    this.#reportIsUrgent = false;
    const poll = waitMs > 0 ? new AbortController() : undefined;
    this.#longPoll = poll;
    try {
      const answer = await this.#report(waitMs, {
        timeoutMs: waitMs + this.#delayMs + Math.max(REQUEST_TIMEOUT_MS, this.#patienceMs),
        signal: (poll ?? this.#closing).signal,
      });
      this.#longPoll = undefined;
      this.#lastResponseMs = this.#host.clock.now();
      if (this.#failures > 0) this.#options.onRecovery?.(this.#failures);
      this.#failures = 0;
      this.#reportIntervalMs = answer.reportIntervalMs ?? this.#options.reportIntervalMs;
      this.#delayMs = answer.delayMs ?? 0;
      this.#subject.reachable(true);
      this.#subject.onResponse(answer);
      if (answer.commands !== undefined && !isApplying) this.#startApplying(answer.commands, answer.revision);
    } catch (error) {
      const interrupted = poll?.signal.aborted && !(error instanceof ApiError);
      if (!interrupted) throw error;
    } finally {
      this.#longPoll = undefined;
    }
  }

  #startApplying(commands: readonly Command[], revision: string): void {
    const done = new AbortController();
    const finished = this.#apply(commands, revision).then(() => {
      this.#applying = undefined;
      done.abort();
    });
    this.#applying = { finished, done: done.signal };
  }

  /** A failure here is local, so it does not count as an outage of the control API. */
  async #apply(commands: readonly Command[], revision: string): Promise<void> {
    try {
      await this.#subject.apply(commands);
      this.#revision = revision;
      this.#applyFailed = false;
    } catch (error) {
      if (!this.#applyFailed) this.#options.onError('the commands cannot be applied', messageOf(error));
      this.#applyFailed = true;
      await this.#pause(retry.maxMs, this.#closing.signal);
    }
  }

  async #report(waitMs: number, limits: Limits): Promise<ReportAnswer> {
    const { cluster, machine, attempt, sendShared } = this.#options;
    const body: Report = { ...this.#subject.report(), machine, attempt, revision: this.#revision, waitMs };
    if (sendShared === undefined) return this.#client.report({ params: { cluster }, body, ...limits });
    const lamport = String(this.#lamport.tick());
    const line = formatReportLine({ cluster, token: this.#token ?? '', lamport, body: JSON.stringify(body) });
    const answer = parseAnswerLine(await sendShared(line, limits));
    this.#takeLamport(parseLamport(answer.lamport));
    return parseAnswer(agentEndpoints.report, Problem, Number(answer.status), answer.body);
  }

  /** If the error means that the agent must exit, calls `onEnd` and returns true. */
  #stopIfFatal(error: unknown): boolean {
    if (!(error instanceof ApiError)) return false;
    const code = error.problem?.code;
    if (this.#options.outlastsStore && code !== 'generation-over') return false;
    if (code === 'generation-over' || (error.status === 404 && code === 'not-found')) {
      this.#options.onEnd('over', error.message);
      return true;
    }
    if (code === 'join-refused' || code === 'forbidden') {
      this.#options.onEnd('refused', error.message);
      return true;
    }
    return false;
  }

  async #backOff(error: unknown): Promise<void> {
    this.#failures += 1;
    this.#subject.reachable(false);
    // A problem document proves that the control API is still running, so restart the `orphanMs` timeout.
    if (error instanceof ApiError && error.problem !== undefined)
      this.#lastResponseMs = this.#host.clock.now();
    if (this.#failures === 1) {
      this.#options.onError('cannot report to the control API', messageOf(error));
    }
    if (this.#leftMs <= 0 && this.#failures >= ORPHAN_FAILURES) {
      this.#closing.abort();
      this.#options.onEnd(
        'orphaned',
        `the control API has not responded for ${Math.round(this.silentMs)} ms`,
      );
      return;
    }
    await this.#pause(this.#retryDelayMs(error), this.#closing.signal);
  }

  /** The time until the agent gives up on the control API. */
  get #leftMs(): number {
    return this.#options.orphanMs + this.#delayMs - this.silentMs;
  }

  /**
   * How long a peer of a large cluster keeps its connection for a late answer, or waits before it opens a new one. This shrinks
   * towards `orphanMs`. Otherwise the agent could give up on a control API that is back.
   */
  get #patienceMs(): number {
    return Math.min(slowRetryMs(this.#options, this.reportIntervalMs + this.#delayMs), this.#leftMs / 2);
  }

  /** A peer of a large cluster retries slowly, unless only a single connection seems to have broken, or it has waited already. */
  #retryDelayMs(error: unknown): number {
    const { random } = this.#host;
    const isTimeout = error instanceof HostError && error.code === 'timeout';
    const slowMs = this.#patienceMs;
    if (slowMs <= retry.maxMs || this.#failures === 1 || isTimeout)
      return backoffMs(retry, this.#failures, random);
    // All peers fail together in an outage. Their handshakes must spread over the whole time.
    const shortestMs = Math.min(this.reportIntervalMs, slowMs / 2);
    return shortestMs + random.float() * (slowMs - shortestMs);
  }

  /** Waits for `delayMs`, or less if `signal` aborts. */
  #pause(delayMs: number, signal: AbortSignal): Promise<void> {
    return sleep(this.#host.clock, delayMs, signal).catch(() => {});
  }

  /** Adds a Lamport timestamp and the agent's version to the request, and merges the timestamp in the response. */
  async #stampedFetch(url: string, init: Parameters<Fetch>[1]): Promise<Response> {
    const headers: Record<string, string> = {
      ...init.headers,
      [LAMPORT_HEADER]: String(this.#lamport.tick()),
    };
    // Only the join has no token.
    if (init.headers.authorization === undefined) headers[AGENT_HEADER] = JSON.stringify(currentAgent);
    const response = await this.#host.http.fetch(url, { ...init, headers });
    this.#takeLamport(lamportOf(response.headers));
    return response;
  }

  #takeLamport(seen: number | undefined): void {
    if (seen === undefined) return;
    this.#lamport.merge(seen);
    // The control API is running, even if a crowded link makes the body time out.
    this.#lastResponseMs = this.#host.clock.now();
  }

  #clientWith(token: string | undefined): AgentClient {
    return agentClient(this.#options.apiUrl, (url, init) => this.#stampedFetch(url, init), token);
  }
}

function agentClient(baseUrl: string, fetch: Fetch, token?: string): AgentClient {
  return createClient<typeof agentEndpoints>(agentEndpoints, Problem, {
    baseUrl,
    fetch,
    ...(token === undefined ? {} : { token }),
  });
}

async function savedToken(files: Files, random: Random, path: string): Promise<string> {
  const known = await files.stat(path);
  if (known !== undefined) return new TextDecoder().decode(await files.read(path, 1_024));
  const token = hex(random.bytes(TOKEN_BYTES));
  await files.writeAtomic(path, new TextEncoder().encode(token));
  return token;
}
