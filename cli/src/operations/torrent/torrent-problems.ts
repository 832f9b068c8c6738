/** Explains why a torrent makes no progress, and what the user can do. */
import { countOf } from '@skep/contract/words';
import type { TorrentStatus, TrackerStatus } from '@skep/p2p-core';
import { formatBytes, printable } from '../../basics/terminal/format.ts';

export interface Problem {
  /** Identifies the problem, so that it is printed only once even if its text changes. */
  readonly reason: string;
  readonly text: string;
  /** Whether to print the problem even while data arrives. */
  readonly isUrgent: boolean;
}

const MAX_TRACKER_PROBLEMS = 4;
/** Refusals come first, so that warnings cannot push them off the list. */
const trackerRank = { refused: 0, working: 1, failed: 2, unsupported: 2, waiting: 2 } as const;
const QUIET_MS = 4_000;
/** Time without progress after which a download counts as stalled. It allows for verifying received data. */
const STALLED_MS = 10_000;
/** A stall of this length is explained even if an earlier stall had the same reason. */
const REPEAT_MS = 30_000;

/** Restrictions on peer discovery. */
export interface SearchLimits {
  /** SKEP_OFFLINE is set. */
  readonly isOffline: boolean;
  /** Peers may come from trackers and the user only (BEP 27). */
  readonly isPrivate: boolean;
  /** The user passed --peer. */
  readonly hasNamedPeers?: boolean;
  /** The router did not grant a port mapping. */
  readonly isPortClosed?: boolean;
  /** The external port that the router has granted. */
  readonly forwardedPort?: number | undefined;
  /** The DHT bootstrap addresses, while no DHT node responds. */
  readonly silentDhtNodes?: readonly string[];
}

/**
 * Lists the reasons why a torrent finds no peers or receives no data, most useful first. `isStalled` means
 * that no data arrived recently; the average rate takes longer to reach zero.
 */
export function problemsOf(status: TorrentStatus, limits: SearchLimits, isStalled = false): Problem[] {
  const { state, progress, pieces, peers, trackers, downloadBytesPerSecond } = status;
  const isUseless = peers.connected > 0 && peers.useful === 0;
  const isStuck =
    state === 'downloading' && progress < 1 && (isStalled || isUseless || downloadBytesPerSecond === 0);
  const problems = [
    ...trackerProblems(trackers),
    ...(state === 'downloading' ? webSeedProblems(status) : []),
  ];
  if (limits.isPrivate && trackers.length + status.webSeeds.length + peers.known === 0) {
    const text = 'The torrent is private and has no tracker. Add one with --tracker, or a peer with --peer.';
    problems.push({ reason: 'private', text, isUrgent: false });
  } else if (isStuck && pieces.storing > 0) {
    const text = 'Writing to the disk has stalled. Wait, or check the disk.';
    problems.push({ reason: 'slow-disk', text, isUrgent: false });
  } else if (state === 'metadata' || isStuck) {
    problems.push(peers.connected > 0 ? idleProblem(state, peers) : peerProblem(status, limits));
  } else if (limits.hasNamedPeers && isUnusedSeed(status) && Object.keys(peers.failed).length > 0) {
    problems.push(peerProblem(status, limits));
  }
  const needsPeers = state === 'metadata' || isStuck || (state === 'seeding' && peers.connected === 0);
  if (needsPeers && !limits.isPrivate && limits.silentDhtNodes?.length) {
    const text = `No DHT node has answered (tried ${limits.silentDhtNodes.join(', ')}). Check that UDP is allowed, or choose another with --dht-bootstrap.`;
    problems.push({ reason: 'silent-dht', text, isUrgent: false });
  }
  if (limits.isPortClosed && state === 'seeding' && peers.connected === 0) {
    const text =
      'The router did not forward the port. If peers on the internet cannot connect, forward a fixed --port by hand.';
    problems.push({ reason: 'port-closed', text, isUrgent: false });
  }
  if (status.corruptBytes > 0 && progress < 1) {
    const text = `Skep discarded ${formatBytes(status.corruptBytes)} of corrupt data that it received.`;
    problems.push({ reason: 'corrupt', text, isUrgent: true });
  }
  if (state === 'downloading' && status.error !== undefined)
    problems.push({ reason: status.error.code, text: printable(status.error.message), isUrgent: true });
  return problems;
}

