/**
 * Golden transcripts of healing. Each file in `testdata/` has commands (`>`), comments (`#`) and the output
 * after each command. Regenerate them with `vitest run --update=all FILE`, and review the diff.
 *
 * Commands:
 * - `cluster [KEY=VALUE ...]`: create the cluster. Takes spec fields, `zones=A,B` and `instanceTypes=A,B`.
 * - `run MS`: advance time.
 * - `lead SLOT`: request the lease with the next term.
 * - `crash SLOT [EVIDENCE]`: make a machine exit.
 * - `mute SLOT`, `unmute SLOT`: stop or resume its reports.
 * - `suspect SLOT`, `clear SLOT`: start or end its silence in the ring.
 * - `boots-in MS`: set the boot time of new machines.
 * - `fail TIMES`: make launches fail with an unknown outcome.
 * - `full PLACEMENT`, `room PLACEMENT`: remove or restore capacity.
 * - `cancel REDEPLOYMENT`, `redeploy SLOT`: send an operator request.
 * - `restart MS`: restart the control API with this downtime.
 * - `show`: list the redeployments, and the nodes that are not serving.
 *
 * Machines join, serve and report automatically. Every second the leader renews its lease, and requests
 * replacements for machines that are dead or have been silent for the grace period of 6 s.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ApiError, type ReportAnswer } from '@skep/contract';
import { afterEach, expect, it } from 'vitest';
import type { LaunchRequest } from '../ports/launcher.ts';
import { ADMIN_TOKEN, createWorld, FakeAgent, VIEWER_TOKEN, type World } from '../testing/world.ts';

const directory = fileURLToPath(new URL('testdata/', import.meta.url));
const STEP_MS = 50;
const EVERY_MS = 1_000;
const GRACE_MS = 6_000;
const params = { cluster: 'bees' };

interface Actor {
  readonly agent: FakeAgent;
  readonly bornMs: number;
  readonly bootedMs: number;
  joined: boolean;
  nextReportMs: number;
  /** The dead machines listed in its last `apply-deaths` command. */
  deaths: readonly (readonly [slot: string, generation: number])[];
}

class Player {
  readonly #world: World;
  readonly #actors = new Map<string, Actor>();
  readonly #mute = new Set<string>();
  readonly #silent = new Map<string, { readonly generation: number; readonly sinceMs: number }>();
  #leader: string | undefined;
  #term = 0;
  #nextAskMs = 0;
  #bootMs = 300;
  #sequence = 0;

  constructor(world: World) {
    this.#world = world;
  }

