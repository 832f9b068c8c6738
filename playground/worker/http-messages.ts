/**
 * The parts of `Request` and `Response` that Skep uses. A browser's own classes read a body in later tasks, at
 * times that differ between runs. These need only promises, so a body is read within one simulated event.
 */
type Bytes = Uint8Array<ArrayBuffer>;

interface Init {
  readonly headers?: HeadersInit;
}

function streamOf(bytes: Bytes): ReadableStream<Bytes> {
  return new ReadableStream({
    start(controller) {
      if (bytes.length > 0) controller.enqueue(bytes);
      controller.close();
    },
  });
}

type Content = string | Bytes | ReadableStream<Bytes> | null | undefined;

class Message {
  readonly headers: Headers;
  body: ReadableStream<Bytes> | null;

  constructor(content: Content, { headers }: Init) {
    this.headers = new Headers(headers);
    if (typeof content === 'string' && !this.headers.has('content-type'))
      this.headers.set('content-type', 'text/plain;charset=UTF-8');
    const body = typeof content === 'string' ? new TextEncoder().encode(content) : content;
    this.body = body instanceof Uint8Array ? streamOf(body.slice()) : (body ?? null);
  }

  async text(): Promise<string> {
    const [reader, decoder] = [this.body?.getReader(), new TextDecoder()];
    let text = '';
    for (let part = await reader?.read(); part?.value; part = await reader?.read())
      text += decoder.decode(part.value, { stream: true });
    return text + decoder.decode();
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  protected copyOfBody(): Content {
    const [own = null, copy] = this.body?.tee() ?? [];
    this.body = own;
    return copy;
  }
}

export class Request extends Message {
  readonly url: string;
  readonly method: string;
  readonly signal: AbortSignal;

  constructor(
    input: string | Request,
    init: Init & { method?: string; body?: Content; signal?: AbortSignal } = {},
  ) {
    const base = typeof input === 'string' ? undefined : input;
    super(init.body ?? base?.body, { headers: init.headers ?? base?.headers });
    this.url = base?.url ?? new URL(input as string).href;
    this.method = init.method ?? base?.method ?? 'GET';
    this.signal = init.signal ?? base?.signal ?? new AbortController().signal;
  }

  clone(): Request {
    return new Request(this, { body: this.copyOfBody() });
  }
}

export class Response extends Message {
  readonly status: number;
  readonly statusText = '';

  constructor(content?: Content, init: Init & { status?: number } = {}) {
    super(content, init);
    this.status = init.status ?? 200;
  }

  get ok(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  clone(): Response {
    return new Response(this.copyOfBody(), this);
  }
}
