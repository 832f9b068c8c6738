/** Passes a search to a cluster's index nodes, and adds the current seeds to each result. */
import {
  formatMachineId,
  hasGroupWith,
  type NodeView,
  type SearchAnswer,
  type SearchQuery,
  type SearchResult,
} from '@skep/contract';
import { formatAddress, type Host, shuffle } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { formatMagnet } from '@skep/p2p-core/metainfo';
import { IndexError, type IndexRow, searchIndex } from '@skep/p2p-core/search';
import {
  type IndexNode,
  indexNodes,
  isServing,
  type ServingIndexNode,
} from '../decisions/agents/index-nodes.ts';
import type { ClusterState } from '../decisions/state/decision.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { Liveness } from './liveness.ts';
import { nodeViews } from './node-views.ts';

/** Time for the seeds to announce to a new index node. They are its only source if no replica has survived. */
const ANNOUNCE_MS = 5_000;
const SEEDS_PER_MAGNET = 3;

/**
 * Rejects with ProblemError `no-index`, `node-not-found`, `bad-request` or `index-unavailable`. An index node
 * that is still filling and finds nothing counts as unavailable, so an empty answer can be trusted.
 */
export async function searchCluster(
  { host, liveness }: { readonly host: Host; readonly liveness: Liveness },
  state: ClusterState,
  { q, node, page }: SearchQuery,
  now: number,
): Promise<SearchAnswer> {
  const [pageMachine, before] = page?.split(':') ?? [];
  const isNew = ({ machine }: IndexNode) => state.torrents.size > 0 && now - machine.sinceMs < ANNOUNCE_MS;
  const nodes = shuffle(host.random, nodesToAsk(state, node, pageMachine));
  // The random order spreads the load. New nodes come last, the newest at the very end.
  const rank = (each: IndexNode) => (isNew(each) ? each.machine.sinceMs : 0);
  nodes.sort((one, other) => rank(one) - rank(other));
  const addresses = nodes.map(({ address }) => address);
  const found = await searchIndex(host, addresses, q, before ? { before: Number(before) } : {}).catch(
    rethrow,
  );

  const answerer = nodes.find(({ address }) => formatAddress(address) === formatAddress(found.answeredBy))!;
  const { slot, generation } = answerer.machine;
  const isPartial = !found.isCaughtUp || isNew(answerer);
  // A block takes effect here at once, even if the index node has not received it yet.
  const rows = found.rows.filter(({ infoHash }) => !state.about.blocked?.includes(toHex(infoHash)));
  if (isPartial && rows.length === 0) throw unavailable(`${slot} is still filling its index.`);
  const live = nodeViews(state, liveness, now).filter((each) => each.state === 'serving' && !each.silent);
  return {
    results: rows.map((row) => resultOf(host, row, live)),
    answeredBy: { slot, generation },
    isPartial,
    ...(found.before !== undefined && { nextPage: `${formatMachineId(answerer.machine)}:${found.before}` }),
  };
}

/** Each replica numbers its rows differently, so all pages of a search must come from one machine. */
function nodesToAsk(state: ClusterState, slot?: string, pageMachine?: string): ServingIndexNode[] {
  const { name, spec } = state.about;
  if (hasGroupWith(spec, 'client')) {
    const detail = `The peers of ${name} run a mix of clients, which do not announce to index nodes. Search a cluster in which no group has a \`client\`.`;
    throw new ProblemError({ code: 'no-index', detail });
  }
  const all = indexNodes(state);
  if (all.length === 0) {
    const detail = `Cluster ${name} has no index nodes. Add one with \`skep nodes add --group index\`.`;
    throw new ProblemError({ code: 'no-index', detail });
  }
  const named = all.filter(({ machine }) => slot === undefined || machine.slot === slot);
  if (named.length === 0)
    throw new ProblemError({ code: 'node-not-found', detail: `${name} has no index node ${slot}.` });
  const serving = named.filter(isServing);
  if (serving.length === 0) throw unavailable(slot ? `${slot} is not serving.` : 'No index node is serving.');
  if (pageMachine === undefined) return serving;
  const owner = serving.find(({ machine }) => formatMachineId(machine) === pageMachine);
  if (owner !== undefined) return [owner];
  const detail = `Only ${pageMachine} could continue this search. Start again from the first page.`;
  throw new ProblemError({ code: 'bad-request', detail });
}

function resultOf({ random }: Host, row: IndexRow, live: readonly NodeView[]): SearchResult {
  const infoHash = toHex(row.infoHash);
  const seeds = live
    .filter(({ torrents }) => torrents.some((each) => each.infoHash === infoHash && each.state === 'seeding'))
    .flatMap(({ address, publicAddress }) =>
      address ? { ...address, host: publicAddress ?? address.host } : [],
    );
  const peers = shuffle(random, seeds).slice(0, SEEDS_PER_MAGNET);
  return {
    infoHash,
    name: row.name,
    lengthBytes: row.length,
    fileCount: row.fileCount,
    seeds: seeds.length,
    magnet: formatMagnet({ infoHash: row.infoHash, displayName: row.name, trackers: [], peers }),
  };
}

function rethrow(error: unknown): never {
  if (!(error instanceof IndexError)) throw error;
  if (error.code === 'bad-query') throw new ProblemError({ code: 'bad-request', detail: error.message });
  throw unavailable('No index node answered.');
}

function unavailable(why: string): ProblemError {
  const detail = `${why} Try again in a few seconds, or check \`skep nodes\`.`;
  return new ProblemError({ code: 'index-unavailable', detail }, { headers: { 'retry-after': '1' } });
}