function isUnusedSeed({ state, peers, uploadedBytes, downloadedBytesThisRun }: TorrentStatus): boolean {
  return state === 'seeding' && peers.connected + uploadedBytes + downloadedBytesThisRun === 0;
}

function idleProblem(state: 'metadata' | 'downloading', { useful }: TorrentStatus['peers']): Problem {
  if (state === 'downloading' && useful === 0) {
    const text =
      'No connected peer has any of the missing pieces. Wait for a seed, or add another peer with --peer.';
    return { reason: 'useless-peers', text, isUrgent: false };
  }
  const wanted = state === 'metadata' ? 'metadata' : 'data';
  const text = `The connected peers are sending no ${wanted}. Wait, or add another peer with --peer.`;
  return { reason: 'idle-peers', text, isUrgent: false };
}

/** Groups trackers with the same message, because a magnet link may list dozens. */
function trackerProblems(trackers: readonly TrackerStatus[]): Problem[] {
  // While one tracker works, Skep does not ask the others, so their silence is not a problem.
  const isAnswered = trackers.some(({ state }) => state === 'working');
  const silence = isAnswered ? '' : 'No response yet.';
  const byMessage = Map.groupBy(
    trackers.toSorted((a, b) => trackerRank[a.state] - trackerRank[b.state]),
    ({ state, message }) => message ?? (state === 'waiting' ? silence : ''),
  );
  byMessage.delete('');
  const problems = [...byMessage].map(([message, [first, ...others]]) => {
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    const isUrgent = first!.state === 'refused' || first!.state === 'working';
    return { reason: message, text: printable(`${first!.url}${more}: ${message}`), isUrgent };
  });
  const { length: hidden } = problems.splice(MAX_TRACKER_PROBLEMS);
  const text = `Not shown: ${countOf(hidden, 'more tracker message')}. \`skep get --json\` lists all.`;
  return hidden === 0 ? problems : [...problems, { reason: 'more-trackers', text, isUrgent: false }];
}

/** Shows the first failures, because a torrent may list hundreds of mirrors. */
function webSeedProblems({ webSeeds }: TorrentStatus): Problem[] {
  const failed = webSeeds.filter(({ state }) => state === 'failed').slice(0, MAX_TRACKER_PROBLEMS);
  return failed.map(({ url, message }) => ({
    reason: `${url} ${message}`,
    text: printable(`${url}: ${message}`),
    isUrgent: false,
  }));
}