  async runCommand(command: string, words: readonly string[]): Promise<string[]> {
    const [first = '', ...rest] = words;
    const { launcher } = this.#world;
    switch (command) {
      case 'cluster':
        await this.#create(words);
        return [];
      case 'run':
        await this.#run(Number(first));
        break;
      case 'lead':
        this.#leader = first;
        this.#term += 1;
        await this.#actAsLeader();
        break;
      case 'crash':
        launcher.crash(launcher.living(first)!.machine, rest.join(' ') || 'killed by SIGKILL');
        if (this.#leader === first) this.#leader = undefined;
        break;
      case 'mute':
        this.#mute.add(first);
        break;
      case 'unmute':
        this.#mute.delete(first);
        break;
      case 'suspect':
        this.#silent.set(first, await this.#silenceOf(first));
        break;
      case 'clear':
        this.#silent.delete(first);
        break;
      case 'boots-in':
        this.#bootMs = Number(first);
        break;
      case 'fail':
        launcher.failures = Number(first);
        break;
      case 'full':
        launcher.full.add(words.join(' '));
        break;
      case 'room':
        launcher.full.delete(words.join(' '));
        break;
      case 'restart':
        await this.#world.restart(Number(first));
        break;
      case 'cancel': {
        const redeployment = first;
        return [
          await this.#asAdmin((api) => api.cancelRedeployment({ params: { ...params, redeployment } })),
        ];
      }
      case 'redeploy': {
        const slot = first as 'peer-1';
        return [await this.#asAdmin((api) => api.redeployNode({ params: { ...params, slot } }))];
      }
      case 'show':
        return this.#show();
      default:
        throw new Error(`no such command: ${command}`);
    }
    return this.#newEvents();
  }

  get #nowMs(): number {
    return this.#world.host.clock.wallTime();
  }

  async #create(words: readonly string[]): Promise<void> {
    const spec: Record<string, unknown> = { name: 'bees', bootstrap: 3, peers: 1 };
    for (const word of words) {
      const [key, value] = word.split('=') as [string, string];
      if (key !== 'zones' && key !== 'instanceTypes') spec[key] = Number(value);
      else spec.placement = { ...(spec.placement as object), [key]: value.split(',') };
    }
    Object.assign(this.#world.launcher, { abilities: { placesMachines: true } });
    await this.#world.client(ADMIN_TOKEN).createCluster({ body: spec as { name: string } });
    await this.#run(1_000);
    await this.#newEvents();
  }

  async #run(forMs: number): Promise<void> {
    for (let leftMs = forMs; leftMs > 0; leftMs -= STEP_MS) {
      await this.#world.advance(Math.min(STEP_MS, leftMs));
      for (const { alive, request } of [...this.#world.launcher.machines.values()]) {
        if (alive) await this.#act(request);
      }
      if (this.#leader === undefined || this.#nowMs < this.#nextAskMs) continue;
      this.#nextAskMs = this.#nowMs + EVERY_MS;
      await this.#actAsLeader();
    }
    await this.#world.advance(0);
  }

  async #act(launched: LaunchRequest): Promise<void> {
    const { token } = launched.machine;
    const actor = this.#actors.get(token) ?? {
      agent: new FakeAgent(this.#world, launched),
      bornMs: this.#nowMs,
      bootedMs: this.#nowMs + this.#bootMs,
      joined: false,
      nextReportMs: 0,
      deaths: [],
    };
    this.#actors.set(token, actor);
    if (this.#nowMs < actor.bootedMs || this.#nowMs < actor.nextReportMs) return;
    if (this.#mute.has(actor.agent.id.slot)) return;
    actor.nextReportMs = this.#nowMs + EVERY_MS;
    try {
      if (!actor.joined) await actor.agent.join(undefined, this.#nowMs - actor.bornMs);
      const { commands } = await actor.agent.report(actor.joined ? 'serving' : 'joined');
      if (!actor.joined) actor.nextReportMs = this.#nowMs + STEP_MS;
      actor.joined = true;
      if (commands !== undefined) this.#apply(actor, commands);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#world.launcher.crash(launched.machine, 'exit code 0');
    }
  }

  #apply(actor: Actor, commands: NonNullable<ReportAnswer['commands']>): void {
    for (const command of commands) {
      if (command.kind === 'stop') this.#world.launcher.crash(actor.agent.launched.machine, 'exit code 0');
      if (command.kind !== 'apply-deaths') continue;
      actor.deaths = command.deaths.map(({ machine }) => [machine.slot, machine.generation] as const);
    }
  }

  /** Renews the lease and requests redeployments. */
  async #actAsLeader(): Promise<void> {
    const launched = this.#world.launcher.living(this.#leader!);
    const leader = launched && this.#actors.get(launched.machine.token);
    if (leader === undefined) return;
    await leader.agent.acquire(this.#term);
    const ask = (slot: string, generation: number, silentMs?: number) =>
      leader.agent.redeploy(slot, generation, this.#term, silentMs).catch((error) => {
        if (!(error instanceof ApiError)) throw error;
      });
    for (const [slot, generation] of leader.deaths) await ask(slot, generation);
    for (const [slot, { generation, sinceMs }] of this.#silent) {
      if ((await this.#silenceOf(slot)).generation !== generation) this.#silent.delete(slot);
      else if (this.#nowMs - sinceMs >= GRACE_MS) await ask(slot, generation, this.#nowMs - sinceMs);
    }
  }

  async #silenceOf(slot: string) {
    const { generation } = await this.#world.node('bees', slot);
    return { generation, sinceMs: this.#nowMs };
  }

  async #asAdmin(
    call: (api: ReturnType<World['client']>) => Promise<{ id: string; state: string }>,
  ): Promise<string> {
    try {
      const { id, state } = await call(this.#world.client(ADMIN_TOKEN));
      return `       ${id} ${state}`;
    } catch (error) {
      return `       ${(error as ApiError).problem!.code}: ${(error as ApiError).problem!.detail}`;
    }
  }

  /** Formats the journal events since the previous call. */
  async #newEvents(): Promise<string[]> {
    const query = { after: this.#sequence, limit: 1_000 };
    const events = await this.#world.client(VIEWER_TOKEN).listEvents({ params, query });
    this.#sequence = events.at(-1)?.sequence ?? this.#sequence;
    return events.map(({ kind, slot, generation, data }) => {
      const about = slot === undefined ? '' : ` ${slot}@${generation}`;
      const details = Object.entries(data).filter(([key]) => key !== 'tookMs');
      return `  ${kind}${about}${details.map(([key, value]) => ` ${key}=${value}`).join('')}`;
    });
  }

  /** Lists redeployments with their milestones, oldest first, then the nodes that are not serving. */
  async #show(): Promise<string[]> {
    const redeployments = await this.#world.client(VIEWER_TOKEN).listRedeployments({ params });
    const nodes = await this.#world.nodes('bees');
    return [
      ...redeployments.reverse().map(({ id, state, cause, attempts, times }) => {
        const steps = Object.keys(times).map((key) => key.replace(/Ms$/, ''));
        return `       ${id} ${state}, ${cause}, attempt ${attempts}: ${steps.join(' ')}`;
      }),
      ...nodes
        .filter(({ state }) => state !== 'serving')
        .map(({ slot, generation, state, held, reason }) =>
          [`       ${slot}@${generation} ${state}`, held && 'held', reason].filter(Boolean).join(', '),
        ),
    ];
  }
}

let world: World | undefined;
afterEach(async () => {
  if (world !== undefined) await Promise.all([world.api.stop(), world.advance(2_000)]);
});

for (const name of readdirSync(directory)) {
  it(`matches ${name}`, async () => {
    const path = `${directory}${name}`;
    const script = readFileSync(path, 'utf8')
      .split('\n')
      .filter((line) => /^[>#]/.test(line));
    world = await createWorld(1);
    const player = new Player(world);
    const lines: string[] = [];
    for (const line of script) {
      lines.push(line);
      if (line.startsWith('#')) continue;
      const [command, ...words] = line.slice(1).trim().split(/\s+/);
      lines.push(...(await player.runCommand(command!, words)));
    }
    await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot(path);
  });
}
