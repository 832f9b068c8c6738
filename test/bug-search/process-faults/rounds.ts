/**
 * Injects one fault per round into a cluster of real processes with default timeouts. Each round measures the
 * healing phases and checks the result against the process list.
 */
import type { NodeView, RedeploymentView } from '@skep/contract';
import { fromHex } from '@skep/host/bytes';
import { isAlive, type ProcessIdentity, signalProcess } from '@skep/host/process-identity';
import { lookUpThrough } from 'skep/operations/demo/lookup';
import { type Phases, type ProcessFault, phasesOf } from '../../../tools/bench/healing/processes.ts';
import { pause, until } from '../../setup/waiting.ts';
import { ChaosCluster, type Leftovers, type Spec, showsActivityOf } from './cluster.ts';
import { shareContent } from './content.ts';
import type { Random } from './random.ts';

export const roundKinds = {
  follower: 'kill -9 of a follower',
  leader: 'kill -9 of the leader',
  both: 'kill -9 of the leader and a follower together',
  majority: 'kill -9 of three of five bootstrap nodes, including the leader',
  'api-down': 'kill -9 of a bootstrap node while the control API is down',
  pause5: 'SIGSTOP of any node for 5 s, which must not cause a redeployment',
  pause60: 'SIGSTOP of a bootstrap node for 60 s, or until the launcher kills it',
  zombie:
    'SIGSTOP for 60 s of a bootstrap node that the launcher cannot kill, so it resumes after being replaced',
  cut: 'network partition of a bootstrap node until it is stopped',
} as const;
export type RoundKind = keyof typeof roundKinds;

export interface RoundResult {
  readonly victims: readonly (Phases & { readonly slot: string })[];
  /** One message per violation. Empty if the round passed. */
  readonly violations: readonly string[];
}

interface Victim extends ProcessFault {
  readonly process: ProcessIdentity;
}

const BOOTSTRAP = 5;
const PEERS = 2;
/** Raises the redeployment budgets, because a slot may be replaced in every round. */
const spec: Spec = {
  bootstrap: BOOTSTRAP,
  peers: PEERS,
  redeploymentsPerSlot: 100,
  redeploymentsPerCluster: 1_000,
};
const GRACE_MS = 6_000;
const SHORT_PAUSE_MS = 5_000;
const LONG_PAUSE_MS = 60_000;
/** Extra wait after a short pause, to catch a late redeployment. */
const AFTERMATH_MS = 2_000;
const MAX_OUTAGE_MS = 3_000;
const QUIET_MS = 1_000;
const HEALING_MS = 120_000;
const CUT_MS = 120_000;
const ZOMBIE_MS = 10_000;
const SEED_SLOT = 'peer-1';

export class ChaosRounds {
  readonly #cluster: ChaosCluster;
  readonly #kind: RoundKind;
  readonly #random: Random;
  readonly #infoHash: Uint8Array;
  /** Background task that lifts a pause or partition. */
  #faultLifted: Promise<void> = Promise.resolve();
  /** The nodes at the end of the previous round. */
  #settledNodes: NodeView[] | undefined;
  /** Wall-clock time when the control API restarted, if it was down in this round. */
  #apiBackAtMs: number | undefined;
  /**
   * For zombie rounds: the last event sequence number before SIGCONT, and how long each zombie took to exit.
   */
  #resumed: { readonly after: number; readonly exitedMs: readonly number[] } | undefined;

  private constructor(cluster: ChaosCluster, kind: RoundKind, random: Random, infoHash: Uint8Array) {
    this.#cluster = cluster;
    this.#kind = kind;
    this.#random = random;
    this.#infoHash = infoHash;
  }

