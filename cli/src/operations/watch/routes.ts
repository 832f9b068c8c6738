/** Answers the requests of a command's page, with a part of what a control API offers to its viewers. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError, bundleFiles, bundleLog, PageQuery, type RunRecord, studyFiles } from '@skep/contract';
import { type CommandSession, commandPaths } from '@skep/contract/study/command-state';
import { messageOf } from '@skep/contract/unknown-values';
import { equalSecrets } from '@skep/control-api/credentials';
import { readPage } from '@skep/experiments/study';
import { type Host, HostError } from '@skep/host';
import { Hono } from 'hono';
import type { LiveCluster } from '../../runners/interface/run-options.ts';
import type { Watch } from './watch.ts';

const session: CommandSession = { role: 'viewer', hasStudies: false, hasSeedbox: false, isCommand: true };
const refusal = (status: number, detail: string) => Response.json({ status, detail }, { status });
const missing = () => refusal(404, 'The command has no such data.');
const textFile = async (folder: string, name: string) =>
  new Response(await readFile(join(folder, name), 'utf8'));

/** The routes under /v1/ answer only GET requests that have the token. `log` receives unexpected errors. */
export function watchRoutes(host: Host, watch: Watch, token: string, log: (message: string) => void): Hono {
  const app = new Hono();
  app.use('/v1/*', async ({ req }, next) => {
    if (!equalSecrets(req.header('authorization') ?? '', `Bearer ${token}`))
      return refusal(401, 'The token is wrong. Open the whole link that the command printed.');
    if (req.method !== 'GET') return refusal(403, 'This link is read-only.');
    return next();
  });
  app.get('/v1/session', () => Response.json(session));
  app.get(commandPaths.state, () => streamStates(watch));
  app.get(commandPaths.report, () => {
    const folder = watch.state.outcome?.folder;
    return folder ? textFile(folder, studyFiles.report) : missing();
  });
  app.get('/v1/clusters/:id/*', ({ req }) => {
    const { live } = watch.sourcesOf(req.param('id'));
    const { pathname, search } = new URL(req.url);
    // Remove /v1/clusters/ID, and keep the encoding of the other segments.
    const rest = pathname.replace(/^(\/[^/]*){3}/, '');
    return live ? readLive(host, live, rest + search, req.raw.signal) : missing();
  });
  app.route('/v1/runs/:id', savedRunRoutes(watch));
  app.notFound(missing);
  app.onError((error, { req }) => {
    // A run's control API stops when the run ends, and a page may close during a request. Neither is a bug.
    const isExpected = error instanceof HostError || error instanceof ApiError || req.raw.signal.aborted;
    if (isExpected) return refusal(503, 'The control API of this run does not answer.');
    log(`skep: The watch link could not answer ${req.path}: ${messageOf(error)}`);
    return refusal(500, 'The command could not read this data. See its terminal.');
  });
  return app;
}

/** A bundle also has the scenario with its `env`, and perhaps the nodes' data. No path leads to those. */
function savedRunRoutes(watch: Watch) {
  const app = new Hono<{ Variables: { bundle: string } }>();
  app.use(async (context, next) => {
    const { bundle } = watch.sourcesOf(context.req.param('id')!);
    if (bundle === undefined) return missing();
    context.set('bundle', bundle);
    return next();
  });
  app.get('/', async ({ get }) => {
    const record = await readRecord(get('bundle'));
    return Response.json({ record, seed: record.seed });
  });
  for (const name of ['events', 'samples'] as const) {
    app.get(`/${name}`, async ({ get, req }) => {
      const page = PageQuery.safeParse(req.query());
      if (!page.success) return refusal(400, 'The cursor or the limit is invalid.');
      return Response.json(await readPage(get('bundle'), bundleFiles[name], page.data));
    });
  }
  app.get('/report', ({ get }) => textFile(get('bundle'), studyFiles.report));
  app.get('/logs/:slot', async ({ get, req }) => {
    const slot = req.param('slot');
    const { logs = [] } = await readRecord(get('bundle'));
    return logs.includes(slot) ? textFile(get('bundle'), bundleLog(slot)) : missing();
  });
  return app;
}

async function readRecord(bundle: string): Promise<RunRecord> {
  return JSON.parse(await readFile(join(bundle, bundleFiles.run), 'utf8'));
}

/** Polling would miss the verdict, because browsers slow down the timers of a hidden tab. */
function streamStates(watch: Watch): Response {
  let changed = Promise.withResolvers<void>();
  const listener = () => changed.resolve();
  watch.listeners.add(listener);
  listener();
  const body = new ReadableStream({
    async pull(controller) {
      await changed.promise;
      changed = Promise.withResolvers();
      controller.enqueue(Buffer.from(`data: ${JSON.stringify(watch.state)}\n\n`));
    },
    cancel() {
      watch.listeners.delete(listener);
    },
  });
  return new Response(body, { headers: { 'content-type': 'text/event-stream' } });
}

/** Asks with the viewer token, so that the control API decides what the page may read. */
async function readLive({ http }: Host, { server, cluster }: LiveCluster, path: string, signal: AbortSignal) {
  const { token } = await server.api.getViewerToken({});
  if (token === undefined) return missing();
  const init = { headers: { authorization: `Bearer ${token}` }, timeoutMs: Infinity, signal };
  const { body, status, headers } = await http.fetch(`${server.url}/v1/clusters/${cluster}${path}`, init);
  return new Response(body, {
    status,
    headers: { 'content-type': headers.get('content-type') ?? 'text/plain' },
  });
}
