/**
 * Runs self-tests in the background, once per command id. Each check has a timeout. The service removes a
 * test's files and torrents when its command is withdrawn.
 */

import type { Command, MachineId, SelfTestCheck } from '@skep/contract';
import { formatMachineId } from '@skep/contract/cluster/identity';
import { messageOf } from '@skep/contract/unknown-values';
import type { Address, Host } from '@skep/host';
import type { Node } from '@skep/p2p-core';
import { type Trial, TrialFailure, TrialSkipped, tryWithin } from '../basics/trial.ts';
import type { Service, ServiceContext, ServiceReport } from '../ports/service.ts';
import type { DhtBootstrapService } from './dht-bootstrap.ts';
import type { RingService } from './ring.ts';
import { checkBootstraps, checkClock, checkDht, checkDisk, checkRing } from './self-test-checks.ts';
import { TestTransfer } from './self-test-transfer.ts';

export type SelfTestCommand = Extract<Command, { kind: 'self-test' }>;

export interface SelfTestComponents {
  readonly host: Host;
  readonly node: Node;
  /** Set only on bootstrap nodes. */
  readonly ring: RingService | undefined;
}

export interface SelfTestOptions {
  readonly self: MachineId;
  /** The node's data directory. Tests use its `self-test` subdirectory. */
  readonly dataDirectory: string;
  /** DHT addresses of the running bootstrap nodes. */
  readonly bootstraps: () => readonly Address[];
  /** Fetches the control API's wall time. */
  readonly controlTime: (signal: AbortSignal) => Promise<number>;
  /** Called when `report` has a new result. */
  readonly onDone: () => void;
}

type BuiltInCheck = Exclude<SelfTestCheck['name'], 'script'>;

/** Timeout of each check. The whole test must finish before the control API stops waiting for it. */
const limitsMs: Readonly<Record<BuiltInCheck, number>> = {
  ring: 8_000,
  dht: 15_000,
  transfer: 20_000,
  disk: 15_000,
  clock: 10_000,
};
export const MAX_DETAIL_LENGTH = 400;

export function createSelfTestService(
  { host, node, config, client, reportNow }: ServiceContext,
  { dht, ring }: { dht: DhtBootstrapService; ring: RingService | undefined },
): Service {
  return new SelfTestService(
    { host, node, ring },
    {
      self: { slot: config.slot, generation: config.generation },
      dataDirectory: config.dataDirectory,
      bootstraps: () => dht.addresses,
      controlTime: async (signal) => (await client().health({ signal })).wallTimeMs,
      onDone: reportNow,
    },
  );
}

export class SelfTestService implements Service {
  readonly #components: SelfTestComponents;
  readonly #options: SelfTestOptions;
  #run: Run | undefined;
  /** Cleanup of the previous run. The next run waits for it. */
  #cleaned: Promise<void> = Promise.resolve();

  constructor(components: SelfTestComponents, options: SelfTestOptions) {
    this.#components = components;
    this.#options = options;
  }

  /** Stops a test whose command was withdrawn, and starts a test for a new command. */
  apply(commands: readonly Command[]): void {
    const command = commands.find((each) => each.kind === 'self-test');
    if (command?.id === this.#run?.id) return;
    this.#end();
    if (command === undefined) return;
    const run = new Run(this.#components, this.#options, command);
    this.#run = run;
    run.start(this.#cleaned);
  }

  /** The result of the current test, once it has finished. */
  report(): Pick<ServiceReport, 'selfTest'> {
    const { id, checks } = this.#run ?? {};
    return id === undefined || checks === undefined ? {} : { selfTest: { id, checks: [...checks] } };
  }

  /** Stops the current test and waits for its cleanup. */
  async close(): Promise<void> {
    this.#end();
    await this.#cleaned;
  }

  #end(): void {
    const run = this.#run;
    this.#run = undefined;
    if (run !== undefined) this.#cleaned = run.end();
  }
}

class Run {
  readonly id: string;
  /** Set when all checks have finished. */
  checks: readonly SelfTestCheck[] | undefined;
  readonly #components: SelfTestComponents;
  readonly #options: SelfTestOptions;
  readonly #command: SelfTestCommand;
  readonly #transfer: TestTransfer;
  readonly #abort = new AbortController();
  #running: Promise<void> = Promise.resolve();

  constructor(components: SelfTestComponents, options: SelfTestOptions, command: SelfTestCommand) {
    this.id = command.id;
    this.#components = components;
    this.#options = options;
    this.#command = command;
    this.#transfer = new TestTransfer(components, {
      id: command.id,
      self: options.self,
      directory: `${this.#directory}/transfer`,
    });
  }

