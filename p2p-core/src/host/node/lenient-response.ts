/**
 * Parses malformed HTTP responses: bare line feeds, invalid header lines and wrong lengths. Node's parser
 * rejects some of these even with `insecureHTTPParser`.
 */
import { HostError } from '../host.ts';

const MAX_BYTES = 2 * 1024 * 1024;
const MAX_HEAD_BYTES = 1024 * 1024;
const LINE_FEED = 0x0a;
/** The protocol may be two words, as in `HTTP 1.1`. */
const STATUS_LINE = /^\S+(?:\s+\S+)??\s+\+?0*([1-5]\d\d)(?!\d)/;
const CHUNK_LINE = /^(0x)?[\da-f]+\s*(;|$)/i;

export class LenientResponse {
  /** 0 until the status line has arrived. */
  status = 0;
  readonly headers: Headers = new Headers();
  readonly #received = Buffer.alloc(MAX_BYTES);
  readonly #headerLines: string[] = [];
  /** The last header line was no header. libtorrent takes such a line as the end of the headers. */
  #isAfterJunk = false;
  #mentionsChunks = false;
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

  /** Call it when the connection has closed. */
  end(): void {
    if (this.#body === undefined && this.#isAfterJunk && this.status >= 200) this.#beginBody();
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
      if (this.#isAfterJunk && this.#isAtContent()) {
        this.#beginBody();
        continue;
      }
      const start = this.#next;
      const line = this.#readLine();
      if (this.#searched > MAX_HEAD_BYTES)
        throw new HostError('too-large', `the server sent more than ${MAX_HEAD_BYTES} bytes of headers`);
      if (line === undefined) return false;
      if (this.#isAfterJunk && this.#isAfterHead(line)) {
        this.#next = start;
        this.#searched = start;
        this.#endHead();
      } else this.#readHeadLine(line);
    }
    // Some servers announce chunks and send none.
    if (this.#chunks?.length === 0 && this.#isAtContent()) this.#chunks = undefined;
    return this.#chunks === undefined ? this.#length >= this.#body.end : this.#readChunks(this.#chunks);
  }

  /** Whether the next line starts like a bencoded dictionary or like gzip data. */
  #isAtContent(): boolean {
    const start = this.#received.toString('latin1', this.#next, this.#next + 4);
    return /^d\d+:/.test(start) || start.startsWith('\x1f\x8b');
  }

  /** Whether the line is the first chunk's size, or the status line that follows a 1xx response. */
  #isAfterHead(line: string): boolean {
    return this.status < 200 ? STATUS_LINE.test(line) : this.#mentionsChunks && CHUNK_LINE.test(line);
  }

  #readHeadLine(line: string): void {
    const isBlank = line.trim() === '';
    if (this.status === 0) {
      if (isBlank) return;
      const match = STATUS_LINE.exec(line.trim());
      if (match === null) throw new HostError('io', 'the server did not answer in HTTP');
      this.status = Number(match[1]);
    } else if (line === '' || line === '\r') {
      this.#endHead();
    } else {
      // An indented line continues the previous one (RFC 9112, section 5.2).
      const start = /^[ \t]/.test(line) ? (this.#headerLines.pop() ?? '') : '';
      this.#headerLines.push(start + line.replace(/\r$/, ''));
      this.#isAfterJunk = isBlank || (start === '' && !line.includes(':'));
      this.#mentionsChunks ||= /chunked/i.test(line);
    }
  }

  #endHead(): void {
    this.#isAfterJunk = false;
    if (this.status < 200) {
      // Skip a 1xx response. The final response follows.
      this.status = 0;
      this.#headerLines.length = 0;
    } else {
      this.#beginBody();
    }
  }

  #addHeader(line: string): void {
    const colon = line.indexOf(':');
    const name = trimmed(line.slice(0, Math.max(0, colon))).toLowerCase();
    // Other clients follow the first of several redirects.
    if (name === 'location' && this.headers.has(name)) return;
    // `Headers` rejects a value that contains one of these bytes.
    const value = trimmed(line.slice(colon + 1)).replace(/\0|\r(?=\S)/g, encodeURIComponent);
    try {
      if (name === 'set-cookie' || name === 'transfer-encoding') this.headers.append(name, value);
      else this.headers.set(name, value);
    } catch {
      // Ignore invalid header lines.
    }
  }

  /** The announced length of the body in bytes, or NaN. */
  #bodyLength(): number {
    const [, last] = /^\D*0-(\d+)/.exec(this.headers.get('content-range') ?? '') ?? [];
    const length = this.headers.get('content-length');
    return length === null ? Number(last) + 1 : Number.parseInt(length, 10);
  }

  #beginBody(): void {
    for (const line of this.#headerLines) this.#addHeader(line);
    const isEmpty = this.status === 204 || (this.status >= 300 && this.status < 400);
    const length = isEmpty ? 0 : this.#bodyLength();
    // Without a valid length, read until the server closes the connection.
    this.#body = { start: this.#next, end: length >= 0 ? this.#next + length : Number.POSITIVE_INFINITY };
    if (/chunked/i.test(this.headers.get('transfer-encoding') ?? '') && !isEmpty) this.#chunks = [];
  }

  #readChunks(chunks: { start: number; end: number }[]): boolean {
    for (;;) {
      const line = this.#readLine();
      if (line === undefined) return false;
      // The line break after a chunk.
      if (line.trim() === '') continue;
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
    return line;
  }
}

/** Removes spaces and control characters from both ends. */
function trimmed(text: string): string {
  let [start, end] = [0, text.length];
  while (start < end && text[start]! <= ' ') start++;
  while (start < end && text[end - 1]! <= ' ') end--;
  return text.slice(start, end);
}
