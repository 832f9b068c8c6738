/**
 * Sends one announce or scrape to a UDP tracker (BEP 15). Each call has its own socket and connection id, because
 * an id lasts only a minute, and announces are further apart.
 */
import {
  type Address,
  addressFamily,
  decodeCompactAddresses,
  type Host,
  HostError,
  type UdpSocket,
} from '@skep/host';
import { type Backoff, backoffMs } from '@skep/host/timing';
import {
  type AnnounceRequest,
  type AnnounceResponse,
  type CallOptions,
  DEFAULT_TIMEOUT_MS,
  displayText,
  MAX_PEERS,
  malformed,
  refused,
  type SwarmCounts,
  unreachable,
} from './messages.ts';
import {
  actions,
  decodeCounts,
  decodeResponse,
  encodeAnnounce,
  encodeRequest,
  PROTOCOL_ID,
  viewOf,
} from './udp-messages.ts';

export type UdpTrackerHost = Pick<Host, 'clock' | 'net' | 'random'>;

/** The wait doubles after each lost request. BEP 15 starts at 15 s, which would delay a download noticeably. */
const resend: Backoff = { firstMs: 1_000, maxMs: Infinity };
/** Keeps a request within one packet. */
const MAX_URL_DATA_BYTES = 1_020;
const urlParts =
  /^\s*udp:\/\/(?:[^/?#]*@)?(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d{1,5})((?:[/?][^#]*?)?)\s*(?:#.*)?$/i;

interface Target extends Address {
  readonly urlData: Uint8Array;
}

function parseTarget(url: string): Target | undefined {
  const [, ipv6, name, port, rest] = urlParts.exec(url) ?? [];
  const urlData = new TextEncoder().encode(rest);
  const isValid = Number(port) > 0 && Number(port) < 65_536 && urlData.length <= MAX_URL_DATA_BYTES;
  return isValid ? { host: ipv6 ?? name!, port: Number(port), urlData } : undefined;
}

/** A UDP tracker has no default port, so its URL must name one. */
export const isUdpTracker = (url: string): boolean => parseTarget(url) !== undefined;

/** Rejects with TrackerError. `url` must pass `isUdpTracker`. */
export async function announceOverUdp(
  host: UdpTrackerHost,
  url: string,
  request: AnnounceRequest,
  options: CallOptions,
): Promise<AnnounceResponse> {
  const target = parseTarget(url)!;
  const question = { action: actions.announce, body: encodeAnnounce(request, target.urlData) };
  const { body, family } = await call(host, target, question, options);
  if (body.length < 12) throw malformed('it is too short');
  const [seconds, leeches, seeds] = [0, 4, 8].map((at) => viewOf(body).getInt32(at)) as [
    number,
    number,
    number,
  ];
  return {
    // The peers have the address family of the datagram.
    peers: decodeCompactAddresses(body.subarray(12), family).slice(0, MAX_PEERS),
    intervalMs: seconds > 0 ? seconds * 1_000 : undefined,
    seeds: seeds >= 0 ? seeds : undefined,
    leeches: leeches >= 0 ? leeches : undefined,
  };
}

/** Rejects with TrackerError. `url` must pass `isUdpTracker`. */
export async function scrapeOverUdp(
  host: UdpTrackerHost,
  url: string,
  infoHash: Uint8Array,
  options: CallOptions,
): Promise<SwarmCounts> {
  const { body } = await call(host, parseTarget(url)!, { action: actions.scrape, body: infoHash }, options);
  const counts = decodeCounts(body);
  if (counts === undefined) throw malformed('it is too short');
  return counts;
}

interface Question {
  readonly action: number;
  readonly body: Uint8Array;
}

/** Connects and asks. Each retry uses the tracker's next address, and earlier tries may still succeed. */
async function call(
  { clock, net, random }: UdpTrackerHost,
  target: Target,
  question: Question,
  { timeoutMs = DEFAULT_TIMEOUT_MS, signal, localHost, family: onlyFamily, onAddress }: CallOptions,
): Promise<{ body: Uint8Array; family: 4 | 6 }> {
  const { promise, resolve, reject } = Promise.withResolvers<{ body: Uint8Array; family: 4 | 6 }>();
  const fail = (error: unknown) => reject(unreachable(error));
  const abort = () => fail(new HostError('closed', 'the request was cancelled'));
  const [connectId, questionId] = [0, 1].map(() => viewOf(random.bytes(4)).getUint32(0)) as [number, number];
  const sockets = new Map<4 | 6, Promise<UdpSocket>>();
  const deadline = clock.setTimer(timeoutMs, () => fail(new HostError('timeout', 'no response')));
  let retry = deadline;
  let isOver = false;
  /** Allows one question for each `connect`, so that duplicate responses cause no more traffic. */
  let mayAsk = false;

  // A tracker with several addresses may answer from another one, so only the random ids identify it.
  const onMessage = (message: Uint8Array, from: Address): void => {
    const { action, transactionId, body } = decodeResponse(message) ?? {};
    if (body === undefined || (transactionId !== connectId && transactionId !== questionId)) return;
    const family = addressFamily(from.host)!;
    onAddress?.(from.host);
    if (action === actions.error) reject(refused(displayText(body)));
    else if (transactionId === questionId && action === question.action)
      resolve({ body: body.slice(), family });
    else if (transactionId === connectId && action === actions.connect && body.length >= 8 && mayAsk) {
      mayAsk = false;
      const connectionId = viewOf(body).getBigUint64(0);
      void send(encodeRequest({ ...question, connectionId, transactionId: questionId }), asked);
    }
  };
  const send = async (message: Uint8Array, to: Address): Promise<void> => {
    const family = addressFamily(to.host)!;
    if (isOver) return;
    const any = family === 4 ? '0.0.0.0' : '::';
    const local = { host: addressFamily(localHost ?? '') === family ? localHost! : any, port: 0 };
    if (!sockets.has(family)) sockets.set(family, net.bindUdp(local, onMessage));
    // This computer may lack the address family. The next try then uses another address.
    (await sockets.get(family)!.catch(() => undefined))?.send(message, to);
  };
  let asked: Address;
  const attempt = (hosts: readonly string[], tries: number): void => {
    if (isOver) return;
    retry = clock.setTimer(backoffMs(resend, tries), () => attempt(hosts, tries + 1));
    // Stay with an address that has answered.
    if (tries === 0 || mayAsk) asked = { host: hosts[tries % hosts.length]!, port: target.port };
    mayAsk = true;
    const connect = { connectionId: PROTOCOL_ID, action: actions.connect, body: new Uint8Array() };
    void send(encodeRequest({ ...connect, transactionId: connectId }), asked);
  };

  const begin = (hosts: readonly string[]): void => {
    const allowed = hosts.filter(
      (each) => !net.isBlocked?.(each) && (onlyFamily ?? addressFamily(each)) === addressFamily(each),
    );
    if (allowed.length > 0) attempt(allowed, 0);
    else
      fail(
        new HostError(
          'blocked',
          `SKEP_OFFLINE blocks ${target.host}, a public address. Unset it to connect.`,
        ),
      );
  };

  signal?.addEventListener('abort', abort);
  if (signal?.aborted) abort();
  else net.resolve(target.host).then(begin, fail);
  try {
    return await promise;
  } finally {
    isOver = true;
    deadline.cancel();
    retry.cancel();
    signal?.removeEventListener('abort', abort);
    for (const socket of sockets.values()) (await socket.catch(() => undefined))?.close();
  }
}
