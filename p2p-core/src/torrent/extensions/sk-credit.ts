/**
 * The `sk_credit` extension. A node tells its peers which leeches of the swarm gave it data. It speaks only for
 * itself and relays nothing, so messages need no signatures. Private torrents do not use the extension.
 */
import { equalBytes, toHex } from '@skep/host/bytes';
import { decodeCredit, encodeCredit, SK_CREDIT } from '../../reputation/credit-message.ts';
import type { Reputation } from '../../reputation/reputation.ts';
import type { Extension, ExtensionContext, ExtensionPeer, ExtensionSession } from './extension.ts';

/** Interval between checks for peers that are due a report. */
const CHECK_MS = 10_000;
const REPORT_MS = 60_000;
/** A node reads this many messages from a peer in any `REPORT_MS`, and ignores the rest. */
const MAX_MESSAGES = 2;
/** The length prefix, message type and extension id. */
const HEADER_BYTES = 6;
const emptyReport = encodeCredit([]);

/** Creates the extension for one node. */
export function skCredit(reputation: Reputation): Extension {
  return { name: SK_CREDIT, start: (context) => new CreditSession(context, reputation) };
}

interface Partner {
  lastReport: Uint8Array;
  nextReportMs: number;
  /** The times of the last messages that we read. */
  readMs: number[];
}

class CreditSession implements ExtensionSession {
  readonly #context: ExtensionContext;
  readonly #reputation: Reputation;
  readonly #partners = new Map<ExtensionPeer, Partner>();
  #nextCheckMs = 0;

  constructor(context: ExtensionContext, reputation: Reputation) {
    this.#context = context;
    this.#reputation = reputation;
  }

  /** A magnet waits for its metadata, because the torrent may turn out to be private. */
  isOffered(): boolean {
    const info = this.#context.info();
    return info !== undefined && !info.private;
  }

  onHandshake(peer: ExtensionPeer): void {
    if (!this.#partners.has(peer))
      this.#partners.set(peer, { lastReport: emptyReport, nextReportMs: 0, readMs: [] });
  }

  onPeerLeft(peer: ExtensionPeer): void {
    this.#partners.delete(peer);
  }

  onMessage(peer: ExtensionPeer, payload: Uint8Array): void {
    this.#reputation.traffic.receivedBytes += HEADER_BYTES + payload.length;
    const partner = this.#partners.get(peer);
    if (partner === undefined || !this.isOffered()) return;
    const nowMs = this.#context.host.clock.now();
    partner.readMs = partner.readMs.filter((atMs) => nowMs - atMs < REPORT_MS);
    if (partner.readMs.length >= MAX_MESSAGES) return;
    partner.readMs.push(nowMs);
    const credits = decodeCredit(payload);
    if (credits !== undefined)
      this.#reputation.recordCredits(peer.creditAddress, toHex(this.#context.infoHash), credits);
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextCheckMs || !this.isOffered()) return;
    this.#nextCheckMs = nowMs + CHECK_MS;
    const due = [...this.#partners].filter(([, partner]) => nowMs >= partner.nextReportMs);
    if (due.length === 0) return;
    // Seeds need no upload. Naming them would waste our weight, while colluders spend all of theirs.
    const leeches = [...this.#context.peers()]
      .filter((peer) => !peer.isSeed)
      .map((peer) => peer.creditAddress);
    const report = encodeCredit(this.#reputation.creditsFor(leeches));
    for (const [peer, partner] of due) {
      if (equalBytes(report, partner.lastReport)) continue;
      partner.lastReport = report;
      partner.nextReportMs = nowMs + REPORT_MS;
      this.#reputation.traffic.sentBytes += HEADER_BYTES + report.length;
      this.#context.send(peer, report);
    }
  }
}