function peerProblem({ peers, trackers }: TorrentStatus, limits: SearchLimits): Problem {
  const { isOffline, isPrivate } = limits;
  const { known, failed, banned } = peers;
  const { refused = 0, timeout = 0, closed = 0, reset = 0, protocol = 0, blocked = 0, ...others } = failed;
  const otherCount = Object.values(others).reduce((sum, count) => sum + count, 0);
  const counts: [number, string][] = [
    [banned, 'sent damaged data (Skep will retry later)'],
    [refused, 'refused the connection'],
    [timeout, 'timed out'],
    [
      closed + reset,
      'closed the connection (they may lack this torrent; if you set --encryption, try prefer)',
    ],
    [protocol, 'violated the protocol or did not have this torrent'],
    [blocked, 'could not be reached (SKEP_OFFLINE blocks public addresses)'],
    [otherCount, 'could not be reached'],
  ];
  const reasons = counts.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`);
  if (banned > 0 && banned === known) {
    const text =
      'All known peers sent damaged data, so Skep disconnected and will retry later. Add another peer with --peer.';
    return { reason: 'banned-peers', text, isUrgent: false };
  }
  if (reasons.length > 0) {
    const text = `No peer is connected: ${reasons.join(', ')}. Check that they are running, or add another with --peer.`;
    return { reason: 'unreachable-peers', text, isUrgent: false };
  }
  if (known > 0) return { reason: 'no-peers', text: 'No peer is connected.', isUrgent: false };
  const limit = isPrivate
    ? ' The torrent is private, so Skep asks only its trackers.'
    : isOffline
      ? ' SKEP_OFFLINE is set, so Skep searches only on this machine.'
      : '';
  const answer = trackers.some(({ peers = 0 }) => peers > 0) ? 'gave no usable address' : 'knows none';
  const text = trackers.some(({ state }) => state === 'working')
    ? `No peer was found yet: the tracker ${answer}.${limit} Wait for one, or add one with --peer.`
    : `No peer was found yet.${limit} Add one with --peer, or a tracker with --tracker.`;
  return { reason: 'no-peers', text, isUrgent: false };
}

/** Prints each problem of one torrent once, and again if it causes another long stall. */
export class ProblemReporter {
  readonly #now: () => number;
  readonly #limits: () => SearchLimits;
  /** When each reason was last printed. */
  readonly #printed = new Map<string, number>();
  #lastProgress = '';
  #quietSince: number;
  /** When the state or the verified share last changed. Blocks that complete no piece do not count. */
  #advanced = { to: '', atMs: 0 };

  /** `now` returns milliseconds. */
  constructor(now: () => number, limits: () => SearchLimits) {
    this.#now = now;
    this.#limits = limits;
    this.#quietSince = now();
  }

  /** Prints urgent problems immediately, and others after a few seconds without progress. */
  report(status: TorrentStatus, print: (line: string) => void): void {
    const { state, progress, downloadedBytesThisRun, uploadedBytes } = status;
    const reached = [state, progress, state === 'seeding' ? uploadedBytes : downloadedBytesThisRun].join();
    if (reached !== this.#lastProgress) this.#quietSince = this.#now();
    this.#lastProgress = reached;
    const to = [state, progress].join();
    // Time without any data has its own explanation, so start again when data returns.
    const isIdle = state === 'downloading' && progress < 1 && this.#isQuietFor(STALLED_MS);
    if (isIdle || to !== this.#advanced.to) this.#advanced = { to, atMs: this.#now() };
    if (state !== 'seeding' && this.#isQuietFor(REPEAT_MS))
      for (const [reason, at] of this.#printed) if (at < this.#quietSince) this.#printed.delete(reason);
    const isQuiet = this.#isQuietFor(QUIET_MS);
    const problems = this.#problemsOf(status);
    const { forwardedPort } = this.#limits();
    if (forwardedPort !== undefined && state === 'seeding') {
      const text = `The router forwards its port ${forwardedPort} to Skep.`;
      problems.push({ reason: text, text, isUrgent: true });
    }
    this.#print(
      problems.filter(({ isUrgent }) => isUrgent || isQuiet),
      print,
    );
  }

  /** The texts of all problems, printed or not. */
  describe(status: TorrentStatus): string[] {
    return this.#problemsOf(status).map(({ text }) => text);
  }

  #problemsOf(status: TorrentStatus): Problem[] {
    const { state, progress, corruptBytes } = status;
    const problems = problemsOf(status, this.#limits(), this.#isQuietFor(STALLED_MS));
    if (this.#now() - this.#advanced.atMs < REPEAT_MS) return problems;
    if (state === 'checking' || (state === 'downloading' && progress === 1)) {
      const text = 'Skep is still saving or checking the files. Wait, or check the disk.';
      problems.push({ reason: 'slow-check', text, isUrgent: true });
    } else if (state === 'downloading' && corruptBytes === 0 && !this.#isQuietFor(QUIET_MS)) {
      const text =
        'Data is arriving, but too slowly or too scattered to complete a piece. Wait, or add another peer with --peer.';
      problems.push({ reason: 'no-pieces', text, isUrgent: true });
    }
    return problems;
  }

  #isQuietFor(ms: number): boolean {
    return this.#now() - this.#quietSince >= ms;
  }

  /** Prints the remaining tracker problems when the download is complete. */
  reportAtEnd({ trackers }: TorrentStatus, print: (line: string) => void): void {
    this.#print(trackerProblems(trackers.filter(({ state }) => state !== 'waiting')), print);
  }

  #print(problems: readonly Problem[], print: (line: string) => void): void {
    for (const { reason, text } of problems) {
      if (this.#printed.has(reason)) continue;
      print(`skep: ${text}`);
      this.#printed.set(reason, this.#now());
    }
  }
}