  /** Starts a cluster and shares a torrent, so that DHT lookups have something to find. */
  static async start(kind: RoundKind, random: Random): Promise<ChaosRounds> {
    const cluster = await startCluster(kind);
    try {
      const content = await shareContent(cluster, {
        name: 'sought.bin',
        length: 2 ** 20,
        seedSlot: SEED_SLOT,
      });
      await until(
        'all peers to have the content',
        async () => (await cluster.nodes())?.filter(({ torrents }) => torrents[0]?.sha256).length === PEERS,
      );
      return new ChaosRounds(cluster, kind, random, fromHex(content.infoHash)!);
    } catch (error) {
      await cluster.end();
      throw error;
    }
  }

  end(): Promise<Leftovers> {
    return this.#cluster.end();
  }

  /** Runs one round. Rejects only if the cluster cannot run another. */
  async run(): Promise<RoundResult> {
    const kind = this.#kind;
    const before = this.#settledNodes ?? (await this.#settle());
    this.#settledNodes = undefined;
    this.#resumed = undefined;
    this.#apiBackAtMs = undefined;
    const known = new Set((await this.#cluster.redeployments()).map(({ id }) => id));
    const from = await this.#cluster.lastSequence();
    const leader = await this.#cluster.awaitLeader();
    const slots = this.#choose(leader.slot);
    const atMs = Date.now();
    const victims = await this.#injectFault(slots, (slot, process) => {
      const { generation } = before.find((node) => node.slot === slot)!;
      return { slot, generation, process, atMs, ...(slot === leader.slot ? { term: leader.term } : {}) };
    });
    const [lookups] = await Promise.all([kind === 'pause5' ? [] : this.#healed(victims), this.#faultLifted]);
    const after = await this.#settle();
    this.#settledNodes = after;
    const redeployments = (await this.#cluster.redeployments()).filter(({ id }) => !known.has(id));
    const events = (await this.#cluster.readEvents()).filter(({ sequence }) => sequence > from);
    const expected = kind === 'pause5' ? [] : victims;
    return {
      victims: victims.map((victim, index) => ({
        slot: victim.slot,
        ...phasesOf(victim, events, replacing(victim, redeployments), lookups[index]),
        ...(this.#apiBackAtMs === undefined ? {} : { apiMs: this.#apiBackAtMs - victim.atMs }),
        ...(this.#resumed === undefined ? {} : { zombieMs: this.#resumed.exitedMs[index]! }),
      })),
      violations: [
        ...this.#checkProcesses(after),
        ...checkReplacements(expected, redeployments, before, after),
        ...expected.flatMap(({ process, slot }) =>
          isAlive(process) ? [`${slot}: the replaced process ${process.pid} is still running`] : [],
        ),
        ...(await this.#checkZombies(victims)),
      ],
    };
  }

  // ---------------------------------------------------------------- faults

  #choose(leader: string): string[] {
    const ring = Array.from({ length: BOOTSTRAP }, (_, index) => `bootstrap-${index + 1}`);
    const followers = ring.filter((slot) => slot !== leader);
    switch (this.#kind) {
      case 'follower':
        return this.#random.pick(followers, 1);
      case 'leader':
        return [leader];
      case 'both':
        return [leader, ...this.#random.pick(followers, 1)];
      case 'majority':
        return [leader, ...this.#random.pick(followers, 2)];
      case 'pause5':
        return this.#random.pick(
          [...ring, ...Array.from({ length: PEERS }, (_, index) => `peer-${index + 1}`)],
          1,
        );
      default:
        return this.#random.pick(ring, 1);
    }
  }

  /** Injects the fault and returns its victims. */
  async #injectFault(
    slots: readonly string[],
    toVictim: (slot: string, process: ProcessIdentity) => Victim,
  ): Promise<Victim[]> {
    const cluster = this.#cluster;
    const all = (processes: readonly ProcessIdentity[]) =>
      slots.map((slot, index) => toVictim(slot, processes[index]!));
    switch (this.#kind) {
      case 'pause5': {
        const victims = all(await cluster.signalAll(slots, 'SIGSTOP'));
        await pause(SHORT_PAUSE_MS);
        for (const { process } of victims) signalProcess(process, 'SIGCONT');
        await pause(GRACE_MS - SHORT_PAUSE_MS + AFTERMATH_MS);
        return victims;
      }
      case 'pause60': {
        const victims = all(await cluster.signalAll(slots, 'SIGSTOP'));
        this.#faultLifted = this.#resume(victims);
        return victims;
      }
      case 'zombie': {
        const victims = all(await cluster.signalAll(slots, 'SIGSTOP'));
        this.#faultLifted = this.#resumeZombies(victims);
        return victims;
      }
      case 'api-down': {
        const processes = await Promise.all(slots.map((slot) => cluster.processOf(slot)));
        await cluster.killApi();
        const victims = all(processes.map((process) => process!));
        for (const { process } of victims) signalProcess(process, 'SIGKILL');
        await pause(this.#random.below(MAX_OUTAGE_MS));
        await cluster.startApi();
        this.#apiBackAtMs = Date.now();
        return victims;
      }
      case 'cut': {
        const processes = await Promise.all(slots.map((slot) => cluster.processOf(slot)));
        const victims = all(processes.map((process) => process!));
        const { id } = await cluster.api.injectFault({
          params: cluster.params,
          body: { kind: 'partition', nodes: [...slots], way: 'both', forMs: CUT_MS },
        });
        this.#faultLifted = this.#reconnect(id, victims);
        return victims;
      }
      default:
        return all(await cluster.signalAll(slots, 'SIGKILL'));
    }
  }

  /** Resumes any victims that are still alive after the long pause. */
  async #resume(victims: readonly Victim[]): Promise<void> {
    const untilMs = performance.now() + LONG_PAUSE_MS;
    while (performance.now() < untilMs && victims.some(({ process }) => isAlive(process))) await pause(100);
    for (const { process } of victims) signalProcess(process, 'SIGCONT');
  }

  /** Resumes the victims after the long pause, and waits for them to exit on their own. */
  async #resumeZombies(victims: readonly Victim[]): Promise<void> {
    await pause(LONG_PAUSE_MS);
    const after = await this.#cluster.lastSequence();
    const fromMs = performance.now();
    for (const { process } of victims) signalProcess(process, 'SIGCONT');
    const ended = victims.map(async ({ process }) => {
      await until('the zombie to exit', () => !isAlive(process), { timeoutMs: ZOMBIE_MS });
      return performance.now() - fromMs;
    });
    this.#resumed = { after, exitedMs: await Promise.all(ended) };
  }

  /**
   * Cancels the partition once the victims have exited. A partition applies to a slot, so it would otherwise
   * isolate the replacement too.
   */
  async #reconnect(fault: string, victims: readonly Victim[]): Promise<void> {
    await until('the machine to be gone', () => victims.every(({ process }) => !isAlive(process)), {
      timeoutMs: CUT_MS,
    });
    await this.#cluster.api.cancelFault({ params: { ...this.#cluster.params, fault } });
  }

  // ---------------------------------------------------------------- healing

  /** Returns the wall-clock time of the first successful lookup through each victim's replacement. */
  #healed(victims: readonly Victim[]): Promise<number[]> {
    return Promise.all(
      victims.map(async ({ slot, generation }) => {
        const isServing = async () =>
          (await this.#cluster.nodes())?.find(
            (node) => node.slot === slot && node.generation > generation && node.state === 'serving',
          );
        const options = { timeoutMs: HEALING_MS, state: () => this.#cluster.describe() };
        const { address } = await until(`${slot} to be replaced`, isServing, options);
        await this.#lookUp(address);
        return Date.now();
      }),
    );
  }

  async #lookUp(through: NodeView['address']): Promise<void> {
    const nodes = (await this.#cluster.nodes()) ?? [];
    const expected = nodes.filter(({ role }) => role === 'peer').map(({ address }) => address!);
    const signal = AbortSignal.timeout(HEALING_MS);
    await lookUpThrough(this.#cluster.host, {
      through: through!,
      infoHash: this.#infoHash,
      expected,
      signal,
    });
  }

  /** Waits until all redeployments are complete, all nodes are serving and the ring has a leader. */
  async #settle(): Promise<NodeView[]> {
    const cluster = this.#cluster;
    await until(
      'every redeployment to finish',
      async () => (await cluster.redeployments()).every(({ state }) => state === 'complete'),
      { timeoutMs: HEALING_MS, state: () => cluster.describe() },
    );
    await cluster.awaitServing();
    await cluster.awaitLeader();
    // The random delay keeps the next fault from lining up with the probe and report intervals.
    await pause(QUIET_MS + this.#random.below(QUIET_MS));
    return cluster.awaitServing();
  }

  /**
   * Checks that each zombie logged the right exit reason, and did not act in the journal after it resumed.
   */
  async #checkZombies(victims: readonly Victim[]): Promise<string[]> {
    if (this.#resumed === undefined) return [];
    const { after } = this.#resumed;
    const since = (await this.#cluster.readEvents()).filter(({ sequence }) => sequence > after);
    const violations = victims.map(async ({ slot, generation }) => {
      const name = `${slot}@${generation}`;
      const log = await this.#cluster.log(slot, generation);
      const zombieEvents = since.filter((event) => showsActivityOf({ slot, generation }, event));
      return [
        ...(log.includes('"message":"ended","reason":"over"')
          ? []
          : [`${name} did not exit with reason "over"`]),
        ...zombieEvents.map(
          (event) => `${name} affected the cluster after it was replaced: ${JSON.stringify(event)}`,
        ),
      ];
    });
    return (await Promise.all(violations)).flat();
  }

  #checkProcesses(nodes: readonly NodeView[]): string[] {
    const reported = nodes
      .map(({ slot, generation, machine }) => `${slot}@${generation} is ${machine}`)
      .sort();
    const running = this.#cluster
      .machines()
      .map(({ slot, generation, process }) => `${slot}@${generation} is ${process.pid}`)
      .sort();
    return reported.join() === running.join()
      ? []
      : [`the control API lists ${reported.join(', ')}, but the process list has ${running.join(', ')}`];
  }
}

function startCluster(kind: RoundKind): Promise<ChaosCluster> {
  // Raise `orphanMs`, after which a machine without contact to the control API exits. The zombie must exit
  // only because it was replaced.
  if (kind === 'zombie')
    return ChaosCluster.start({ ...spec, orphanMs: 300_000 }, { preload: './remote-hosts.ts' });
  return ChaosCluster.start(spec);
}

function replacing({ slot, generation }: ProcessFault, redeployments: readonly RedeploymentView[]) {
  return redeployments.find((each) => each.slot === slot && each.fromGeneration === generation);
}

/** Checks that only the victims were replaced, once each, and that the launcher confirmed their exit. */
function checkReplacements(
  victims: readonly Victim[],
  redeployments: readonly RedeploymentView[],
  before: readonly NodeView[],
  after: readonly NodeView[],
): string[] {
  const expected = victims.map(({ slot, generation }) => `${slot}@${generation}`).sort();
  const replaced = redeployments.map(({ slot, fromGeneration }) => `${slot}@${fromGeneration}`).sort();
  const violations = redeployments
    .filter(({ times }) => times.goneMs === undefined)
    .map(({ id }) => `${id} is complete, but the old machine is not confirmed gone`);
  if (expected.join() !== replaced.join()) {
    violations.push(
      `expected replacements: ${expected.join(', ') || 'none'}; actual: ${replaced.join(', ') || 'none'}`,
    );
  }
  const generations = (nodes: readonly NodeView[]) =>
    nodes.map(({ slot, generation }) => `${slot}@${generation}`).sort();
  const expectedMachines = before.map(({ slot, generation }) => {
    const isVictim = victims.some((victim) => victim.slot === slot);
    return `${slot}@${isVictim ? generation + 1 : generation}`;
  });
  if (expectedMachines.sort().join() !== generations(after).join()) {
    violations.push(
      `expected machines: ${expectedMachines.join(', ')}; actual: ${generations(after).join(', ')}`,
    );
  }
  return violations;
}
