/** An agent without a node. It reports a download that makes steady progress. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type AgentConfig,
  type Command,
  encodePieceMap,
  formatMachineId,
  type LeaseAnswer,
  type ReportAnswer,
} from '@skep/contract';
import type { Files, Host } from '@skep/host';
import { LamportClock } from '@skep/p2p-core/ring';
import { ControlLink, type LinkSubject } from '../../../node-agent/src/agent/control-link.ts';

export const LENGTH_BYTES = 2 ** 30;
export const PIECES = 256;
const BYTES_PER_MS = 1_000;
const RENEW_MS = 1_500;
const SOURCES = 4;
const closed = new Set<string>();
/** The link only saves its token. */
const tokens = new Map<string, Uint8Array>();
const files = {
  stat: async (path: string) => tokens.get(path),
  read: async (path: string) => tokens.get(path),
  writeAtomic: async (path: string, bytes: Uint8Array) => tokens.set(path, bytes),
} as unknown as Files;

export class SyntheticAgent implements LinkSubject {
  static reports = 0;
  static readonly errors: string[] = [];
  static readonly wronglySilent = new Set<string>();
  static slowestLeaseMs = 0;
  readonly config: AgentConfig;
  /** True once the control API has answered a report with the state `serving`. */
  isServing = false;
  readonly #link: ControlLink;
  #commands: readonly Command[] = [];
  #detailed: readonly string[] = [];

  constructor(host: Host, config: AgentConfig) {
    this.config = config;
    const { slot, generation } = config;
    this.#link = new ControlLink(
      { host: { ...host, files }, subject: this, lamport: new LamportClock() },
      {
        ...config,
        machine: { slot, generation },
        tokenDirectory: '',
        onEnd: (_, why) => {
          throw new Error(`${slot}@${generation} ended: ${why}`);
        },
        onError: (_, message) => SyntheticAgent.errors.push(message),
      },
    );
    this.#link.start();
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
        address: this.config.listen,
        bytesPerSecond: Math.round(Math.random() * 1e6),
      })),
    }));
    return {
      state: this.#commands.length === 0 ? 'joined' : 'serving',
      lamport: 0,
      dhtNodes: 100,
      torrents: infoHash === undefined ? [] : [{ infoHash, state: 'downloading', ...holding }],
      ...(details.length > 0 && { details }),
      events: [],
    };
  }

  async apply(commands: readonly Command[]): Promise<void> {
    const isFirst = this.#commands.length === 0;
    this.#commands = commands;
    if (!isFirst) return;
    this.#link.reportNow();
    if (this.config.slot === 'bootstrap-1') void this.#lead();
  }

  onResponse({ wantsDetail = [] }: ReportAnswer): void {
    SyntheticAgent.reports += 1;
    this.isServing = this.#commands.length > 0;
    this.#detailed = wantsDetail;
  }

  reachable(): void {}

  /** Holds the lease, and has silent machines replaced unless they would answer a ping. */
  async #lead(): Promise<void> {
    const { cluster, slot, generation } = this.config;
    const params = { cluster };
    const onError = (error: Error) => void SyntheticAgent.errors.push(error.message);
    let action: 'acquire' | 'renew' = 'acquire';
    for (let term = 1; ; await sleep(RENEW_MS)) {
      const { client } = this.#link;
      const startMs = performance.now();
      const lease: LeaseAnswer | undefined = await client
        .requestLease({ params, body: { action, holder: { slot, generation }, term } })
        .catch(onError);
      SyntheticAgent.slowestLeaseMs = Math.max(SyntheticAgent.slowestLeaseMs, performance.now() - startMs);
      if (lease === undefined) continue;
      action = lease.granted ? 'renew' : 'acquire';
      if (!lease.granted) term = lease.term + 1;
      for (const { machine, silentMs } of this.command('apply-deaths')?.silent ?? []) {
        const name = formatMachineId(machine);
        const body = { ...machine, term, cause: 'silence', reason: 'silent', silentMs } as const;
        if (closed.has(name)) await client.requestRedeployment({ params, body }).catch(onError);
        else SyntheticAgent.wronglySilent.add(name);
      }
    }
  }
}
