import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DockerEngine } from './docker-engine.ts';

/** A fake engine that returns these errors, one per request, and then succeeds. */
async function engineThatFails(errors: string[]): Promise<DockerEngine> {
  const directory = mkdtempSync(join(tmpdir(), 'skep-engine-'));
  const server = createServer((_request, response) => {
    const message = errors.shift();
    if (message === undefined) return response.writeHead(204).end();
    return response.writeHead(500, { 'content-type': 'application/json' }).end(JSON.stringify({ message }));
  }).listen(join(directory, 'docker.sock'));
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
