/** An agent without a node. It reports a download that makes steady progress, or a program with a tag. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Command,
  encodePieceMap,
  formatMachineId,
  type LeaseAnswer,
  type ReportAnswer,
} from '@skep/contract';
import type { Address, Files, Host } from '@skep/host';
import { LamportClock } from '@skep/p2p-core/ring';
import type { LaunchRequest } from '../../../control-api/src/ports/launcher.ts';
import { ControlLink, type LinkSubject } from '../../../node-agent/src/agent/control-link.ts';
import type { NodeList, NodeLists } from '../../../node-agent/src/programs/node-lists.ts';

export const LENGTH_BYTES = 2 ** 30;
export const PIECES = 256;
const BYTES_PER_MS = 1_000;
/** Like a real leader, the agent counts this time from its last request, not from the answer. */
const RENEW_MS = 1_500;
const LEASE_TIMEOUT_MS = 5_000;
const SOURCES = 4;
const LIST_TIMEOUT_MS = 10_000;
const closed = new Set<string>();
/** The link only saves its token. */
const tokens = new Map<string, Uint8Array>();
const files = {
  stat: async (path: string) => tokens.get(path),
  read: async (path: string) => tokens.get(path),
  writeAtomic: async (path: string, bytes: Uint8Array) => tokens.set(path, bytes),
} as unknown as Files;

/** A tag of the size of a libp2p address. */
export const randomTag = () => `/ip4/10.0.0.1/tcp/4001/p2p/${randomBytes(39).toString('base64url')}`;

export class SyntheticAgent implements LinkSubject {
  static reports = 0;
  /** Failed requests and late renewals of the lease. */
  static readonly errors: string[] = [];
  static readonly ended: string[] = [];
  static readonly wronglySilent = new Set<string>();
  static slowestLeaseMs = 0;
  /** From then on, agents may end and the leader may lose its lease. */
  static isClusterDeleted = false;
  /** When the leader last got the lease. Undefined without a ring. */
  static leasedAtMs: number | undefined;
  /** When the last planned outage ended. A lease that expired before then is not an error, even if the leader notices later. */
  static recoveredAtMs = 0;
  readonly config: LaunchRequest['config'];
  /** True once the control API has answered a report with the state `serving`. */
  isServing = false;
  /** When the control API answered the latest report. Undefined if that report has failed. */
  answeredAtMs: number | undefined;
  list: NodeList | undefined;
  readonly #link: ControlLink;
  readonly #lists: NodeLists;
  #commands: readonly Command[] = [];
  #detailed: readonly string[] = [];
  #isReady = false;
  #tag = randomTag();

