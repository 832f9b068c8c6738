/**
 * The directory layout of the process launcher, below `<root>/<cluster uid>/<slot>/`:
 * - `data/` holds the slot's data. It is kept across generations, so that a replaced peer can resume.
 * - `<generation>.<attempt>/` holds one machine's `agent.json`, `agent.log` and `machine.json`.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

export interface MachineName {
  readonly clusterUid: string;
  readonly slot: string;
  readonly generation: number;
  readonly attempt: number;
}

export class ProcessDirectories {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  cluster(clusterUid: string): string {
    return join(this.#root, clusterUid);
  }

  /** The files of the processes that a cluster's namespaces share. */
  network(clusterUid: string): string {
    return join(this.cluster(clusterUid), 'network');
  }

  slot({ clusterUid, slot }: Pick<MachineName, 'clusterUid' | 'slot'>): string {
    return join(this.#root, clusterUid, slot);
  }

  data(machine: Pick<MachineName, 'clusterUid' | 'slot'>): string {
    return join(this.slot(machine), 'data');
  }

  /** A link to `data`. A program may put a Unix socket there, whose path can have only about 100 bytes. */
  shortData({ clusterUid, slot }: Pick<MachineName, 'clusterUid' | 'slot'>): string {
    return `/tmp/skep-${clusterUid.slice(0, 8)}-${slot}`;
  }

  /**
   * Replaces `data` for a program with its own user, which could not follow a link into the launcher's private directory.
   * A reboot may empty /tmp, so a disk needs another place. Only root can switch users, and root can write there.
   */
  userData(machine: Pick<MachineName, 'clusterUid' | 'slot'>, isDisk: boolean): string {
    const path = this.shortData(machine);
    return isDisk ? path.replace('/tmp/', '/var/lib/') : path;
  }

  /** The folder in memory for the secrets of a program. */
  secrets(machine: Pick<MachineName, 'clusterUid' | 'slot'>): string {
    return this.shortData(machine).replace('/tmp/', '/dev/shm/');
  }

  /** All places in which a slot's files can be. */
  allData(machine: Pick<MachineName, 'clusterUid' | 'slot'>): string[] {
    return [this.shortData(machine), this.userData(machine, true), this.data(machine), this.secrets(machine)];
  }

  machine(machine: MachineName): string {
    return join(this.slot(machine), `${machine.generation}.${machine.attempt}`);
  }

  config(machine: MachineName): string {
    return join(this.machine(machine), 'agent.json');
  }

  log(machine: MachineName): string {
    return join(this.machine(machine), 'agent.log');
  }

  /**
   * The claim file is created only once: by the machine's process, or by the launcher to cancel the launch.
   */
  claim(machine: MachineName): string {
    return join(this.machine(machine), 'machine.json');
  }

  /** Lists every machine that has a directory, including dead ones. */
  machines(clusterUid?: string): MachineName[] {
    const clusters = clusterUid === undefined ? entries(this.#root) : [clusterUid];
    return clusters.flatMap((uid) =>
      entries(this.cluster(uid)).flatMap((slot) =>
        entries(this.slot({ clusterUid: uid, slot })).flatMap((name) => {
          const [, generation, attempt] = /^(\d+)\.(\d+)$/.exec(name) ?? [];
          return attempt === undefined
            ? []
            : [{ clusterUid: uid, slot, generation: Number(generation), attempt: Number(attempt) }];
        }),
      ),
    );
  }
}

function entries(path: string): string[] {
  try {
    return readdirSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
