/**
 * Parses malformed HTTP responses: bare line feeds, invalid header lines and wrong lengths. Node's parser
 * rejects some of these even with `insecureHTTPParser`.
 */
import { HostError } from '../host.ts';

const MAX_BYTES = 2 * 1024 * 1024;
const MAX_HEAD_BYTES = 1024 * 1024;
const LINE_FEED = 0x0a;

export class LenientResponse {
  /** 0 until the status line has arrived. */
  status = 0;
  readonly headers: Headers = new Headers();
  readonly #received = Buffer.alloc(MAX_BYTES);
  #length = 0;
  /** Start of the next line to read. */
  #next = 0;
  /** Offset at which the search for the next line feed resumes. */
  #searched = 0;
  /** Undefined until the headers are complete. */
  #body: { readonly start: number; readonly end: number } | undefined;
  /** Undefined unless the body is chunked. */
  #chunks: { readonly start: number; readonly end: number }[] | undefined;

  /** Adds received bytes. Returns true once the response is complete or reaches 2 MiB. Throws HostError. */
  push(bytes: Buffer): boolean {
    this.#length += bytes.copy(this.#received, this.#length);
    return this.#isComplete() || this.#length === MAX_BYTES;
  }

  /** The body received so far, or undefined if the headers are incomplete. */
  get body(): Buffer<ArrayBuffer> | undefined {
    if (this.#body === undefined) return undefined;
    const parts = this.#chunks ?? [{ start: this.#body.start, end: this.#length }];
    const received = this.#received.subarray(0, this.#length);
    return Buffer.concat(parts.map(({ start, end }) => received.subarray(start, end)));
  }

  #isComplete(): boolean {
    while (this.#body === undefined) {
      const line = this.#readLine();
      if (this.#searched > MAX_HEAD_BYTES)
        throw new HostError('too-large', `the server sent more than ${MAX_HEAD_BYTES} bytes of headers`);
      if (line === undefined) return false;
      this.#readHeadLine(line);
    }
    return this.#chunks === undefined ? this.#length >= this.#body.end : this.#readChunks(this.#chunks);
  }

  #readHeadLine(line: string): void {
    if (this.status === 0) {
      if (line === '') return;
      const match = /^\S+\s+([1-5]\d\d)(?!\d)/.exec(line);
      if (match === null) throw new HostError('io', 'the server did not answer in HTTP');
      this.status = Number(match[1]);
    } else if (line !== '') {
      const colon = line.indexOf(':');
      const name = line.slice(0, Math.max(0, colon)).trim().toLowerCase();
      // Other clients follow the first of several redirects.
      if (name === 'location' && this.headers.has(name)) return;
      try {
        // `Headers` rejects a value that contains one of these bytes.
        this.headers.set(name, line.slice(colon + 1).replace(/\0|\r(?=\S)/g, encodeURIComponent));
      } catch {
        // Ignore invalid header lines.
      }
    } else if (this.status < 200) {
      // Skip a 1xx response. The final response follows.
      this.status = 0;
    } else {
      this.#beginBody();
    }
  }

  #beginBody(): void {
    const isEmpty = this.status === 204 || (this.status >= 300 && this.status < 400);
    const length = isEmpty ? 0 : Number.parseInt(this.headers.get('content-length') ?? '', 10);
    // Without a valid length, read until the server closes the connection.
    this.#body = { start: this.#next, end: length >= 0 ? this.#next + length : Number.POSITIVE_INFINITY };
    if (/chunked/i.test(this.headers.get('transfer-encoding') ?? '') && !isEmpty) this.#chunks = [];
  }

  #readChunks(chunks: { start: number; end: number }[]): boolean {
    for (;;) {
      const line = this.#readLine();
      if (line === undefined) return false;
      // The line break after a chunk.
      if (line === '') continue;
      const size = Number.parseInt(line, 16);
      if (!(size > 0)) return true;
      chunks.push({ start: this.#next, end: this.#next + size });
      this.#next += size;
      this.#searched = this.#next;
    }
  }

  #readLine(): string | undefined {
    const end = this.#received.subarray(0, this.#length).indexOf(LINE_FEED, this.#searched);
    if (end < 0) {
      this.#searched = Math.max(this.#searched, this.#length);
      return undefined;
    }
    const line = this.#received.toString('latin1', this.#next, end);
    this.#next = end + 1;
    this.#searched = this.#next;
    // Keep the end of the line, because `trim` would also cut the byte 0xA0 off a UTF-8 character.
    return line.trimStart();
  }
}
