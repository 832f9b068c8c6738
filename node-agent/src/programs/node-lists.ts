/** Fetches the lists of nodes that commands name. The agents of one process share one instance, and so each list. */
import type { ListedNode, RunProgram } from '@skep/contract';
import type { AgentClient } from '@skep/contract/api/agent-endpoints';
import { applyListParts } from '@skep/contract/cluster/node-list';

/** Agents get their commands at different moments, so some still ask for an earlier version. */
const MAX_VERSIONS = 8;

/** A command together with the nodes that it names. */
export type ListedProgram = RunProgram & Pick<NodeList, 'nodes'>;

export class NodeList {
  readonly nodes: readonly ListedNode[];
  /** By node name. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The content of the file `SKEP_NODES`. */
  readonly json: Uint8Array;

  constructor(nodes: readonly ListedNode[]) {
    this.nodes = nodes;
    this.addresses = new Map(nodes.map(({ name, address }) => [name, address]));
    this.json = new TextEncoder().encode(JSON.stringify(nodes));
  }

  /** Returns a list in which one node has this address. */
  withAddress(name: string, address: string): NodeList {
    if (this.addresses.get(name) === address) return this;
    return new NodeList(this.nodes.map((node) => (node.name === name ? { ...node, address } : node)));
  }
}

/** The means of one agent to reach the control API. */
export interface ListSource {
  readonly client: Pick<AgentClient, 'getNodeList'>;
  readonly cluster: string;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

export class NodeLists {
  /** By version, oldest first. It includes those that are still on their way. */
  readonly #lists = new Map<string, Promise<NodeList>>();
  readonly #addresses = new Set<string>();
  #latest: { readonly version: string; readonly list: NodeList } | undefined;

  /** If the request fails, this rejects for all agents that wait for it. The next call sends a new one. */
  get(version: string, source: ListSource): Promise<NodeList> {
    const known = this.#lists.get(version);
    if (known !== undefined) return known;
    const list = this.#fetch(version, source);
    this.#lists.set(version, list);
    list.catch(() => this.#lists.delete(version));
    if (this.#lists.size > MAX_VERSIONS) this.#lists.delete(this.#lists.keys().next().value!);
    return list;
  }

  /** Whether a node has had this address in any list so far. */
  hasListed(address: string): boolean {
    return this.#addresses.has(address);
  }

  async #fetch(version: string, { client, cluster, ...limits }: ListSource): Promise<NodeList> {
    const older = this.#latest;
    const query = { from: older?.version };
    const { parts } = await client.getNodeList({ params: { cluster, version }, query, ...limits });
    const list = new NodeList(applyListParts(older?.list.nodes ?? [], parts));
    for (const { address } of list.nodes) this.#addresses.add(address);
    this.#latest = { version, list };
    return list;
  }
}
