import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ApiClient, bundleFiles } from '@skep/contract';
import type { SavedRun } from '@skep/experiments/study';
import { type Host, HostError } from '@skep/host';
import { expect, it, onTestFinished, vi } from 'vitest';
import { watchRoutes } from './routes.ts';
import { Watch } from './watch.ts';

/** Run 1 has ended, and run 2 is live. */
function setUp() {
  const bundle = mkdtempSync(join(tmpdir(), 'skep-watch-'));
  onTestFinished(() => rmSync(bundle, { recursive: true }));
  const record = { seed: '7', verdict: 'passed', expectations: [] };
  writeFileSync(join(bundle, bundleFiles.run), JSON.stringify(record));
  writeFileSync(join(bundle, bundleFiles.events), '{"n":1}\n{"n":2}\n');

  const watch = new Watch('study', 'apps');
  const [ended, live] = [{}, {}];
  watch.start(ended, 'ended');
  watch.finish(ended, { record, path: bundle } as unknown as SavedRun);
  watch.start(live, 'live');
  const api = { getViewerToken: async () => ({ token: 'viewer' }) } as unknown as ApiClient;
  watch.connect(live, { server: { api, url: 'http://api' }, cluster: 'apps' });

  const fetch = vi.fn(async (url: string) => new Response(url));
  const log = vi.fn();
  const app = watchRoutes({ http: { fetch } } as unknown as Host, watch, 'secret', log);
  const ask = (path: string, init: RequestInit = {}) =>
    app.request(path, { headers: { authorization: 'Bearer secret' }, ...init });
  return { ask, bundle, fetch, log };
}

it.each([
  ['/v1/runs/1', '"seed":"7"'],
  ['/v1/runs/1/events?limit=1', '"items":[{"n":1}]'],
  ['/v1/clusters/2', 'http://api/v1/clusters/apps'],
  ['/v1/clusters/2/events?after=3', 'http://api/v1/clusters/apps/events?after=3'],
])('answers %s, but only to a GET request with the token', async (path, text) => {
  const { ask } = setUp();
  expect(await (await ask(path)).text()).toContain(text);
  expect((await ask(path, { headers: {} })).status).toBe(401);
  expect((await ask(path, { method: 'DELETE' })).status).toBe(403);
});

it.each([
  ['/v1/runs/1/events?limit=0', 400],
  ['/v1/runs/1/scenario.yaml', 404],
  ['/v1/runs/1/logs/..%2Fscenario.yaml', 404],
  ['/v1/runs/2', 404],
  ['/v1/clusters/1', 404],
  ['/v1/command/report', 404],
])('refuses %s with %d, and logs nothing', async (path, status) => {
  const { ask, log } = setUp();
  expect((await ask(path)).status).toBe(status);
  expect(log).not.toHaveBeenCalled();
});

it('logs nothing if the control API of a run has stopped', async () => {
  const { ask, fetch, log } = setUp();
  fetch.mockRejectedValue(new HostError('refused', 'The connection was refused.'));
  expect((await ask('/v1/clusters/2')).status).toBe(503);
  expect(log).not.toHaveBeenCalled();
});

it('logs an unexpected error, and does not show it to the viewer', async () => {
  const { ask, bundle, log } = setUp();
  writeFileSync(join(bundle, bundleFiles.run), 'damaged');
  const response = await ask('/v1/runs/1');
  expect(response.status).toBe(500);
  expect(await response.text()).not.toContain('damaged');
  expect(log).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/\/v1\/runs\/1: .*damaged/));
});
