export interface ServerSentEvent {
  readonly type: string;
  readonly data: string;
}

/** The first `nodes` message of a cluster with 10,000 nodes is one line of several MiB. */
const MAX_LINE_LENGTH = 32 * 2 ** 20;

/** Incremental parser for text/event-stream (HTML standard). Ignores comments, `id` and `retry`. */
export class EventStreamParser {
  #rest = '';
  #type = '';
  #data: string[] = [];

  /** Returns the events that this chunk completes. Throws `RangeError` for a line longer than 32 MiB. */
  push(chunk: string): ServerSentEvent[] {
    const lines = (this.#rest + chunk).split(/\r\n|\n|\r(?!$)/);
    this.#rest = lines.pop() ?? '';
    if (this.#rest.length > MAX_LINE_LENGTH) throw new RangeError('a line of the event stream is too long');
    const events: ServerSentEvent[] = [];
    for (const line of lines) {
      if (line === '') {
        if (this.#data.length > 0)
          events.push({ type: this.#type || 'message', data: this.#data.join('\n') });
        this.#type = '';
        this.#data = [];
        continue;
      }
      const [, field, value = ''] = /^([^:]*):? ?(.*)$/s.exec(line) ?? [];
      if (field === 'event') this.#type = value;
      if (field === 'data') this.#data.push(value);
    }
    return events;
  }
}
