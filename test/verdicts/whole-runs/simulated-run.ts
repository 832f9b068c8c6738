/**
 * Performs a run of programs in simulated time. The control API, the agents and the experiment are Skep's real code. Only the
 * processes and the kernel of each node follow a script, which is in scripted-store.ts.
 */
import { type ApiClient, createApiClient, type RunRecord, runnerAbilities } from '@skep/contract';
import { createControlApi, MemoryStore } from '@skep/control-api';
import { MemoryLauncher } from '@skep/control-api/testing';
import { planStudy, runExperiment } from '@skep/experiments';
import { createLog, startAgent } from '@skep/node-agent';
import { type SimHost, SimWorld } from '@skep/sim';
import { vi } from 'vitest';
import {
  type LaunchRequest,
  type MachineRef,
  withSlotHost,
} from '../../../control-api/src/ports/launcher.ts';
import { type Bug, ScriptedStore } from './scripted-store.ts';

const API = { host: '10.0.0.1', port: 7700 };
const baseUrl = `http://${API.host}:${API.port}`;
const token = 'admin-token-of-the-simulation';

class AgentLauncher extends MemoryLauncher {
  readonly abilities = runnerAbilities.process;
  readonly #world: SimWorld;
  readonly #store: ScriptedStore;
  readonly #hosts = new Map<string, SimHost>();
  #addresses = 0;

  constructor(world: SimWorld, store: ScriptedStore) {
    super();
    this.#world = world;
    this.#store = store;
    this.watch(({ machine }) => {
      this.#hosts.get(machine.token)?.crash();
      store.nodes.delete(machine.slot);
    });
  }

  override async allocate(count: number) {
    return Array.from({ length: count }, () => {
      this.#addresses += 1;
      return { listen: { host: `10.1.0.${this.#addresses}`, port: 6881 }, ringPort: 6882, healthPort: 6883 };
    });
  }

  override async launch(request: LaunchRequest) {
    const { machine } = request;
    const config = { ...withSlotHost(request.config), dataDirectory: '/data' };
    const host = this.#world.createHost({ address: config.listen.host });
    this.#hosts.set(machine.token, host);
    const parts = this.#store.addNode(machine.slot, host);
    const agent = await startAgent({ host, log: createLog(host.clock, () => undefined), parts }, config);
    void agent.ended.then(() => this.#end(machine));
    return super.launch(request);
  }

  #end(machine: MachineRef): void {
    if (this.machines.get(machine.token)!.alive) this.crash(machine, 'exit code 0');
  }
}

/** The text of a scenario with these fields. Its group `store` has four nodes. */
export function storeScenario(fields: object): string {
  const cluster = { groups: { store: { count: 4, command: 'store', ready: { log: 'listening' } } } };
  return JSON.stringify({ name: 'store', cluster, ...fields });
}

interface Variations {
  /** See `ScenarioPlan`. */
  readonly mayGuess?: boolean | undefined;
  /** Replaces calls of the control API. */
  readonly calls?: Partial<ApiClient>;
}

/** Runs a `storeScenario`, in which store-2 has the bug. */
export async function simulatedRun(
  fields: object,
  bug?: Bug,
  { mayGuess, calls }: Variations = {},
): Promise<RunRecord> {
  const options = { seed: '1', runner: 'process', version: '1' };
  const { plan } = planStudy(storeScenario(fields), options).variants[0]!;
  if (mayGuess) plan.mayGuess = true;
  const world = new SimWorld({ seed: 1, guard: false, network: { latencyMs: 1 } });
  const host = world.createHost({ address: API.host });
  const store = new ScriptedStore(bug);

  async function perform(): Promise<RunRecord> {
    const rows = new MemoryStore();
    const control = await createControlApi(
      { host, store: rows, journal: rows, launcher: new AgentLauncher(world, store) },
      { adminToken: token, version: '1', baseUrl: () => baseUrl, masterSecret: new Uint8Array(32) },
    );
    await control.start();
    await host.http.serve(API, control.handler);
    const { clock, compute, http } = world.createHost({ address: '10.0.0.2' });
    const api = createApiClient({ baseUrl, token, fetch: (url, init) => http.fetch(url, init) });
    const listener = { onEvent() {}, onSample() {}, onProgress() {} };
    const content = { make: () => Promise.reject(new Error('Programs have no content.')) };
    const { signal } = new AbortController();
    return runExperiment(
      plan,
      { api: { ...api, ...calls }, clock, compute, listener, content },
      { ...options, cluster: 'run', ephemeral: false, signal },
    );
  }

  let hasEnded = false;
  const run = perform().finally(() => {
    hasEnded = true;
  });
  while (!hasEnded) {
    // Each agent imports a module with its first commands. That takes real time, so the world must wait.
    const { configured } = store;
    await world.run({ until: () => hasEnded || store.configured > configured });
    await vi.dynamicImportSettled();
  }
  return run;
}
