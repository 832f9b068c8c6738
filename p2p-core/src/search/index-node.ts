/** An index node serves one replica of the index over HTTP, and pulls changes from its partners. */
import type { Address, Host, Timer } from '@skep/host';
import { memoryBudget } from '@skep/host/memory-budget';
import { rethrowBugs } from './errors.ts';
import type { Progress } from './messages.ts';
import { Quota } from './quota.ts';
import { Replication } from './replication.ts';
import { createHandler } from './routes.ts';
import { type IndexStoreOptions, openIndexStore } from './store.ts';

const SWEEP_CHECK_MS = 1_000;

export interface IndexNodeOptions extends IndexStoreOptions {
  /** The TCP address to listen on. Port 0 picks a free port. */
  readonly listen: Address;
  /** The database file. */
  readonly path: string;
  /** The memory that the process may use. It limits connections and uploads. @default 512 MiB */
  readonly memoryBytes?: number | undefined;
}

export interface IndexStats extends Progress {
  /** Number of torrents, including blocked ones. */
  readonly rows: number;
}

export interface IndexNode {
  /** The listen address, with the port that was actually bound. */
  readonly listen: Address;
  /** Names the other replicas, whose rows this node trusts. A sole node needs an empty list to count as caught up. */
  setPartners(addresses: readonly Address[]): void;
  /** Names the IP addresses that may add any number of torrents, or of the hex `infoHashes` if given. */
  setExempt(hosts: readonly string[], infoHashes?: readonly string[]): void;
  /** Replaces the list of torrents that this node hides from searches. Rejects with HostError if the disk fails. */
  setBlocked(infoHashes: readonly Uint8Array[]): Promise<void>;
  stats(): IndexStats;
  close(): Promise<void>;
}

/** Starts an index node. Rejects with HostError if the port is taken or the database does not open. */
export async function startIndexNode(
  { host }: { host: Host },
  options: IndexNodeOptions,
): Promise<IndexNode> {
  const store = await openIndexStore(host, options.path, options);
  const replication = new Replication({ host, store });
  const budget = memoryBudget(options.memoryBytes);
  const quota = new Quota(host.clock, budget.indexUploads);
  const handler = createHandler({ host, store, quota, progress: replication });
  const server = await host.http
    .serve(options.listen, handler, { maxConnections: budget.indexConnections })
    .catch(async (error) => {
      await store.close();
      throw error;
    });

  let isClosed = false;
  let timer: Timer | undefined;
  async function sweep(): Promise<void> {
    await store.sweepIfDue().catch(rethrowBugs);
    if (!isClosed) timer = host.clock.setTimer(SWEEP_CHECK_MS, () => void sweep());
  }
  // Sweep before the first pull, so that the node does not count as caught up with rows that it then deletes.
  await sweep();

  return {
    listen: server.local,
    setPartners: (addresses) => replication.setPartners(addresses),
    setExempt(hosts, infoHashes) {
      quota.exemptTorrents = infoHashes && new Set(infoHashes);
      quota.exempt = new Set(hosts);
    },
    setBlocked: (infoHashes) => store.setBlocked(infoHashes),
    stats: () => ({ rows: store.rowCount, isCaughtUp: replication.isCaughtUp }),
    async close() {
      isClosed = true;
      timer?.cancel();
      replication.close();
      await server.close();
      await store.close();
    },
  };
}
