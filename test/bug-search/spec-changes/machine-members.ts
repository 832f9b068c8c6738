/** The part of a model machine that concerns the members of its group. It keeps the record with the agent's real code. */
import type { MemberRun, MembershipStatus, ProgramStatus, RunProgram } from '@skep/contract';
import { HostError } from '@skep/host';
import type { MachineContext } from '../../../node-agent/src/ports/service.ts';
import type { ListedProgram } from '../../../node-agent/src/programs/node-lists.ts';
import { SavedMembership } from '../../../node-agent/src/programs/saved-membership.ts';

/** The files of a disk, by path. */
export type ModelDisk = Map<string, Uint8Array>;

/** How a command of `members` ends. Without `problem`, it succeeds. */
export type Outcome = { readonly problem?: string } | 'hangs';

const LEADER_EVERY_MS = 2_000;

/** Has only the parts that `SavedMembership` uses. */
function contextOf(disk: ModelDisk | undefined): MachineContext {
  const files = {
    read: async (path: string) => disk!.get(path) ?? Promise.reject(new HostError('not-found', path)),
    stat: async () => undefined,
    list: async () => [],
    writeAtomic: async (path: string, bytes: Uint8Array) => disk!.set(path, bytes),
  };
  const config = { diskDirectory: disk && '/disk' };
  return { host: { files }, config, reportNow: () => undefined } as unknown as MachineContext;
}

interface Commands {
  run(command: MemberRun): Outcome;
  /** Undefined while the program is down. */
  leads(): boolean | undefined;
}

export class MachineMembers {
  readonly #saved: SavedMembership;
  readonly #commands: Commands;
  #command: RunProgram | undefined;
  /** `endMs` is set once the try has begun. */
  #try: { readonly run: MemberRun; endMs?: number } | undefined;
  #result: MembershipStatus['result'];
  #answer: { readonly isLeader: boolean; readonly askedAtMs: number } | undefined;

  constructor(disk: ModelDisk | undefined, commands: Commands) {
    this.#saved = new SavedMembership(contextOf(disk), '/disk/data', () => undefined);
    this.#commands = commands;
  }

  /** The try that this machine has been given, and has not ended. */
  get openTry(): MemberRun | undefined {
    return this.#try?.run.id === this.#result?.id ? undefined : this.#try?.run;
  }

  /** `SKEP_MEMBERS` is empty for a group without `members`, because the model has no list of nodes. */
  get variables(): Record<string, string> {
    return this.#saved.variables({ nodes: [] } as unknown as ListedProgram);
  }

  async follow(command: RunProgram): Promise<void> {
    await this.#saved.follow(command);
    this.#command = command;
    const { memberRun: run } = command;
    if (run?.id !== this.#try?.run.id) this.#try = run && { run };
  }

  /** Runs the commands that are due, and returns the fields of the report. */
  act(nowMs: number): Pick<ProgramStatus, 'membership' | 'leader'> {
    this.#advanceTry(nowMs);
    const isLeader = this.#command?.leader === undefined ? undefined : this.#commands.leads();
    if (isLeader === undefined) this.#answer = undefined;
    else if (nowMs - (this.#answer?.askedAtMs ?? -Infinity) >= LEADER_EVERY_MS)
      this.#answer = { isLeader, askedAtMs: nowMs };
    return {
      membership: this.#saved.status && { ...this.#saved.status, result: this.#result },
      leader: this.#answer && { isLeader: this.#answer.isLeader, agoMs: nowMs - this.#answer.askedAtMs },
    };
  }

  #advanceTry(nowMs: number): void {
    const open = this.openTry;
    if (open === undefined) return;
    const { id, limitMs } = open;
    if (this.#try!.endMs === undefined) {
      this.#try!.endMs = nowMs + limitMs;
      const outcome = this.#commands.run(open);
      if (outcome !== 'hangs') this.#result = { id, ...outcome };
    } else if (nowMs >= this.#try!.endMs) {
      this.#result = { id, problem: `did not end within ${limitMs / 1_000} s.` };
    }
  }
}
