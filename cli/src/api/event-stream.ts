/**
 * Follows a cluster's server-sent events. A broken stream resumes after the last event, so a restart of the
 * control API does not lose or repeat events.
 */
import { type ApiClient, ApiError, ClusterEvent, EventStreamParser, isForPeople } from '@skep/contract';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';

export interface FollowOptions {
  readonly api: ApiClient;
  readonly cluster: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Start after this sequence number. */
  readonly after: number;
  /** Lets the control API notice that another cluster has taken the name. */
  readonly uid?: string;
  readonly onEvent: (event: ClusterEvent) => void;
  /** Called if the position no longer exists. The events then start again with the oldest one. */
  readonly onRestart?: (reason: string) => void;
}

const RECONNECT_MS = 300;

/**
 * Calls `onEvent` once per event, in order. Resolves when the signal is aborted or the cluster is deleted.
 * Rejects if the API rejects the request.
 */
export async function followEvents(options: FollowOptions): Promise<void> {
  const { api, cluster, clock, signal, onEvent } = options;
  let { after, uid } = options;
  let isPositionGone = false;
  let isEnding = false;
  while (!signal.aborted) {
    try {
      if (isPositionGone) ({ uid } = await api.getCluster({ params: { cluster }, signal }));
      isPositionGone = false;
      const response = await api.streamEvents({
        params: { cluster },
        query: { after, uid },
        timeoutMs: Number.POSITIVE_INFINITY,
        signal,
      });
      await readEvents(response, (event) => {
        if (event.sequence <= after || signal.aborted) return;
        after = event.sequence;
        isEnding ||= event.kind === 'cluster-deleting';
        onEvent(event);
      });
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof ApiError && error.status === 404) return;
      if (error instanceof ApiError && error.problem?.code === 'position-gone' && !isEnding) {
        options.onRestart?.(error.message.replace(' Start again from 0.', ''));
        after = 0;
        isPositionGone = true;
        continue;
      }
      // The control API may have exited after its last cluster. Do not retry, because another program could
      // now have its port and would receive the token.
      if (isEnding) return;
      if (error instanceof ApiError && error.status < 500) throw error;
    }
    await sleep(clock, RECONNECT_MS, signal).catch(() => undefined);
  }
}

async function readEvents(response: Response, onEvent: (event: ClusterEvent) => void): Promise<void> {
  if (response.body === null) return;
  const parser = new EventStreamParser();
  const decoder = new TextDecoder();
  for await (const bytes of response.body) {
    for (const { type, data } of parser.push(decoder.decode(bytes, { stream: true }))) {
      if (type !== 'event') continue;
      const event = ClusterEvent.safeParse(JSON.parse(data));
      if (event.success) onEvent(event.data);
    }
  }
}

const PAGE_SIZE = 1_000;

/** The stored events after a sequence number, without raw data. */
export async function* eventsAfter(
  api: ApiClient,
  cluster: string,
  first: number,
): AsyncGenerator<ClusterEvent> {
  for (let after = first; ; ) {
    const events = await api.listEvents({ params: { cluster }, query: { after, limit: PAGE_SIZE } });
    yield* events.filter(isForPeople);
    const last = events.at(-1);
    if (last === undefined || events.length < PAGE_SIZE) return;
    after = last.sequence;
  }
}
