import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { DockerEngine } from './engine.ts';
import { removeLabelled } from './remains.ts';

const asJson = { 'content-type': 'application/json' };

/** A fake engine that returns these errors, one per request, and then succeeds. */
const engineThatFails = (errors: string[]) =>
  fakeEngine((_request, response) => {
    const message = errors.shift();
    if (message === undefined) return response.writeHead(204).end();
    return response.writeHead(500, asJson).end(JSON.stringify({ message }));
  });

/**
 * A fake engine with one network that has these endpoints. It acts as Docker 20.10 did after it ran out of file
 * descriptors. A test cannot do that to the real engine, which other tests share.
 */
async function engineWithEndpoints(names: string[], states: Record<string, string>) {
  const endpoints = new Set(names);
  const containers = Object.entries(states).map(([name, state]) => ({ id: `id-${name}`, name, state }));
  const find = (key: unknown) => containers.find(({ id, name }) => id === key || name === key);
  const engine = await fakeEngine(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url!, 'http://docker');
    const [, kind, key, action] = pathname.split('/');
    const send = (body: unknown, status = 200) =>
      response.writeHead(status, asJson).end(JSON.stringify(body));
    if (kind === 'volumes') return send({ Volumes: [] });
    if (kind === 'containers') {
      const found = find(key);
      if (key === 'json') return send([]);
      if (found === undefined) return send({ message: 'no such container' }, 404);
      if (action === 'rename') found.name = searchParams.get('name')!;
      const rest = { Config: {}, HostConfig: {}, NetworkSettings: { Networks: {} } };
      return send({ Id: found.id, Name: found.name, State: { Status: found.state }, Mounts: [], ...rest });
    }
    if (key === undefined) return send([{ Id: 'net' }]);
    if (action === 'disconnect') {
      const { Container: name } = (await json(request)) as { Container: string };
      if (find(name)?.state !== 'exited') endpoints.delete(name);
    }
    if (request.method === 'DELETE' && endpoints.size > 0) return send({ message: 'active endpoints' }, 403);
    return send({ Containers: Object.fromEntries([...endpoints].map((Name) => [Name, { Name }])) });
  });
  return { engine, endpoints, containers };
}

async function fakeEngine(listener: RequestListener): Promise<DockerEngine> {
  const directory = mkdtempSync(join(tmpdir(), 'skep-engine-'));
  const server = createServer(listener).listen(join(directory, 'docker.sock'));
  onTestFinished(() => {
    server.close();
    rmSync(directory, { recursive: true });
  });
  await once(server, 'listening');
  return new DockerEngine({ socketPath: join(directory, 'docker.sock') });
}

test('retries a pause if the runtime cannot freeze all processes in time', async () => {
  const errors = Array(3).fill('OCI runtime pause failed: unable to freeze: unknown');
  await (await engineThatFails(errors)).pause('node');
  expect(errors).toEqual([]);
});

test('does not retry a pause that fails for another reason', async () => {
  const errors = ['no space left on device', 'a second attempt'];
  const engine = await engineThatFails(errors);
  await expect(engine.pause('node')).rejects.toThrow('no space left on device');
  expect(errors).toEqual(['a second attempt']);
});

test('frees the addresses of exited and removed containers, and keeps their names', async () => {
  const states = { live: 'running', starting: 'created', exited: 'exited' };
  const { engine, endpoints, containers } = await engineWithEndpoints(
    [...Object.keys(states), 'gone'],
    states,
  );
  await engine.freeLeakedAddresses('net');
  expect([...endpoints]).toEqual(['live', 'starting']);
  expect(containers.map(({ name }) => name)).toEqual(Object.keys(states));
});

test('removes a network in which a removed container still has an address', async () => {
  const { engine } = await engineWithEndpoints(['gone'], {});
  await expect(engine.removeNetwork('net')).rejects.toThrow('active endpoints');
  await removeLabelled(engine, {});
  await engine.removeNetwork('net');
});

test('finds the container of an event from Docker 29, which has no field id', async () => {
  const event = { Action: 'die', Actor: { ID: 'abc', Attributes: { name: 'node' } }, timeNano: 5e6 };
  const engine = await fakeEngine((_request, response) => response.end(`${JSON.stringify(event)}\n`));
  const events: unknown[] = [];
  const ended = Promise.withResolvers<void>();
  await engine.watchEvents({}, 0, (each) => events.push(each), ended.resolve);
  await ended.promise;
  expect(events).toEqual([{ kind: 'died', id: 'abc', labels: { name: 'node' }, atMs: 5 }]);
});
