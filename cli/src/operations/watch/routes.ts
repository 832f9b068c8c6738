/** Answers the requests of a command's page, with a part of what a control API offers to its viewers. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { bundleFiles, bundleLog, PageQuery, type RunRecord, studyFiles } from '@skep/contract';
import { type CommandSession, commandPaths } from '@skep/contract/study/command-state';
import { equalSecrets } from '@skep/control-api/credentials';
import { readPage } from '@skep/experiments/node';
import type { Host } from '@skep/host';
import type { LiveCluster } from '../../runners/interface/run-options.ts';
import type { Watch } from './watch.ts';

const session: CommandSession = { role: 'viewer', hasStudies: false, hasSeedbox: false, isCommand: true };
const refusal = (status: number, detail: string) => Response.json({ status, detail }, { status });
const missing = () => refusal(404, 'The command has no such data.');
const textFile = async (folder: string, name: string) =>
  new Response(await readFile(join(folder, name), 'utf8'));

/** The handler answers only GET requests that have the token. It never rejects. */
export function watchRoutes(
  host: Host,
  watch: Watch,
  token: string,
): (request: Request) => Promise<Response> {
  async function answer(request: Request): Promise<Response> {
    if (!equalSecrets(request.headers.get('authorization') ?? '', `Bearer ${token}`))
      return refusal(401, 'The token is wrong. Open the whole link that the command printed.');
    if (request.method !== 'GET') return refusal(403, 'This link is read-only.');
    const { pathname, search, searchParams } = new URL(request.url);
    if (pathname === '/v1/session') return Response.json(session);
    if (pathname === commandPaths.state) return streamStates(watch);
    const folder = watch.state.outcome?.folder;
    if (pathname === commandPaths.report && folder) return textFile(folder, studyFiles.report);
    const [, kind, id = '', rest = ''] = /^\/v1\/(clusters|runs)\/(\d+)(\/.*)?$/.exec(pathname) ?? [];
    const { live, bundle } = watch.sourcesOf(id);
    if (kind === 'clusters' && live) return readLive(host, live, rest + search, request.signal);
    if (kind === 'runs' && bundle) return readSaved(bundle, rest, searchParams);
    return missing();
  }
  return (request) => answer(request).catch(() => refusal(503, 'The command could not read this data.'));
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

/** A bundle also has the scenario with its `env`, and perhaps the nodes' data. No path leads to those. */
async function readSaved(bundle: string, path: string, query: URLSearchParams): Promise<Response> {
  const page = PageQuery.parse(Object.fromEntries(query));
  if (path === '/events') return Response.json(await readPage(join(bundle, bundleFiles.events), page));
  if (path === '/samples') return Response.json(await readPage(join(bundle, bundleFiles.samples), page));
  if (path === '/report') return textFile(bundle, studyFiles.report);
  const record: RunRecord = JSON.parse(await readFile(join(bundle, bundleFiles.run), 'utf8'));
  if (path === '') return Response.json({ record, seed: record.seed });
  const slot = record.logs?.find((each) => path === `/logs/${each}`);
  return slot === undefined ? missing() : textFile(bundle, bundleLog(slot));
}
