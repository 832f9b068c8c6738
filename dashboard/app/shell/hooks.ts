import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from './session.ts';

export const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

export interface Polled<T> {
  readonly value: T | undefined;
  /** The reason why the last call failed. `value` is then from an earlier call. */
  readonly error: string | undefined;
  refresh(): void;
}

/** Calls `load` now and then every `everyMs`, until `isFinal`. A new `key` drops the old value. */
export function usePoll<T>(
  key: string | undefined,
  load: () => Promise<T>,
  everyMs: number,
  isFinal: (value: T) => boolean = () => false,
): Polled<T> {
  const [state, setState] = useState<{ key?: string; value?: T; error?: string }>({});
  const [round, setRound] = useState(0);
  // An ordinary effect would wait for the next frame before it sends the first request.
  useLayoutEffect(() => {
    let isCurrent = key !== undefined;
    void (async () => {
      while (isCurrent) {
        try {
          const value = await load();
          if (isCurrent) setState({ key, value });
          if (isFinal(value)) return;
        } catch (error) {
          if (isCurrent) setState((old) => ({ ...(old.key === key && old), key, error: messageOf(error) }));
        }
        await pause(everyMs);
      }
    })();
    return () => {
      isCurrent = false;
    };
  }, [key, round]);
  const { value, error } = state.key === key ? state : { value: undefined, error: undefined };
  return { value, error, refresh: () => setRound((old) => old + 1) };
}

/** Returns a ref for an element, and the element's size in pixels. */
export function useSize<E extends Element>() {
  const ref = useRef<E>(null);
  const [size, setSize] = useState({ width: 0, height: 0 });
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => {
      const { width, height } = entry!.contentRect;
      setSize({ width: Math.floor(width), height: Math.floor(height) });
    });
    observer.observe(ref.current!);
    return () => observer.disconnect();
  }, []);
  return { ref, ...size };
}
