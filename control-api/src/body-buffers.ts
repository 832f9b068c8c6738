/**
 * Limits the memory of each machine's unfinished request bodies. A rate limit is not enough, because a
 * machine can keep bodies open for minutes.
 */
import type { MachineRow } from './decisions/rows.ts';
import { tooMany } from './problems.ts';

/** Room for eight of the largest reports, because broken connections can leave some unfinished. */
const maxBytesPerMachine = 8 * 1024 * 1024;

export class BodyBuffers {
  readonly #bytesByToken = new Map<MachineRow['tokenSha256'], number>();

  /**
   * Runs `read`, which calls `hold` for each part of one body. `hold` throws ProblemError above the limit.
   * Callers that are not machines have no limit here.
   */
  async during<T>(
    machine: MachineRow | undefined,
    read: (hold: (bytes: number) => void) => Promise<T>,
  ): Promise<T> {
    if (machine === undefined) return read(() => undefined);
    let heldBytes = 0;
    try {
      return await read((bytes) => {
        heldBytes += bytes;
        if (this.#add(machine, bytes) > maxBytesPerMachine) throw tooMany(machine);
      });
    } finally {
      this.#add(machine, -heldBytes);
    }
  }

  #add({ tokenSha256 }: MachineRow, bytes: number): number {
    const total = (this.#bytesByToken.get(tokenSha256) ?? 0) + bytes;
    if (total === 0) this.#bytesByToken.delete(tokenSha256);
    else this.#bytesByToken.set(tokenSha256, total);
    return total;
  }
}
