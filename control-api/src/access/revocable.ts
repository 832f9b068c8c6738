/** Streams that end with a token. */

/** Passes the bytes on without a buffer. When the signal aborts, both ends fail at once, even if nobody reads. */
export function untilAborted(
  source: ReadableStream<Uint8Array>,
  signal: AbortSignal,
): ReadableStream<Uint8Array> {
  const reader = source.getReader();
  let abort: () => void;
  const release = () => signal.removeEventListener('abort', abort);
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        abort = () => {
          controller.error(signal.reason);
          reader.cancel(signal.reason).catch(() => undefined);
        };
        if (signal.aborted) abort();
        else signal.addEventListener('abort', abort, { once: true });
        reader.closed.then(release, release);
      },
      async pull(controller) {
        const { done, value } = await reader.read();
        if (signal.aborted) return;
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}

export const responseUntilAborted = (response: Response, signal: AbortSignal): Response =>
  response.body === null ? response : new Response(untilAborted(response.body, signal), response);
