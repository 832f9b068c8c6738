/** Starts each real client and checks its API. test/containers/clients.test.ts runs them in swarms. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { nodePrograms } from '@skep/linux/programs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { chooseApi } from '../../node-agent/src/clients/daemon.ts';
import { adapters } from '../../node-agent/src/clients/index.ts';

it.each(['transmission', 'qbittorrent', 'aria2', 'libtorrent'] as const)(
  '%s needs its password, gets no secret in its arguments, and is missed when it dies',
  { timeout: 120_000 },
  async (name) => {
    const host = createNodeHost();
    const directory = mkdtempSync(join(tmpdir(), 'skep-adapter-'));
    const end = new AbortController();
    onTestFinished(async () => {
      end.abort();
      await host.close();
      rmSync(directory, { recursive: true });
    });
    const requests = vi.spyOn(host.http, 'fetch');
    const start = vi.fn(nodePrograms.start);
    const failure = Promise.withResolvers<Error>();
    const { version } = await adapters[name]({
      host,
      directory,
      programs: { ...nodePrograms, start },
      listen: { host: '127.0.0.1', port: (await chooseApi(host)).port },
      upBytesPerSecond: 0,
      downBytesPerSecond: 0,
      signal: end.signal,
      onFailure: failure.resolve,
    });
    expect(version).toMatch(/^\d+\.\d+/);

    const secret = /[0-9a-f]{48}/;
    expect(JSON.stringify(start.mock.calls)).not.toMatch(secret);
    const [url, request] = requests.mock.lastCall!;
    // A stranger's unfinished request must not block the API.
    const stranger = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {});
    await once(stranger, 'connect');
    stranger.write('POST /');
    const drip = setInterval(() => stranger.write('a'), 500);
    onTestFinished(() => {
      clearInterval(drip);
      stranger.destroy();
    });
    const denied = await fetch(url, { method: 'POST', body: String(request!.body).replace(secret, 'guess') });
    expect(await denied.text()).toMatch(/Unauthorized|Forbidden/);

    await (await start.mock.results[0]!.value).stop();
    expect((await failure.promise).message).toContain('SIGKILL');
  },
);

it('qbittorrent lets the agent log in after a stranger has guessed passwords', {
  timeout: 120_000,
}, async () => {
  const host = createNodeHost();
  const directory = mkdtempSync(join(tmpdir(), 'skep-adapter-'));
  const end = new AbortController();
  const exited = Promise.withResolvers<Error>();
  onTestFinished(async () => {
    end.abort();
    await exited.promise;
    await host.close();
    rmSync(directory, { recursive: true });
  });
  vi.spyOn(host.http, 'fetch').mockImplementation(async (url, init) => {
    const post = (body: string) => fetch(url, { method: 'POST', headers: { ...init!.headers }, body });
    for (let guess = 0; guess < 6; guess++) await (await post('username=skep&password=guess')).text();
    return post(String(init!.body));
  });
  const { version } = await adapters.qbittorrent({
    host,
    directory,
    programs: nodePrograms,
    listen: { host: '127.0.0.1', port: (await chooseApi(host)).port },
    upBytesPerSecond: 0,
    downBytesPerSecond: 0,
    signal: end.signal,
    onFailure: exited.resolve,
  });
  expect(version).toMatch(/^\d+\.\d+/);
});
