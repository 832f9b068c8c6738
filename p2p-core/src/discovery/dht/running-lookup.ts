/** Drives the state machine in lookup.ts: sends its queries and reports the results to it. */
import type { Address } from '../../host/host.ts';
import { ENDPOINT_LENGTH, isSendable, unpackEndpoint } from './endpoint.ts';
import type { KrpcResponse, QueryBody } from './krpc.ts';
import type { Candidate, Lookup } from './lookup.ts';
import type { ResponseHandler, Rpc } from './rpc.ts';

export interface LookupTask {
  /** 20 bytes. */
  readonly target: Uint8Array;
  /** get_peers collects nodes, peers and tokens. find_node collects only nodes. */
  readonly method: 'find_node' | 'get_peers';
  /** Start addresses in addition to those from the routing table. */
  readonly seeds?: readonly Address[];
  /** Max total queries. Default 100. */
  readonly maxQueries?: number;
  /** Include each node's token in the result. Default false. */
  readonly keepsTokens?: boolean;
  /** Receives the peers from each response. Duplicates are not removed. */
  onPeers?(peers: Address[]): void;
  /** Receives the nearest nodes that responded and the total number of responses. Not called if cancelled. */
  onDone(nearest: Candidate[], answers: number): void;
}

export class RunningLookup implements ResponseHandler<Candidate> {
  readonly #rpc: Rpc;
  readonly #lookup: Lookup;
  readonly #task: LookupTask;
  readonly #query: QueryBody;
  #isFinished = false;

  constructor({ rpc, lookup }: { rpc: Rpc; lookup: Lookup }, task: LookupTask, query: QueryBody) {
    this.#rpc = rpc;
    this.#lookup = lookup;
    this.#task = task;
    this.#query = query;
  }

  /** Sends as many queries as the lookup allows, and calls `onDone` if it has finished. */
  advance(): void {
    const lookup = this.#lookup;
    for (let next = lookup.next(); next !== undefined; next = lookup.next())
      if (!this.#rpc.query(next.address, this.#query, this, next)) lookup.failed(next);
    if (this.#isFinished || !lookup.done) return;
    this.#isFinished = true;
    this.#task.onDone(lookup.nearest(), lookup.answers);
  }

  /** Stops further queries and callbacks. */
  cancel(): void {
    this.#isFinished = true;
  }

  onResponse({ id, nodes, token, values }: KrpcResponse, candidate: Candidate): void {
    if (this.#isFinished) return;
    this.#lookup.answered(candidate, id, nodes, token);
    const peers = values === undefined ? [] : peersOf(values);
    if (peers.length > 0) this.#task.onPeers?.(peers);
    if (!this.#isFinished) this.advance();
  }

  onSlow(candidate: Candidate): void {
    this.#lookup.slow(candidate);
    if (!this.#isFinished) this.advance();
  }

  onFailure(candidate: Candidate): void {
    this.#lookup.failed(candidate);
    if (!this.#isFinished) this.advance();
  }
}

/** Decodes the usable IPv4 peers in a get_peers response. */
function peersOf(values: readonly Uint8Array[]): Address[] {
  const peers: Address[] = [];
  for (const value of values)
    if (value.length === ENDPOINT_LENGTH && isSendable(value, 0)) peers.push(unpackEndpoint(value, 0));
  return peers;
}
