/** Keeps the recent versions of each cluster's list of nodes, so that an agent can fetch only the changes. */
import { hasPrograms, type ListedNode, listParts, type NodeListParts } from '@skep/contract';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { nodeList } from '../decisions/agents/programs.ts';
import { storedSpecs } from '../decisions/state/decision.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';

/** An agent that has missed more changes than this gets the whole list. */
const MAX_VERSIONS = 64;

interface List {
  readonly nodes: readonly ListedNode[];
  /** The last answer. Most agents ask for the same step, and it would be slow to compare the lists for each. */
  answer?: { readonly from: string | undefined; readonly parts: NodeListParts['parts'] };
}

interface History {
  readonly peerEpoch: number;
  readonly version: string;
  /** The current nodes, by their JSON. The next version reuses the objects of those that have not changed. */
  readonly byJson: ReadonlyMap<string, ListedNode>;
  /** By version, oldest first. */
  readonly lists: Map<string, List>;
}

export class NodeLists {
  readonly #hash: (text: string) => string;
  readonly #histories = new WeakMap<ClusterRecord, History>();

  /** `hash` returns SHA-256 in hex. */
  constructor(hash: (text: string) => string) {
    this.#hash = hash;
  }

  currentVersion(record: ClusterRecord): string {
    return this.#historyOf(record).version;
  }

  /** Throws ProblemError `not-found` if `version` is forgotten. If only `from` is, returns the whole list. */
  parts(record: ClusterRecord, version: string, from: string | undefined): NodeListParts {
    const { lists } = this.#historyOf(record);
    const list = lists.get(version);
    if (list === undefined) {
      const detail = `The list of nodes ${version} is out of date. Send a report to get the current version.`;
      throw new ProblemError({ code: 'not-found', detail });
    }
    if (list.answer === undefined || list.answer.from !== from) {
      const older = from === undefined ? undefined : lists.get(from);
      list.answer = { from, parts: listParts(older?.nodes ?? [], list.nodes) };
    }
    return { parts: list.answer.parts };
  }

  #historyOf(record: ClusterRecord): History {
    const known = this.#histories.get(record);
    if (known?.peerEpoch === record.peerEpoch) return known;
    const byJson = new Map<string, ListedNode>();
    const nodes = storedSpecs(record).some(hasPrograms) ? nodeList(record) : [];
    for (const node of nodes) {
      const json = JSON.stringify(node);
      byJson.set(json, known?.byJson.get(json) ?? node);
    }
    const version = this.#hash([...byJson.keys()].join()).slice(0, 16);
    const lists = known?.lists ?? new Map<string, List>();
    lists.delete(version);
    lists.set(version, { nodes: [...byJson.values()] });
    if (lists.size > MAX_VERSIONS) lists.delete(lists.keys().next().value!);
    const history = { peerEpoch: record.peerEpoch, version, byJson, lists };
    this.#histories.set(record, history);
    return history;
  }
}
