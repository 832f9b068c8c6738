/** A simulated machine that runs an index node, with the means to damage it and to look inside. */

import type { Address, Database, Host, SqlStatement } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { ShapedHost } from '@skep/host/shaped';
import { type IndexNode, startIndexNode } from '@skep/p2p-core/search';
import type { SimHost } from '@skep/sim';
import { partsOf } from '../../../sim/src/cluster/watched-host.ts';
import { PATH, withDatabase } from './world.ts';

interface ReplicaOptions {
  readonly listen: Address;
  readonly partners: readonly Address[];
  readonly decorate: (host: Host) => Host;
}

export class Replica {
  host: SimHost;
  /** Set while the index node runs. */
  running: { node: IndexNode; shaped: ShapedHost } | undefined;
  /** Added to both clocks, as if the machine had been suspended. */
  sleptMs = 0;
  /** Each `uid:number` that has named two torrents. */
  readonly reusedNumbers = new Set<string>();
  readonly #options: ReplicaOptions;
  readonly #numbered = new Map<string, string>();
  #database: Database | undefined;
  /** The statements that created the database, up to the first crash. */
  #backup: (readonly SqlStatement[])[] = [];
  #toRestore: readonly SqlStatement[] | undefined;

  constructor(host: SimHost, options: ReplicaOptions) {
    this.host = host;
    this.#options = options;
  }

  /** Starts a new process, and rejects if its index node cannot start. */
  async start(): Promise<void> {
    this.host = this.host.restart();
    const { host } = this;
    const { listen, partners, decorate } = this.#options;
    if (this.#toRestore !== undefined) {
      host.disk.erase();
      const database = await host.databases.open(PATH);
      await database.write(this.#toRestore);
      database.close();
      this.#toRestore = undefined;
    }
    const clock: Host['clock'] = {
      now: () => host.clock.now() + this.sleptMs,
      wallTime: () => host.clock.wallTime() + this.sleptMs,
      setTimer: (...timer) => host.clock.setTimer(...timer),
    };
    const shaped = new ShapedHost(withDatabase(host, (database) => this.#watch(database)));
    const parts = { ...partsOf(host), clock, databases: shaped.databases };
    const node = await startIndexNode({ host: decorate(parts) }, { listen, path: PATH });
    node.setPartners(partners);
    this.running = { node, shaped };
  }

  crash(kind: 'process' | 'machine'): void {
    this.host.crash({ kind });
    this.running = undefined;
  }

  /** Cuts the power. The next start finds this share of the first process's commits; 0 is an empty disk. */
  restore(share: number): void {
    this.crash('machine');
    this.#toRestore = this.#backup.slice(0, Math.floor(this.#backup.length * share)).flat();
  }

  /** The names of the torrents on disk. */
  names(): Set<string> {
    return new Set(this.#database!.read('SELECT name FROM torrents').map(({ name }) => String(name)));
  }

  #watch(database: Database): Partial<Database> {
    const isFirst = this.#database === undefined;
    this.#database = database;
    return {
      write: async (statements) => {
        await database.write(statements);
        if (isFirst) this.#backup.push(statements);
        const uid = statements.find(([sql]) => sql.includes('INTO uids'))?.[1];
        if (uid === undefined) return;
        for (const { change, hash } of database.read('SELECT change, hash FROM torrents')) {
          const [key, hex] = [`${uid}:${change}`, toHex(hash as Uint8Array)];
          if ((this.#numbered.get(key) ?? hex) !== hex) this.reusedNumbers.add(key);
          this.#numbered.set(key, hex);
        }
      },
    };
  }
}
