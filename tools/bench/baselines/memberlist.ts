/**
 * Runs HashiCorp's memberlist as a baseline for Skep's ring: LAN defaults, virtual time, 25 ms one-way
 * latency. Needs Go. Its randomness is not seeded, so results vary between runs.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TrafficFigures } from '../healing/traffic.ts';

/** Times are in ms since the fault, and are absent if the event did not happen within 300 s. */
export interface MemberlistRound {
  readonly suspectedMs?: number;
  /** When the last survivor declared the victim dead. */
  readonly agreedMs?: number;
  /** Live nodes wrongly declared dead, counted once per declaring node. */
  readonly falseDeaths: number;
  readonly atRest: TrafficFigures;
  readonly whileHealing: TrafficFigures;
}

/** Result of a run in which no node dies. */
export interface MemberlistFalsePositives {
  readonly nodeHours: number;
  readonly verdicts: number;
  readonly suspicions: number;
}

interface World {
  readonly members: number;
  /** Number of independent runs. */
  readonly rounds: number;
  /** Fraction of datagrams lost, from 0 to 1. @default 0 */
  readonly loss?: number;
}

const MAX_OUTPUT_BYTES = 64 * 1024 * 1024;

export class Memberlist {
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Builds the Go program. Returns a message instead if Go is missing or the build fails. */
  static build(): Memberlist | string {
    const { error, stdout } = spawnSync('go', ['version'], { encoding: 'utf8' });
    if (error !== undefined) return 'memberlist: skipped, Go is not installed';
    const directory = mkdtempSync(join(tmpdir(), 'skep-memberlist-'));
    const built = new Memberlist(directory);
    const { status, stderr } = spawnSync('go', ['test', '-c', '-o', built.#program, '.'], {
      cwd: join(import.meta.dirname, 'memberlist'),
      encoding: 'utf8',
    });
    if (status === 0) return built;
    built.remove();
    return `memberlist: skipped, the build failed with ${stdout.trim()}: ${stderr.trim()}`;
  }

  /** In each round, one node exits (`kill`) or is cut off from the network (`silence`). */
  runWithFault(fault: 'kill' | 'silence', world: World): MemberlistRound[] {
    return this.#run(world, ['-fault', fault]) as MemberlistRound[];
  }

  /** Runs for a total of `nodeHours` while all nodes stay alive. */
  runWithoutFaults(nodeHours: number, world: World): MemberlistFalsePositives[] {
    return this.#run(world, [
      '-fault',
      'none',
      '-node-hours',
      String(nodeHours),
    ]) as MemberlistFalsePositives[];
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }

  get #program(): string {
    return join(this.#directory, 'memberlist');
  }

  #run({ members, rounds, loss = 0 }: World, args: readonly string[]): unknown[] {
    const { status, stdout, stderr } = spawnSync(
      this.#program,
      // biome-ignore format: keep each option next to its value
      ['-test.v', '-test.timeout', '0', '-members', `${members}`, '-rounds', `${rounds}`, '-loss', `${loss}`, ...args],
      { encoding: 'utf8', maxBuffer: MAX_OUTPUT_BYTES },
    );
    if (status !== 0)
      throw new Error(`memberlist exited with ${status}: ${stderr.slice(0, 500)}\n${stdout.slice(-500)}`);
    return stdout
      .split('\n')
      .filter((line) => line.startsWith('{'))
      .map((line) => JSON.parse(line));
  }
}