  constructor(host: Host, config: LaunchRequest['config'], lists: NodeLists) {
    this.config = config;
    this.#lists = lists;
    const { slot, generation } = config;
    this.#link = new ControlLink(
      { host: { ...host, files }, subject: this, lamport: new LamportClock() },
      {
        ...config,
        machine: { slot, generation },
        tokenDirectory: '',
        onEnd: (_, why) =>
          SyntheticAgent.isClusterDeleted || SyntheticAgent.ended.push(`${slot}@${generation}: ${why}`),
        onError: (_, message) => SyntheticAgent.errors.push(message),
      },
    );
    this.#link.start();
  }

  get reportIntervalMs(): number {
    return this.#link.reportIntervalMs;
  }

  setTag(tag: string): void {
    this.#tag = tag;
    this.#link.reportNow();
  }

  command<K extends Command['kind']>(kind: K) {
    return this.#commands.find((each): each is Extract<Command, { kind: K }> => each.kind === kind);
  }

  close(): Promise<void> {
    closed.add(formatMachineId(this.config));
    return this.#link.close();
  }

  report(): ReturnType<LinkSubject['report']> {
    const infoHash = this.command('hold-torrent')?.infoHash;
    const bytes = Math.min(LENGTH_BYTES, Math.round(performance.now() * BYTES_PER_MS));
    const holding = {
      lengthBytes: LENGTH_BYTES,
      haveBytes: bytes,
      downloadedBytes: bytes,
      uploadedBytes: bytes,
      wastedBytes: 0,
      downloadRate: 1e6,
      uploadRate: 1e6,
      peers: 50,
    };
    const details = this.#detailed.map((infoHash) => ({
      infoHash,
      pieces: encodePieceMap(PIECES, () => Math.random() < bytes / LENGTH_BYTES),
      sources: Array.from({ length: SOURCES }, () => ({
        address: this.config.listen as Address,
        bytesPerSecond: Math.round(Math.random() * 1e6),
      })),
    }));
    return {
      state: this.#isReady ? 'serving' : 'joined',
      lamport: 0,
      dhtNodes: 100,
      torrents: infoHash === undefined ? [] : [{ infoHash, state: 'downloading', ...holding }],
      ...(details.length > 0 && { details }),
      ...(this.list && { tags: { address: this.#tag } }),
      events: [],
    };
  }

  async apply(commands: readonly Command[]): Promise<void> {
    const { cluster, role } = this.config;
    const program = commands.find((each) => each.kind === 'run-program');
    const source = { client: this.#link.client, cluster, timeoutMs: LIST_TIMEOUT_MS };
    if (program !== undefined) this.list = await this.#lists.get(program.nodesVersion, source);
    this.#commands = commands;
    const mustWait = role !== 'program' ? commands.length === 0 : program === undefined;
    if (this.#isReady || mustWait) return;
    this.#isReady = true;
    this.#link.reportNow();
    if (this.config.slot === 'bootstrap-1') void this.#lead();
  }

  onResponse({ wantsDetail = [] }: ReportAnswer): void {
    SyntheticAgent.reports += 1;
    this.isServing = this.#isReady;
    this.#detailed = wantsDetail;
  }

  reachable(isReachable: boolean): void {
    this.answeredAtMs = isReachable ? performance.now() : undefined;
  }

  /** Holds the lease, and has silent machines replaced unless they would answer a ping. */
  async #lead(): Promise<void> {
    const { cluster, slot, generation } = this.config;
    const params = { cluster };
    const onError = (error: Error): undefined => {
      if (!SyntheticAgent.isClusterDeleted) SyntheticAgent.errors.push(error.message);
    };
    let action: 'acquire' | 'renew' = 'acquire';
    let expiresAtMs = Infinity;
    let startMs = -Infinity;
    for (let term = 1; ; ) {
      await sleep(Math.max(0, startMs + RENEW_MS - performance.now()));
      if (SyntheticAgent.isClusterDeleted) return;
      const { client } = this.#link;
      startMs = performance.now();
      const lease: LeaseAnswer | undefined = await client
        .requestLease({
          params,
          body: { action, holder: { slot, generation }, term },
          timeoutMs: LEASE_TIMEOUT_MS,
        })
        .catch(onError);
      SyntheticAgent.slowestLeaseMs = Math.max(SyntheticAgent.slowestLeaseMs, performance.now() - startMs);
      if (lease === undefined) continue;
      action = lease.granted ? 'renew' : 'acquire';
      if (SyntheticAgent.recoveredAtMs < expiresAtMs && expiresAtMs < performance.now())
        SyntheticAgent.errors.push('the lease expired before its renewal');
      expiresAtMs = lease.granted ? startMs + lease.durationMs : Infinity;
      if (lease.granted) SyntheticAgent.leasedAtMs = performance.now();
      else term = lease.term + 1;
      for (const { machine, silentMs } of this.command('apply-deaths')?.silent ?? []) {
        const name = formatMachineId(machine);
        const body = { ...machine, term, cause: 'silence', reason: 'silent', silentMs } as const;
        if (closed.has(name)) await client.requestRedeployment({ params, body }).catch(onError);
        else SyntheticAgent.wronglySilent.add(name);
      }
    }
  }
}
