/**
 * Reads the file to which the Antithesis SDKs write their assertions, one JSON object per line.
 * See https://antithesis.com/docs/using_antithesis/sdk/fallback/assert/.
 */
import type { NodeEvent } from '@skep/contract';
import { jsonOf } from '@skep/contract/unknown-values';
import type { Files } from '@skep/p2p-core/host';
import * as z from 'zod';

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
  readonly #files: Files;
  readonly #emit: (event: NodeEvent) => void;
  /** The events so far. Each is emitted once, even if the program starts again. */
  readonly #emitted = new Set<string>();
  #lastRead = '';

  constructor(files: Files, emit: (event: NodeEvent) => void) {
    this.#files = files;
    this.#emit = emit;
  }

  /** Reads the whole file if it has changed, because the SDK of a second process may have emptied it. */
  async read(path: string): Promise<void> {
    const stat = await this.#files.stat(path);
    const version = `${path} ${stat?.identity} ${stat?.sizeBytes}`;
    if (stat === undefined || version === this.#lastRead) return;
    const text = new TextDecoder().decode(await this.#files.read(path, MAX_FILE_BYTES));
    this.#lastRead = version;
    for (const event of text.split('\n').flatMap(eventsOf)) {
      const key = JSON.stringify(event);
      if (!this.#emitted.has(key)) this.#emit(event);
      this.#emitted.add(key);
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
  if (type === 'always') return hit && !condition ? failed : [];
  const isUnreachable = !mustHit;
  if (isUnreachable) return hit ? failed : [];
  const hasHeld = hit && (condition || type === 'reachability');
  return [{ kind: 'assertion-seen', data: { ...data, hasHeld } }];
}
