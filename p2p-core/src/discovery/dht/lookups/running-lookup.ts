/** Drives the state machine in lookup.ts: sends its queries and reports the results to it. */
import type { Address } from '@skep/host';
import type { Contact } from '../contact.ts';
import { familyOf, peersOf } from '../endpoint.ts';
import { type KrpcResponse, listedContacts, type QueryBody } from '../krpc.ts';
import { readId, writeId } from '../node-id.ts';
import type { Rpc } from '../rpc.ts';
import type { Candidate, Lookup, LookupOptions } from './lookup.ts';

export interface LookupTask {
  /** 20 bytes. */
  readonly target: Uint8Array;
  /** get_peers collects nodes, peers and tokens, and get collects items in place of peers (BEP 44). */
  readonly method: 'find_node' | 'get_peers' | 'get';
  /** With get_peers, ask for Bloom filters of the peers (BEP 33). */
  readonly scrape?: true;
  /** Start addresses in addition to those from the routing table. */
  readonly seeds?: readonly Address[];
  /** Max total queries. Default 100. */
  readonly maxQueries?: number;
  readonly avoids?: LookupOptions['avoids'];
  /** Include each node's token in the result. Default false. */
  readonly keepsTokens?: boolean;
  /**
   * If this returns true, the lookup waits until the nearest slow nodes respond or time out. After one response from
   * the local network, every node on the internet counts as slow.
   */
  isPatient?(): boolean;
  /** Receives each response, which is valid only during the call. */
  onResponse?(response: KrpcResponse): void;
  /** Receives the nearest nodes that responded. Not called if cancelled. */
  onDone(nearest: Candidate[]): void;
}

/** Called when a lookup starts from the `known` nodes. It may return an observer, to record that lookup. */
export type LookupWatcher = (
  task: LookupTask,
  ownId: Uint8Array,
  known: readonly Contact[],
) => LookupObserver | undefined;

export interface LookupObserver {
  /** Also called for a retry. A start address has no id. */
  onAsked(address: Address, id: Uint8Array | undefined): void;
  /** `id` is valid only during the call. */
  onAnswer(address: Address, answer: { id: Uint8Array; listed: readonly Contact[]; peers: Address[] }): void;
  /** Not called if the lookup is cancelled. No other call follows it. */
  onDone(nearest: readonly Candidate[]): void;
}

interface RunningLookupComponents {
  readonly rpc: Rpc;
  readonly lookup: Lookup;
  readonly observer: LookupObserver | undefined;
}

export class RunningLookup {
  readonly #rpc: Rpc;
  readonly #lookup: Lookup;
  readonly #task: LookupTask;
  readonly #query: QueryBody;
  readonly #observer: LookupObserver | undefined;
  #isFinished = false;

  constructor({ rpc, lookup, observer }: RunningLookupComponents, task: LookupTask, query: QueryBody) {
    this.#rpc = rpc;
    this.#lookup = lookup;
    this.#observer = observer;
    this.#task = task;
    this.#query = query;
  }

  /** Sends as many queries as the lookup allows, and calls `onDone` if it has finished. */
  advance(): void {
    if (this.#isFinished) return;
    const lookup = this.#lookup;
    for (let next = lookup.next(); next !== undefined; next = lookup.next()) this.#ask(next);
    if (!lookup.done || (this.#task.isPatient?.() && lookup.hasSlowNodes)) return;
    this.#isFinished = true;
    this.#observer?.onDone(lookup.nearest());
    this.#task.onDone(lookup.nearest());
  }

  /** Stops further queries and callbacks. */
  cancel(): void {
    this.#isFinished = true;
  }

  #ask(candidate: Candidate): void {
    const lookup = this.#lookup;
    const { address, id } = candidate;
    this.#observer?.onAsked(address, id && writeId(id));
    const isSent = this.#rpc.query(address, this.#query, {
      onResponse: (response) => {
        if (this.#isFinished) return;
        const listed = listedContacts(response, familyOf(address.host));
        lookup.answered(candidate, readId(response.id), listed, response.token);
        this.#observer?.onAnswer(address, { id: response.id, listed, peers: peersOf(response.values ?? []) });
        this.#task.onResponse?.(response);
        this.advance();
      },
      onSlow: () => {
        lookup.slow(candidate);
        this.advance();
      },
      onFailure: () => {
        lookup.failed(candidate);
        this.advance();
      },
    });
    if (!isSent) lookup.failed(candidate);
  }
}
