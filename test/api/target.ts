/** Serves the simulated control APIs of fixture.ts over real HTTP, and counts their responses. */

import { globSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import {
  BUNDLE_LOGS,
  bundleLog,
  type Endpoint,
  type EndpointName,
  endpoints,
  hasEnded,
} from '@skep/contract';
import { examples, parameterExamples } from '@skep/contract/openapi/examples';
import * as the from '@skep/contract/openapi/schema-examples';
import { HISTORY_FILE } from '@skep/contract/study/history';
import { StudyService } from '@skep/experiments/study';
import type { Host } from '@skep/host';
import { ADMIN_TOKEN, createFixture, type Fixture, OPERATOR_TOKEN, remote } from './fixture.ts';

/** Longer than any long poll, in virtual time. */
const MAX_WAIT_MS = 120_000;
/** Lets an agent's rate limit recover, in virtual time. */
const RECOVERY_MS = 10_000;
/** The fixture is rebuilt after this many successful writes, so that it stays small and usable. */
const MAX_WRITES = 50;
/** Besides deletions, these operations can keep others from succeeding. */
const harmful: readonly EndpointName[] = [
  'retryDownload',
  'killNode',
  'injectFault',
  'addTorrent',
  'importTorrent',
  'report',
  'rotateToken',
  'stopNode',
];
const needsPrograms: readonly EndpointName[] = [
  'setWorkload',
  'deleteDisk',
  'restoreNodes',
  'restartNodes',
  'stopNode',
  'startNode',
];
/** The fuzzer removes this study instead of the example, whose results all fixtures share. */
const SPARE_STUDY = 'spare';
const seedboxPaths = /^\/v1\/(downloads|seedbox|files)/;
const routes = (Object.entries(endpoints) as [EndpointName, Endpoint][]).map(([name, endpoint]) => ({
  ...endpoint,
  name,
  pattern: new RegExp(`^${endpoint.path.replace(/\{\w+\}/g, '[^/]+')}$`),
}));
type Route = (typeof routes)[number];

/**
 * Performs the example study in the simulator. Then stops the queue, so that the fuzzer's studies are planned
 * and saved in `directory`, but never run.
 */
export async function finishedStudies(host: Host, directory: string, onError: (message: string) => void) {
  const root = join(import.meta.dirname, '../..');
  const studies = new StudyService(
    // Only runs outside the simulator use the API client.
    { host, api: undefined as never },
    {
      runner: 'sim',
      version: '0.1.0',
      directory,
      simWorker: join(root, 'cli/src/runners/sim/sim-worker-main.ts'),
      scenarios: join(root, 'scenarios'),
      onError,
    },
  );
  await studies.start();
  try {
    await studies.createStudy({ ...examples.createStudy.body, id: the.study.id, seed: '1' });
    while (!hasEnded(studies.study(the.study.id))) await setTimeout(100);
  } finally {
    await studies.stop();
  }
  await studies.createStudy({ ...examples.createStudy.body, id: SPARE_STUDY, seed: '1' });
  await studies.cancelStudy(SPARE_STUDY);
  // A simulated run keeps no logs.
  const bundle = dirname(globSync(join(directory, 'results/*/*/*/run.json')).sort()[0]!);
  mkdirSync(join(bundle, BUNDLE_LOGS));
  writeFileSync(join(bundle, bundleLog(the.node.slot)), examples.getRunLog.response);
  writeFileSync(join(bundle, HISTORY_FILE), examples.getRunHistory.response);
  writeFileSync(join(bundle, 'deliveries.csv'), examples.getRunTable.response);
  return studies;
}

export class Target {
  requests = 0;
  /** The operations that have responded with 2xx. */
  readonly succeeded = new Set<EndpointName>();
  /** Whether the next operation gets a new fixture after a harmful one. */
  isolatesOperations = true;
  readonly #studies: Promise<StudyService>;
  readonly #onError: (message: string) => void;
  #fixture: Fixture | undefined;
  #writes = 0;
  #harmedBy: EndpointName | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(studies: Promise<StudyService>, onError: (message: string) => void) {
    this.#studies = studies;
    this.#onError = onError;
  }

  /** Handles one request at a time, because only one simulation can run. */
  handle(request: Request): Promise<Response> {
    const response = this.#queue
      .then(() => this.#handle(request))
      .catch((error) => {
        this.#onError(`${request.method} ${request.url}: ${error.stack}`);
        this.#fixture = undefined;
        return new Response(null, { status: 500 });
      });
    this.#queue = response;
    return response;
  }

  async #handle(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    const route = routes.find(({ method, pattern }) => method === request.method && pattern.test(pathname));
    const isHarmed = this.#harmedBy !== undefined && route !== undefined && route.name !== this.#harmedBy;
    if (this.#fixture === undefined || this.#writes >= MAX_WRITES || (isHarmed && this.isolatesOperations)) {
      this.#fixture = await createFixture(await this.#studies, this.#onError);
      this.#writes = 0;
      this.#harmedBy = undefined;
    }
    const { world, clusterApi, seedboxApi, programApi } = this.#fixture;
    const handler = seedboxPaths.test(pathname)
      ? seedboxApi
      : route !== undefined && needsPrograms.includes(route.name)
        ? programApi
        : clusterApi;
    const translated = await withRealValues(request, route, this.#fixture);
    if (translated.headers.get('authorization') === `Bearer ${OPERATOR_TOKEN}`)
      translated.headers.set('authorization', `Bearer ${this.#fixture.operatorTokens.get(handler)}`);
    const answer = async () => buffered(await handler(translated, remote));
    // Studies wait for the real disk, so virtual time must stand still meanwhile.
    const response = /^\/v1\/(studies|runs|scenarios)/.test(pathname)
      ? await answer()
      : await world.complete(answer(), { untilMs: world.nowMs + MAX_WAIT_MS });
    this.requests += 1;
    if (route !== undefined && response.ok) this.succeeded.add(route.name);
    if (route !== undefined && response.ok && route.method !== 'GET') {
      this.#writes += 1;
      if (route.method === 'DELETE' || harmful.includes(route.name)) this.#harmedBy = route.name;
      // Give the nodes time to act on the change.
      await world.run({ untilMs: world.nowMs + 100 });
    }
    if (response.status === 429) await world.run({ untilMs: world.nowMs + RECOVERY_MS });
    return response;
  }
}

/** The version of the list of nodes in a cluster without programs. */
const EMPTY_LIST_VERSION = 'e3b0c44298fc1c14';

/** Replaces the examples of secrets and hashes, and gives agent calls the leader's token. */
async function withRealValues(
  request: Request,
  route: Route | undefined,
  fixture: Fixture,
): Promise<Request> {
  const { agent, infoHash, ticket, signInCode, disk } = fixture;
  const url = request.url
    .replace(the.TICKET, ticket)
    .replace(`/${the.study.id}/results`, `/${SPARE_STUDY}/results`)
    .replace(the.INFO_HASH, infoHash)
    .replace(parameterExamples.version, EMPTY_LIST_VERSION)
    .replace(new RegExp(`/${the.node.slot}/(stop|start)`), '/app-1/$1')
    .replace(parameterExamples.disk, disk);
  const headers = new Headers(request.headers);
  if (route?.access === 'agent' && headers.get('authorization') === `Bearer ${ADMIN_TOKEN}`)
    headers.set('authorization', agent.authorization);
  // Latin-1 preserves bytes that are not valid UTF-8.
  const text = Buffer.from(await request.arrayBuffer())
    .toString('latin1')
    .replace(the.secret, route?.name === 'join' ? agent.join.joinSecret! : signInCode)
    .replace(examples.join.body.tokenSha256, agent.join.tokenSha256!)
    .replace(`"${examples.restoreNodes.body.nodes[0]!.slot}"`, '"app-1"')
    .replace(`"${examples.restartNodes.body.nodes}"`, (name) =>
      route?.name === 'restartNodes' ? '"app"' : name,
    )
    // The fixture already has the example's cluster.
    .replace(`"${the.spec.name}"`, (name) => (route?.name === 'createCluster' ? '"wasps"' : name));
  return new Request(url, {
    method: request.method,
    headers,
    body: text ? Buffer.from(text, 'latin1') : null,
  });
}

/** Reads the body while the simulation runs. An event stream never ends, so it is cut after its first part. */
async function buffered(response: Response): Promise<Response> {
  if (response.body === null) return response;
  if (response.headers.get('content-type') !== 'text/event-stream')
    return new Response(await response.arrayBuffer(), response);
  const reader = response.body.getReader();
  const { value } = await reader.read();
  await reader.cancel();
  return new Response(value, response);
}
