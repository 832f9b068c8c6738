/** Compliance tests for Http. */
import { describe, expect } from 'vitest';
import { HostError, type HttpHandler, type HttpServer } from '../host.ts';
import { codeOf, pattern, sameBytes, unusedPort } from './probe.ts';
import type { HostWorld, WorldTest } from './world.ts';

async function serve(world: HostWorld, handler: HttpHandler): Promise<{ server: HttpServer; url: string }> {
  const { host, address } = world.machines[0];
  const server = await host.http.serve({ host: address, port: 0 }, handler);
  return { server, url: `http://${address}:${server.local.port}` };
}

export function describeHttp(test: WorldTest): void {
  describe('HTTP', () => {
    test('the handler receives the whole request and the client the whole response', async (world) => {
      const { http } = world.machines[1].host;
      const { server, url } = await serve(world, async (request, remote) => {
        const { pathname, search } = new URL(request.url);
        const body = new Uint8Array(await request.arrayBuffer());
        return new Response(body.reverse(), {
          status: 201,
          headers: {
            'x-seen': `${request.method} ${pathname}${search} ${request.headers.get('x-asked')} ${remote.host}`,
          },
        });
      });
      const sent = pattern(50_000);
      const response = await http.fetch(`${url}/a/b%20c?d=%ff&d=2`, {
        method: 'PUT',
        headers: { 'X-Asked': 'yes' },
        body: sent,
      });
      expect(response.status).toBe(201);
      expect(response.headers.get('x-seen')).toBe(`PUT /a/b%20c?d=%ff&d=2 yes ${world.machines[1].address}`);
      expect(sameBytes(new Uint8Array(await response.arrayBuffer()), sent.slice().reverse())).toBe(true);
      await server.close();
    });

    test('returns a redirect as the response', async (world) => {
      const headers = { location: '/end' };
      const { server, url } = await serve(world, () => new Response(null, { status: 307, headers }));
      const response = await world.machines[1].host.http.fetch(url);
      expect([response.status, await response.text()]).toEqual([307, '']);
      await server.close();
    });

    test('sends nothing to an address that the caller refuses', async (world) => {
      const { server, url } = await serve(world, () => expect.unreachable());
      const checkAddress = (ip: string) => {
        throw new HostError('blocked', ip);
      };
      const request = world.machines[1].host.http.fetch(url, { checkAddress });
      await expect(request).rejects.toMatchObject({ code: 'blocked', message: world.machines[0].address });
      await server.close();
    });

    test('streams a body: the first chunk arrives before the second is written', async (world) => {
      const { http } = world.machines[1].host;
      const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
      const writer = writable.getWriter();
      const { server, url } = await serve(world, () => new Response(readable));
      const wrote = writer.write(Uint8Array.of(1, 2));
      const response = await http.fetch(url, { timeoutMs: Number.POSITIVE_INFINITY });
      const reader = response.body!.getReader();
      expect((await reader.read()).value).toEqual(Uint8Array.of(1, 2));
      await wrote;
      void writer.write(Uint8Array.of(3));
      expect((await reader.read()).value).toEqual(Uint8Array.of(3));
      void writer.close();
      expect((await reader.read()).done).toBe(true);
      await server.close();
    });

    test('the server cancels a streaming body when the client does', async (world) => {
      const { http } = world.machines[1].host;
      const cancelled = Promise.withResolvers<void>();
      const body = new ReadableStream<Uint8Array>({
        start: (controller) => controller.enqueue(Uint8Array.of(1)),
        cancel: () => cancelled.resolve(),
      });
      const { server, url } = await serve(world, () => new Response(body));
      const response = await http.fetch(url, { timeoutMs: Number.POSITIVE_INFINITY });
      await response.body!.cancel();
      await cancelled.promise;
      await server.close();
    });

    test('a missing response and a stalled body both time out', async (world) => {
      const { http } = world.machines[1].host;
      const { server, url } = await serve(world, (request) =>
        request.url.endsWith('/body')
          ? new Response(new ReadableStream({ start: (c) => c.enqueue(Uint8Array.of(1)) }))
          : new Promise<Response>(() => {}),
      );
      expect(await codeOf(http.fetch(url, { timeoutMs: 50 }))).toBe('timeout');
      const response = await http.fetch(`${url}/body`, { timeoutMs: 150 });
      expect(await codeOf(response.arrayBuffer())).toBe('timeout');
      await server.close();
    });

    test('a timeout does not reveal the path, which may be a passkey', async (world) => {
      const { server, url } = await serve(world, () => new Promise<Response>(() => {}));
      const request = world.machines[1].host.http.fetch(`${url}/announce/passkey`, {
        timeoutMs: 50,
      });
      await expect(request).rejects.toMatchObject({
        code: 'timeout',
        message: expect.not.stringContaining('passkey'),
      });
      await server.close();
    });

    test('an aborted request rejects with "closed"', async (world) => {
      const { http } = world.machines[1].host;
      const { server, url } = await serve(world, () => new Promise<Response>(() => {}));
      const controller = new AbortController();
      const exchange = codeOf(http.fetch(url, { signal: controller.signal }));
      controller.abort();
      expect(await exchange).toBe('closed');
      expect(await codeOf(http.fetch(url, { signal: controller.signal }))).toBe('closed');
      await server.close();
    });

    test('closing the server resets pending requests and open streams', async (world) => {
      const { http } = world.machines[1].host;
      const asked = Promise.withResolvers<void>();
      const { server, url } = await serve(world, (request) => {
        if (request.url.endsWith('/stream'))
          return new Response(new ReadableStream({ start: (c) => c.enqueue(Uint8Array.of(1)) }));
        asked.resolve();
        return new Promise<Response>(() => {});
      });
      const stream = await http.fetch(`${url}/stream`, { timeoutMs: Number.POSITIVE_INFINITY });
      const held = codeOf(http.fetch(`${url}/held`));
      const body = codeOf(stream.arrayBuffer());
      await asked.promise;
      await server.close();
      expect(await held).toBe('reset');
      expect(await body).toBe('reset');
      expect(await codeOf(http.fetch(url))).toBe('refused');
    });

    test('fetch fails on a closed port, and serve fails on a port in use', async (world) => {
      const [first, second] = world.machines;
      const port = await unusedPort(first.host.net, first.address);
      expect(await codeOf(second.host.http.fetch(`http://${first.address}:${port}/`))).toBe('refused');
      const { server } = await serve(world, () => new Response());
      expect(await codeOf(first.host.http.serve(server.local, () => new Response()))).toBe('address-in-use');
      await server.close();
    });

    test('a handler that throws causes a 500 and onUncaught, and the server keeps running', async (world) => {
      const { http } = world.machines[1].host;
      const { server, url } = await serve(world, (request) => {
        if (request.url.endsWith('/bad')) throw new Error('from a handler');
        return new Response('fine');
      });
      const bad = await http.fetch(`${url}/bad`);
      expect(bad.status).toBe(500);
      await bad.body?.cancel();
      expect(world.uncaught.splice(0)).toMatchObject([{ message: 'from a handler' }]);
      expect(await (await http.fetch(url)).text()).toBe('fine');
      await server.close();
    });

    test('the client receives the response even if the handler does not read the body', async (world) => {
      const { http } = world.machines[1].host;
      const { server, url } = await serve(world, async (request) => {
        if (request.url.endsWith('/first')) await request.body!.getReader().read();
        return new Response('unwanted', { status: 413 });
      });
      for (const path of ['none', 'first']) {
        const refused = await http.fetch(`${url}/${path}`, {
          method: 'POST',
          body: new Uint8Array(3 * 2 ** 20),
        });
        expect([refused.status, await refused.text()]).toEqual([413, 'unwanted']);
      }
      await server.close();
    });
  });
}