  start(before: Promise<void>): void {
    this.#running = before
      .then(() => this.#perform())
      // Ignore the error: `#perform` rejects only if the run was cancelled.
      .catch(() => undefined);
  }

  async end(): Promise<void> {
    this.#abort.abort(new TrialFailure('The test was cancelled.'));
    await this.#running;
    // If cleanup fails, the next test removes the remaining files.
    await this.#transfer.close().catch(() => undefined);
    await this.#components.host.files.remove(this.#root).catch(() => undefined);
  }

  /** Shared by all tests. Only one runs at a time. */
  get #root(): string {
    return `${this.#options.dataDirectory}/self-test`;
  }

  get #directory(): string {
    return `${this.#root}/${this.#command.id}`;
  }

  async #perform(): Promise<void> {
    // Remove any files that earlier tests failed to clean up.
    const cleared = this.#components.host.files.remove(this.#root);
    const seeding = this.#seed(cleared);
    const disk = this.#check('disk', async (trial) => {
      trial.awaits('the files of an earlier test to be removed');
      await trial.unlessAborted(cleared);
      return checkDisk(this.#components.host, `${this.#directory}/disk`, trial);
    });
    const checks = await Promise.all([
      this.#check('ring', (trial) => this.#ring(trial)),
      this.#check('dht', (trial) => this.#dht(trial)),
      disk.then(({ outcome }) =>
        this.#check('transfer', (trial) => this.#fetch(seeding, outcome === 'passed', trial)),
      ),
      disk,
      this.#check('clock', (trial) => checkClock(this.#components.host, this.#options.controlTime, trial)),
    ]);
    if (this.#abort.signal.aborted) return;
    this.checks = checks;
    this.#options.onDone();
  }

  /** Resolves with the error if seeding fails. */
  async #seed(cleared: Promise<void>): Promise<unknown> {
    try {
      await cleared;
      await this.#transfer.seed();
      return undefined;
    } catch (error) {
      return error;
    }
  }

  #ring(trial: Trial): Promise<string> {
    const { host, node, ring } = this.#components;
    if (ring !== undefined) return checkRing(host, ring, trial);
    return checkBootstraps(host, node.dht!, this.#options.bootstraps(), trial);
  }

  async #dht(trial: Trial): Promise<string> {
    const { host, node } = this.#components;
    this.#requirePartner();
    const label = `${this.id}/${formatMachineId(this.#options.self)}`;
    const infoHash = host.compute.hash('sha1', new TextEncoder().encode(label));
    return checkDht(node.dht!, { infoHash, listen: node.listen }, trial);
  }

  async #fetch(seeding: Promise<unknown>, hasDisk: boolean, trial: Trial): Promise<string> {
    const partner = this.#requirePartner();
    if (!hasDisk) throw new TrialSkipped('The disk check failed.');
    trial.awaits('the local test torrent to be ready');
    const failure = await trial.unlessAborted(seeding);
    if (failure !== undefined) throw failure;
    return this.#transfer.fetch(partner, trial);
  }

  #requirePartner(): NonNullable<SelfTestCommand['partner']> {
    const { partner } = this.#command;
    if (partner === undefined) throw new TrialSkipped('No other node is tested.');
    return partner;
  }

  async #check(name: BuiltInCheck, work: (trial: Trial) => Promise<string>): Promise<SelfTestCheck> {
    const { clock } = this.#components.host;
    const sinceMs = clock.now();
    const { outcome, detail } = await tryWithin(clock, limitsMs[name], this.#abort.signal, work).then(
      (measured) => ({ outcome: 'passed' as const, detail: measured }),
      (error: unknown) => ({
        outcome: error instanceof TrialSkipped ? ('skipped' as const) : ('failed' as const),
        detail: messageOf(error),
      }),
    );
    return {
      name,
      outcome,
      detail: detail.slice(0, MAX_DETAIL_LENGTH),
      tookMs: Math.round(clock.now() - sinceMs),
    };
  }
}
