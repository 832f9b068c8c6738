import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { fetchUrl } from './client.ts';

const options = { isOffline: true, outgoingHostFor: () => undefined };
afterEach(() => void vi.useRealTimers());

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('lets a download go on while it makes progress, and ends it when it stalls', async () => {
  const write = Promise.withResolvers<(text: string) => void>();
  const url = await serve((_, response) => {
    response.flushHeaders();
    write.resolve((text) => response.write(text));
  });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const onProgress = vi.fn();
  const reader = (await fetchUrl(url, { timeoutMs: 30_000, onProgress }, options)).body!.getReader();
  for (let part = 0; part < 3; part++) {
    vi.advanceTimersByTime(20_000);
    (await write.promise)('ten bytes.');
    await reader.read();
  }
  expect(onProgress).toHaveBeenLastCalledWith({ sent: 0, received: 30 });
  vi.advanceTimersByTime(30_000);
  await expect(reader.read()).rejects.toMatchObject({ code: 'timeout' });
});

it('reports the progress of a large upload, which arrives whole', async () => {
  const url = await serve(async (request, response) => void response.end(await buffer(request)));
  const body = Buffer.from(Array.from({ length: 200_000 }, (_, at) => at % 251));
  const sent = new Set<number>();
  const response = await fetchUrl(
    url,
    { method: 'POST', body, onProgress: (bytes) => sent.add(bytes.sent) },
    options,
  );
  expect(body.equals(await response.bytes())).toBe(true);
  expect([sent.size, Math.max(...sent)]).toEqual([4, body.length]);
});
