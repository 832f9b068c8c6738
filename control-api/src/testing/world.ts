/** A control API with an in-memory store, virtual time, and fake agents that use the real API client. */

import {
  AGENT_HEADER,
  type AgentEvent,
  type AgentVersion,
  type ApiClient,
  createApiClient,
  currentAgent,
  type MachineId,
  type Report,
  type SelfTestReport,
} from '@skep/contract';
import {
  type ControlApi,
  type ControlApiComponents,
  type ControlApiOptions,
  createControlApi,
} from '../control-api.ts';
import type { FileComponents } from '../http/handler-types.ts';
import type { LaunchRequest } from '../ports/launcher.ts';
import { CheckedStore } from './checked-store.ts';
import { MemoryLauncher } from './memory-launcher.ts';
import { createVirtualHost } from './virtual-host.ts';

export const ADMIN_TOKEN = 'admin-token-of-the-tests';
export const VIEWER_TOKEN = 'viewer-token-of-the-tests';
const remote = { host: '127.0.0.1', port: 1 };

export async function createWorld(
  seed = 1,
  options: Partial<ControlApiOptions> = {},
  files: FileComponents & Pick<ControlApiComponents, 'tokenSecrets'> = {},
) {
  const virtual = createVirtualHost(seed);
  const store = new CheckedStore();
  const launcher = new MemoryLauncher();
  launcher.wallTime = () => virtual.host.clock.wallTime();
  const errors: string[] = [];
  const start = async (): Promise<ControlApi> => {
    const api = await createControlApi(
      { host: virtual.host, store, journal: store, launcher, ...files },
      {
        adminToken: ADMIN_TOKEN,
        viewerToken: VIEWER_TOKEN,
        version: '1.2.3',
        baseUrl: () => 'http://10.9.9.9',
        masterSecret: new Uint8Array(32).fill(7),
        onError: (message) => errors.push(message),
        ...options,
      },
    );
    await api.start();
    return api;
  };
  const world = {
    ...virtual,
    store,
    launcher,
    errors,
    api: await start(),
    /** Sends a request and returns the raw Response. */
    async request(method: string, path: string, options: { token?: string; body?: string } = {}) {
      const { token, body } = options;
      const headers = token === undefined ? undefined : { authorization: `Bearer ${token}` };
      const request = new Request(`http://10.9.9.9${path}`, {
        method,
        headers,
        ...(body === undefined ? {} : { body }),
      });
      return world.api.handler(request, remote);
    },
    client(token: string, moreHeaders: () => Record<string, string> = () => ({})): ApiClient {
      return createApiClient({
        baseUrl: 'http://10.9.9.9',
        token,
        fetch: async (url, { method, headers, body, bodyStream, signal }) =>
          world.api.handler(
            new Request(url, {
              method,
              headers: { ...headers, ...moreHeaders() },
              ...(body === undefined ? {} : { body }),
              ...(bodyStream && { body: bodyStream as unknown as BodyInit, duplex: 'half' }),
              ...(signal === undefined ? {} : { signal }),
            }),
            remote,
          ),
      });
    },
    /**
     * Restarts the control API. Stopping saves no extra state, so the new instance must recover as after a
     * crash.
     */
    async restart(downMs = 0) {
      await Promise.all([world.api.stop(), virtual.advance(1_500)]);
      await virtual.advance(downMs);
      world.api = await start();
    },
    /** Waits for a running machine in the slot and returns a fake agent for it. */
    async agent(slot: string): Promise<FakeAgent> {
      await virtual.until(() => launcher.living(slot) !== undefined);
      return new FakeAgent(world, launcher.living(slot)!);
    },
    async nodes(cluster: string) {
      return world.client(VIEWER_TOKEN).listNodes({ params: { cluster } });
    },
    async node(cluster: string, slot: string) {
      return (await world.nodes(cluster)).find((node) => node.slot === slot)!;
    },
    async kinds(cluster: string) {
      const events = await world
        .client(VIEWER_TOKEN)
        .listEvents({ params: { cluster }, query: { limit: 1_000 } });
      return events.map((event) =>
        `${event.kind} ${event.slot ?? ''}${event.generation ? `@${event.generation}` : ''}`.trim(),
      );
    },
  };
  return world;
}

export type World = Awaited<ReturnType<typeof createWorld>>;

export class FakeAgent {
  readonly launched: LaunchRequest;
  readonly client: ApiClient;
  readonly token: string;
  readonly #world: World;
  revision = '';
  version: AgentVersion | undefined = currentAgent;

  constructor(world: World, launched: LaunchRequest) {
    this.#world = world;
    this.launched = launched;
    this.token = `token-of-${launched.machine.token}`;
    this.client = world.client(this.token, () =>
      Object(this.version && { [AGENT_HEADER]: JSON.stringify(this.version) }),
    );
  }

  get id() {
    const { slot, generation } = this.launched.config;
    return { slot, generation };
  }

  async join(token = this.token, runningMs?: number) {
    const { cluster, attempt, joinSecret } = this.launched.config;
    const bytes = this.#world.host.compute.hash('sha256', new TextEncoder().encode(token));
    const tokenSha256 = [...bytes].map((byte) => byte.toString(16).padStart(2, '0')).join('');
    return this.client.join({
      params: { cluster },
      body: {
        machine: this.id,
        attempt,
        joinSecret,
        tokenSha256,
        ...(runningMs === undefined ? {} : { runningMs }),
      },
    });
  }

  async report(
    state: Report['state'] = 'serving',
    options: {
      waitMs?: number;
      events?: AgentEvent[];
      term?: number;
      ringVersion?: number;
      dead?: MachineId[];
      selfTest?: SelfTestReport;
      reputation?: Report['reputation'];
      tags?: Report['tags'];
      details?: Report['details'];
      scripts?: SelfTestReport[];
      /** Replace the fields of the report. */
      fields?: Partial<Report>;
    } = {},
  ) {
    const { cluster, attempt } = this.launched.config;
    const answer = await this.client.report({
      params: { cluster },
      body: {
        machine: this.id,
        attempt,
        state,
        lamport: 1,
        revision: this.revision,
        waitMs: options.waitMs ?? 0,
        dhtNodes: 1,
        torrents: [],
        events: options.events ?? [],
        ...(options.selfTest === undefined ? {} : { selfTest: options.selfTest }),
        reputation: options.reputation,
        tags: options.tags,
        details: options.details,
        ...(options.scripts && { scripts: options.scripts }),
        ...(options.term === undefined
          ? {}
          : {
              ring: {
                role: 'follower',
                term: options.term,
                configurationVersion: options.ringVersion ?? 1,
                dead: options.dead ?? [],
              },
            }),
        ...options.fields,
      },
    });
    this.revision = answer.revision;
    return answer;
  }

  async serve() {
    await this.join();
    await this.report('serving');
    return this;
  }

  acquire(term: number) {
    const { cluster } = this.launched.config;
    return this.client.requestLease({
      params: { cluster },
      body: { action: 'acquire', holder: this.id, term },
    });
  }

  /** With `silentMs` the cause is `silence`; otherwise it is `evidence`. */
  redeploy(slot: string, generation: number, term: number, silentMs?: number) {
    const { cluster } = this.launched.config;
    const why = silentMs === undefined ? {} : { cause: 'silence' as const, silentMs };
    return this.client.requestRedeployment({
      params: { cluster },
      body: { slot: slot as 'peer-1', generation, term, reason: 'silent', ...why },
    });
  }
}
