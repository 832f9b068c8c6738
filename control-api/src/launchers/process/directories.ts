/**
 * The directory layout of the process launcher, below `<root>/<cluster uid>/<slot>/`:
 * - `data/` holds the slot's data. It is kept across generations, so that a replaced peer can resume. A program with a
 *   disk uses that instead. See disks.ts.
 * - `<generation>.<attempt>/` holds one machine's `agent.json`, `agent.log` and `machine.json`.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ProcessIdentity } from '@skep/host/process-identity';

export interface MachineName {
  readonly clusterUid: string;
  readonly slot: string;
  readonly generation: number;
  readonly attempt: number;
}

/** The places in which a slot's files can be. */
export interface DataPlaces {
  readonly own: string;
  /** A link to `own`. A program may put a Unix socket there, whose path can have only about 100 bytes. */
  readonly link: string;
  /** Replaces `own` for a program with its own user, which could not follow a link into the launcher's private directory. */
  readonly ofUser: string;
}

/** The state of a token's `machine.json`. */
export type Claim = 'none' | 'called-off' | 'unreadable' | ProcessIdentity;

const shortName = ({ clusterUid, slot }: Pick<MachineName, 'clusterUid' | 'slot'>) =>
  `skep-${clusterUid.slice(0, 8)}-${slot}`;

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

  /** The files of a slot without a disk. They end with the cluster. */
  data(machine: Pick<MachineName, 'clusterUid' | 'slot'>): DataPlaces {
    const link = `/tmp/${shortName(machine)}`;
    return { own: join(this.slot(machine), 'data'), link, ofUser: link };
  }

  /** The folder in memory for the secrets of a program. */
  secrets(machine: Pick<MachineName, 'clusterUid' | 'slot'>): string {
    return `/dev/shm/${shortName(machine)}`;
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

  readClaim(machine: MachineName): Claim {
    let text: string;
    try {
      text = readFileSync(this.claim(machine), 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 'none';
      throw error;
    }
    try {
      const { pid, startTime, calledOff } = JSON.parse(text) as Record<string, unknown>;
      if (calledOff === true) return 'called-off';
      if (Number.isSafeInteger(pid) && Number(pid) > 1)
        return { pid: Number(pid), startTime: String(startTime) };
    } catch {
      // The file is only partly written.
    }
    return 'unreadable';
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

/** The names in a folder, which may be missing. */
export function entries(path: string): string[] {
  try {
    return readdirSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
