/** Runs the live page's script against a minimal fake DOM and scripted responses. */
import { readFileSync } from 'node:fs';
import { createContext, runInContext } from 'node:vm';
import { expect, it, vi } from 'vitest';

class FakeElement {
  readonly tag: string;
  parts: FakeElement[] = [];
  text = '';
  title = '';
  open = false;
  src = '';
  constructor(tag: string, text = '') {
    this.tag = tag;
    this.text = text;
  }
  set textContent(text: string) {
    this.text = text;
    this.parts = [];
  }
  get textContent(): string {
    return this.text + this.parts.map((part) => part.textContent).join('');
  }
  get children() {
    return this.parts;
  }
  get lastChild() {
    return this.parts.at(-1);
  }
  hasChildNodes() {
    return this.parts.length > 0;
  }
  append(...parts: (FakeElement | string)[]) {
    this.parts.push(...parts.map(partOf));
  }
  prepend(part: FakeElement) {
    this.parts.unshift(part);
  }
  replaceChildren(...parts: FakeElement[]) {
    this.parts = parts;
  }
  addEventListener() {}
  all(): FakeElement[] {
    return [this, ...this.parts.flatMap((part) => part.all())];
  }
}
const partOf = (part: FakeElement | string) =>
  typeof part === 'string' ? new FakeElement('#text', part) : part;

/** Runs the page with `fetch` as its server. The returned `refresh` triggers the page's periodic update. */
function open(fetch: (path: string) => Response, redeployments: readonly object[] = []) {
  const html = readFileSync(new URL('./index.html', import.meta.url), 'utf8');
  const script = /<script>([\s\S]*)<\/script>/.exec(html)![1]!;
  const byId = new Map<string, FakeElement>();
  const intervals: (() => void)[] = [];
  const context = createContext({
    document: {
      getElementById: (id: string) => byId.get(id) ?? byId.set(id, new FakeElement(id)).get(id),
      createElement: (tag: string) => new FakeElement(tag),
      createTextNode: (text: string) => new FakeElement('#text', text),
    },
    location: { hash: '#token=t' },
    fetch: async (path: string) =>
      path.endsWith('/redeployments') ? Response.json(redeployments) : fetch(path),
    setInterval: (call: () => void) => intervals.push(call),
    setTimeout: () => undefined,
    URLSearchParams,
    AbortController,
    TextDecoderStream,
  });
  runInContext(script, context);
  return { part: (id: string) => byId.get(id)!, refresh: () => intervals.forEach((call) => void call()) };
}

const sha256 = 'ab'.repeat(32);
const hostile = '<img src=x onerror=alert(1)>';
const eventOf = (kind: string) =>
  `event: event\ndata: ${JSON.stringify({ sequence: 1, kind, atMs: 0, data: { sha256, name: hostile } })}\n\n`;

it('shortens digests, puts the full value in the tooltip, and shows hostile names as text', async () => {
  const page = open((path) => {
    if (path === '/v1/clusters') return Response.json([{ name: 'bees', uid: 'u1' }]);
    return path.includes('/stream') ? new Response(eventOf('content-complete')) : Response.json({ term: 0 });
  });
  await vi.waitFor(() => expect(page.part('events').textContent).toContain('content-complete'));
  const events = page.part('events');
  expect(events.textContent).toContain(`sha256 abababab…, name ${hostile}`);
  expect(events.all().find(({ title }) => title !== '')?.title).toBe(sha256);
  expect(events.all().some(({ tag }) => tag === 'img')).toBe(false);
});

it('loads the diagram only while it is open, as an image that cannot run scripts', async () => {
  let drawings = 0;
  const page = open((path) => {
    if (path === '/v1/clusters') return Response.json([{ name: 'bees', uid: 'u1' }]);
    if (path.includes('/space-time')) return new Response(`<svg>${++drawings} #</svg>`);
    return path.includes('/stream') ? new Response(eventOf('elected')) : Response.json({ term: 0 });
  });
  await vi.waitFor(() => expect(page.part('events').textContent).toContain('elected'));
  page.refresh();
  expect(drawings).toBe(0);
  page.part('diagram').open = true;
  page.refresh();
  await vi.waitFor(() =>
    expect(page.part('drawing').src).toBe('data:image/svg+xml,%3Csvg%3E1%20%23%3C%2Fsvg%3E'),
  );
  // There are no new events, so the page does not reload the diagram.
  page.refresh();
  expect(drawings).toBe(1);
});

it('shows redeployments', async () => {
  const times = { askedMs: 1_000, acceptedMs: 1_000, servingMs: 2_500, goneMs: 1_012 };
  const details = { cause: 'evidence', askedBy: 'bootstrap-1@1', attempts: 2, times };
  const page = open(
    (path) => {
      if (path === '/v1/clusters') return Response.json([{ name: 'bees', uid: 'u1' }]);
      return path.includes('/stream') ? new Response(eventOf('elected')) : Response.json({ term: 0 });
    },
    [{ id: 'peer-1@2', state: 'complete', ...details }],
  );
  await vi.waitFor(() =>
    expect(page.part('redeployments').textContent).toBe(
      'peer-1@2requested by bootstrap-1@1completeattempt 2evidenceaccepted 0 ms, gone 12 ms, serving 1.50 s',
    ),
  );
});

it('resets the view when a new cluster reuses a name', async () => {
  let uid = 'u1';
  const page = open((path) => {
    if (path === '/v1/clusters') return Response.json([{ name: 'bees', uid }]);
    return path.includes('/stream') ? new Response(eventOf(`event-in-${uid}`)) : Response.json({ term: 0 });
  });
  await vi.waitFor(() => expect(page.part('events').textContent).toContain('event-in-u1'));
  uid = 'u2';
  page.refresh();
  await vi.waitFor(() => expect(page.part('events').textContent).toContain('event-in-u2'));
  expect(page.part('events').textContent).not.toContain('event-in-u1');
});
