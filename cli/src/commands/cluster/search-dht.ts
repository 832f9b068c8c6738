/** `skep torrent search --dht`: crawls the DHT into a temporary index and searches that. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { countOf } from '@skep/contract/words';
import { type Address, formatAddress } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { createNode } from '@skep/p2p-core';
import { formatMagnet } from '@skep/p2p-core/metainfo';
import {
  type CrawlOptions,
  type CrawlResult,
  crawlDht,
  IndexError,
  type IndexRow,
  type IndexStore,
  openIndexStore,
  parseQuery,
} from '@skep/p2p-core/search';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { bootstrapNodes } from '../../operations/torrent/open-node.ts';
import { checkNames } from '../../operations/torrent/torrent-source.ts';
import { type FoundTorrent, printResults } from './search-results.ts';

export interface DhtSearchFlags {
  readonly dhtBootstrap?: readonly Address[];
  /** In seconds. */
  /** Milliseconds. */
  readonly timeout: number;
}

/** Prints the matches. An interrupt ends the crawl, and the matches so far are still printed. */
export async function searchDht(context: Context, words: string[], flags: DhtSearchFlags): Promise<void> {
  const { output, interrupts } = context;
  const query = words.join(' ');
  checkQuery(query);
  await withTemporaryStore(context, async (store) => {
    const peers = new Map<string, Address>();
    const dht = await crawl(context, flags, (info, peer) => {
      peers.set(toHex(info.infoHash), peer);
      return store.add([info]);
    });
    const results = allMatches(store, query).map((row) => resultOf(row, peers.get(toHex(row.infoHash))!));
    output.note(
      `Asked ${countOf(dht.nodes, 'node')} and read ${dht.torrents} of ${countOf(dht.infoHashes, 'torrent')}.`,
    );
    output.result({ results, isPartial: true, dht });
    printResults(output, results);
    interrupts.signal.throwIfAborted();
    if (!dht.isFinished) output.note('The time ran out. To see more of the DHT, increase --timeout.');
  });
}

/** Rejects a bad query before the user has waited for a crawl. */
function checkQuery(query: string): void {
  try {
    parseQuery(query);
  } catch (error) {
    throw error instanceof IndexError ? new CliError(error.code, exitCodes.usage, error.message) : error;
  }
}

async function crawl(
  context: Context,
  flags: DhtSearchFlags,
  onTorrent: CrawlOptions['onTorrent'],
): Promise<CrawlResult> {
  const { host, env, output } = context;
  const { signal } = context.interrupts;
  const bootstrap = bootstrapNodes(env, flags);
  if (bootstrap.length === 0)
    throw usageError('SKEP_OFFLINE disables the public DHT. Name a node with --dht-bootstrap.');
  checkNames(context, flags.dhtBootstrap, '--dht-bootstrap');
  output.note(
    `Searching the DHT for up to ${flags.timeout / 1_000} s. This is slower than an index node and sees fewer torrents.`,
  );
  const node = await createNode(
    { host },
    { listen: { host: '0.0.0.0', port: 0 }, dht: { bootstrap, readOnly: true } },
  );
  try {
    const dht = node.dht!;
    const result = await crawlDht({ host, dht }, { limitMs: flags.timeout, onTorrent, signal });
    if (result.nodes > 0 || dht.stats().nodes > 0 || signal.aborted) return result;
    const tried = bootstrap.map(formatAddress).join(', ');
    throw new CliError(
      'unreachable',
      exitCodes.unreachable,
      `No DHT node answered at ${tried}. Check --dht-bootstrap, and that your network allows UDP.`,
    );
  } finally {
    await node.close();
  }
}

/** A store that outlived the search would mix the torrents of different DHTs. */
async function withTemporaryStore(
  { host }: Context,
  use: (store: IndexStore) => Promise<void>,
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'skep-search-'));
  try {
    const store = await openIndexStore(host, join(folder, 'index'));
    await use(store).finally(() => store.close());
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Reads every page, because a second search would need a new crawl. */
function allMatches(store: IndexStore, query: string): IndexRow[] {
  let page = store.search(query);
  const rows = [...page.rows];
  while (page.before !== undefined) {
    page = store.search(query, page.before);
    rows.push(...page.rows);
  }
  return rows.sort((left, right) => left.name.localeCompare(right.name));
}

/** The magnet names the peer that sent the metadata, so `skep get` needs no --dht-bootstrap. */
function resultOf({ infoHash, name, length, fileCount }: IndexRow, peer: Address): FoundTorrent {
  const magnet = formatMagnet({ infoHash, displayName: name, trackers: [], peers: [peer] });
  return { infoHash: toHex(infoHash), name, lengthBytes: length, fileCount, magnet };
}
