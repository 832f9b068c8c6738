/**
 * A lasting cluster has a past, and other users. This file keeps both out of a run: the run gets a client of the control API through
 * which the cluster looks new, and which marks all that the run adds. `endRun` of the control API removes that again.
 */
import {
  type ApiClient,
  type ClusterEvent,
  type ClusterView,
  type Fault,
  faultKinds,
  formatMachineId,
  type NodeView,
} from '@skep/contract';
import type { Random } from '@skep/host';
import { toHex } from '@skep/host/bytes';

export interface EnteredCluster {
  readonly api: ApiClient;
  /** See `RunKey`. */
  readonly runKey: string;
}

/** The workload's first adds and its last reads can lie outside the run's limit. */
const WORKLOAD_MARGIN_MS = 120_000;

/** Begins a run on the cluster. The caller must call `endRun`, also if this rejects. */
export async function enterCluster(
  api: ApiClient,
  {
    cluster,
    limitMs,
    random,
  }: { readonly cluster: string; readonly limitMs: number; readonly random: Random },
): Promise<EnteredCluster> {
  const runKey = toHex(random.bytes(4));
  const { sequence: start } = await api.beginRun({ params: { cluster }, body: { runKey } });
  const query = { runKey };
  const ownTorrents = new Set<string>();
  const killed = new Set<string>();

  /** Counters and histograms of the nodes include the past. */
  const ownPartOf = ({ torrents, program, ...node }: NodeView): NodeView => ({
    ...node,
    torrents: torrents.filter(({ infoHash }) => ownTorrents.has(infoHash)),
    ...(program && { program: { ...program, observed: undefined } }),
  });

  function renumbered(event: ClusterEvent): ClusterEvent {
    const sequence = event.sequence - start;
    // The workload of the previous run may still send its last lines.
    if (event.kind === 'workload-history' && event.data.runKey !== runKey)
      return { ...event, sequence, data: { text: '' } };
    if (event.kind !== 'fault-injected' || event.data.runKey === runKey) return { ...event, sequence };
    return { ...event, sequence, data: { ...event.data, runKey: undefined } };
  }

  async function requireOtherHolders(fault: Fault): Promise<void> {
    const { nodes } = await api.getCluster({ params: { cluster } });
    const living = nodes.filter((node) => !killed.has(formatMachineId(node)));
    const hit = living.filter(({ slot }) => fault.nodes.includes(slot));
    const kept = seededBy(living.filter((node) => !hit.includes(node))).union(ownTorrents);
    const [endangered] = seededBy(hit).difference(kept);
    if (endangered !== undefined)
      throw new Error(`it could destroy the last copy of torrent ${endangered}. Name other nodes.`);
    for (const node of hit) killed.add(formatMachineId(node));
  }

  const calls: Partial<ApiClient> = {
    async getCluster(request): Promise<ClusterView> {
      const view = await api.getCluster(request);
      return { ...view, nodes: view.nodes.map(ownPartOf) };
    },
    async listEvents({ params, query: { after = 0, limit } = {} }) {
      const events = await api.listEvents({ params, query: { after: start + Number(after), limit } });
      return events.map(renumbered);
    },
    async injectFault(request) {
      const fault = request.body as Fault;
      if (faultKinds[fault.kind].kills) await requireOtherHolders(fault);
      return api.injectFault({ ...request, query });
    },
    async addTorrent(request) {
      return api.addTorrent({ ...request, query }).then((torrent) => {
        ownTorrents.add(torrent.infoHash);
        return torrent;
      });
    },
    // With the id of an earlier run's script, the control API would return that script's result.
    runScript: ({ params, body }) =>
      api.runScript({ params: { ...params, test: runKey + params.test.slice(runKey.length) }, body }),
    setWorkload: ({ params, body }) =>
      api.setWorkload({
        params,
        body: { ...body, run: { key: runKey, limitMs: limitMs + WORKLOAD_MARGIN_MS } },
      }),
  };
  return { api: { ...api, ...calls }, runKey };
}

function seededBy(nodes: readonly NodeView[]): Set<string> {
  const complete = nodes
    .flatMap(({ torrents }) => torrents)
    .filter(({ haveBytes, lengthBytes }) => haveBytes > 0 && haveBytes === lengthBytes);
  return new Set(complete.map(({ infoHash }) => infoHash));
}
