/** The saved form of a node's ledger and bans, in JSON. Reports are not saved, because peers repeat them. */
import { type Ban, type Bans, MAX_BAN_MS } from './bans.ts';
import type { Ledger } from './ledger.ts';

const VERSION = 1;

export function encodeSnapshot(ledger: Ledger, bans: Bans, nowMs: number): Uint8Array {
  const accounts = [...ledger.peers].map((peer) => ({ peer, ...ledger.accountOf(peer, nowMs) }));
  const snapshot = { version: VERSION, savedMs: nowMs, accounts, bans: bans.records(nowMs) };
  return new TextEncoder().encode(JSON.stringify(snapshot));
}

/** Adds a snapshot's valid entries to `ledger` and `bans`. Never throws: a node can work without its past. */
export function restoreSnapshot(bytes: Uint8Array, ledger: Ledger, bans: Bans, nowMs: number): void {
  const snapshot = parse(bytes);
  if (snapshot?.version !== VERSION || !isAmount(snapshot.savedMs)) return;
  // If the clock went back, assume that no time has passed. Otherwise credit would grow and bans would last.
  const shiftMs = Math.min(0, nowMs - snapshot.savedMs);
  for (const { peer, received, sent } of rowsOf(snapshot.accounts)) {
    if (typeof peer === 'string' && isAmount(received) && isAmount(sent))
      ledger.add(peer, { received, sent }, snapshot.savedMs + shiftMs);
  }
  for (const { peer, reason, count, sinceMs, untilMs } of rowsOf(snapshot.bans).filter(isBan)) {
    const endMs = Math.min(untilMs + shiftMs, nowMs + MAX_BAN_MS);
    bans.put({ peer, reason, count, sinceMs: sinceMs + shiftMs, untilMs: endMs });
  }
}

type Row = Record<string, unknown>;

function parse(bytes: Uint8Array): Row | undefined {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}

const rowsOf = (value: unknown): Row[] => (Array.isArray(value) ? value.filter((row) => row !== null) : []);

const isAmount = (value: unknown): value is number =>
  typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER;

const isBan = (row: Row): row is Row & Ban =>
  typeof row.peer === 'string' &&
  typeof row.reason === 'string' &&
  [row.count, row.sinceMs, row.untilMs].every(isAmount);
