/** The parts that PCP, NAT-PMP and UPnP share. */
import { type Address, type Host, HostError, type Route } from '@skep/host';
import { sleep } from '@skep/host/timing';

export type MapperHost = Pick<Host, 'clock' | 'http' | 'net' | 'random'>;

export type Protocol = 'TCP' | 'UDP';

export interface MapRequest {
  readonly protocol: Protocol;
  readonly internalPort: number;
  /** The router may grant another port. In a removal, 0 means that the granted port is unknown. */
  readonly externalPort: number;
  /** 0 removes the mapping. */
  readonly lifetimeSeconds: number;
}

export type Grant = Pick<MapRequest, 'externalPort' | 'lifetimeSeconds'>;

/** Creates, renews or removes a mapping. Rejects if the router refuses or is silent, or if `signal` aborts. */
export type Mapper = (request: MapRequest, signal: AbortSignal) => Promise<Grant>;

/** The wait after each try. */
const waitsMs = [250, 500, 750];

/** Sends `message` to `targets` until `read` accepts a datagram. Ignores all senders except the router. */
export async function askRouter<T>(
  { clock, net }: MapperHost,
  route: Route,
  question: { message: Uint8Array; targets: readonly Address[]; read(response: Uint8Array): T | undefined },
  signal: AbortSignal,
): Promise<T> {
  const answered = new AbortController();
  let answer: T | undefined;
  const socket = await net.bindUdp({ host: route.localHost, port: 0 }, (response, from) => {
    if (from.host === route.gateway) answer ??= question.read(response);
    if (answer !== undefined) answered.abort();
  });
  const end = AbortSignal.any([signal, answered.signal]);
  for (const waitMs of waitsMs) {
    if (end.aborted) break;
    for (const target of question.targets) socket.send(question.message, target);
    await sleep(clock, waitMs, end).catch(() => undefined);
  }
  socket.close();
  if (answer === undefined) throw new HostError('timeout', 'The router did not respond.');
  return answer;
}
