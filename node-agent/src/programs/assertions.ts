/**
 * Reads the files to which the Antithesis SDKs write their assertions, one JSON object per line.
 * See https://antithesis.com/docs/using_antithesis/sdk/fallback/assert/.
 */
import type { NodeEvent } from '@skep/contract';
import { jsonOf, messageOf } from '@skep/contract/unknown-values';
import { Semaphore, sleep } from '@skep/host/timing';
import * as z from 'zod';
import type { MachineContext } from '../ports/service.ts';

const POLL_MS = 250;

/** The SDKs write an assertion only when it first holds and when it first fails, so the file stays small. */
const MAX_FILE_BYTES = 16 * 2 ** 20;
const MAX_TEXT_LENGTH = 300;

const Line = z.object({
  antithesis_assert: z.object({
    assert_type: z.enum(['always', 'sometimes', 'reachability']),
    message: z.string(),
    /** False in the list of all assertions that some SDKs write at the start. */
    hit: z.boolean(),
    /** False for `unreachable`. */
    must_hit: z.boolean(),
    condition: z.boolean(),
    location: z.object({ file: z.string(), begin_line: z.number() }).optional().catch(undefined),
  }),
});

export class Assertions {
  /** The value of `ANTITHESIS_SDK_LOCAL_OUTPUT` for all commands of the node. */
  readonly path: string;
  /** The message of the first assertion that has failed on this machine. */
  firstFailure: string | undefined;
  readonly #context: MachineContext;
  readonly #folder: string;
  readonly #turn = new Semaphore(1);
  /** The events so far. Each is emitted once, even if the program starts again. */
  readonly #emitted = new Set<string>();
  /** The version of each file when it was last read, by its path. */
  readonly #versions = new Map<string, string>();
  #opened: Promise<void> | undefined;

  constructor(context: MachineContext) {
    this.#context = context;
    this.#folder = `${context.config.dataDirectory}/assertions`;
    this.path = `${this.#folder}/output`;
  }

  /** Prepares `path`, and then reads the assertions until `signal` aborts. Only the first call has an effect. */
  open(signal: AbortSignal): Promise<void> {
    this.#opened ??= this.#turn.run(() => this.#prepare(signal));
    return this.#opened;
  }

  /** Emits the assertions that are new. If it cannot read them, the agent fails, because the run must not pass. */
  async read(): Promise<void> {
    if (this.#opened === undefined) return;
    await this.#turn
      .run(() => this.#readFolder())
      .catch((error) => this.#context.onFailed(`Cannot read the assertions: ${messageOf(error)}`));
  }

  async #prepare(signal: AbortSignal): Promise<void> {
    const { host, log, separateWriters } = this.#context;
    await host.files.remove(this.#folder);
    await host.files.makeDirectory(this.#folder);
    const separated = await separateWriters!(this.path, signal).catch((error) =>
      log.warn('a process may erase the Antithesis assertions of another', { error: messageOf(error) }),
    );
    void this.#keepReading(separated?.firstWriter, signal);
  }

  /** Most programs have no assertions, so the polling begins with the first writer. */
  async #keepReading(firstWriter: Promise<unknown> | undefined, signal: AbortSignal): Promise<void> {
    await firstWriter;
    while (!signal.aborted) {
      await this.read();
      await sleep(this.#context.host.clock, POLL_MS, signal).catch(() => undefined);
    }
  }

  /** skep-assertion-files.py describes the folder. */
  async #readFolder(): Promise<void> {
    const { files } = this.#context.host;
    const entries = (await files.list(this.#folder)).filter(({ kind }) => kind === 'file');
    const paths = new Set(entries.map(({ name }) => `${this.#folder}/${name}`));
    for (const path of paths) {
      await this.#readFile(path);
      if (!paths.delete(`${path}.closed`)) continue;
      await Promise.all([files.remove(path), files.remove(`${path}.closed`)]);
      this.#versions.delete(path);
    }
  }

  async #readFile(path: string): Promise<void> {
    const { host, emit } = this.#context;
    const stat = await host.files.stat(path);
    const version = `${stat?.identity} ${stat?.sizeBytes}`;
    if (!stat?.sizeBytes || version === this.#versions.get(path)) return;
    const text = new TextDecoder().decode(await host.files.read(path, MAX_FILE_BYTES));
    this.#versions.set(path, version);
    for (const event of text.split('\n').flatMap(eventsOf)) {
      const key = JSON.stringify(event);
      if (!this.#emitted.has(key)) emit(event);
      this.#emitted.add(key);
      if (event.kind === 'assertion-failed') this.firstFailure ??= event.data.message;
    }
  }
}

function eventsOf(line: string): NodeEvent[] {
  const assertion = Line.safeParse(jsonOf(line)).data?.antithesis_assert;
  if (assertion === undefined) return [];
  const { assert_type: type, hit, must_hit: mustHit, condition, location } = assertion;
  const short = (text: string) => text.slice(-MAX_TEXT_LENGTH).replace(/\p{C}/gu, ' ');
  const place = short(location ? `${location.file}:${location.begin_line}` : 'an unknown place');
  const data = { message: short(assertion.message), place };
  const failed: NodeEvent[] = [{ kind: 'assertion-failed', data }];
  if (type === 'always' && !hit) return [];
  if (type === 'always' && !condition) return failed;
  const isUnreachable = type === 'reachability' && !mustHit;
  if (isUnreachable) return hit ? failed : [];
  const hasHeld = hit && (condition || type === 'reachability');
  return [{ kind: 'assertion-seen', data: { ...data, hasHeld } }];
}
