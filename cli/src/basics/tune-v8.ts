/** Settings of V8 for the commands that transfer files. `npm run bench -- swarm` shows their effect. */

const MAX_YOUNG_BYTES = 8 * 2 ** 20;

/** Call this after the start, because V8 ignores cached code once a flag has changed. */
export function tuneV8(): void {
  const { getHeapSpaceStatistics, setFlagsFromString } = process.getBuiltinModule('node:v8');
  // Optimise only the code that runs for each block. For other code, compiling costs more than it saves.
  setFlagsFromString('--invocation-count-for-maglev=3000 --invocation-count-for-turbofan=30000');
  // A long transfer would grow the young generation to over 100 MB. Node accepts a maximum only on its command
  // line, so stop the growth once it has reached ours.
  const observer = new PerformanceObserver(() => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
    if (young !== undefined && young.space_size < MAX_YOUNG_BYTES) return;
    setFlagsFromString('--semi-space-growth-factor=1');
    observer.disconnect();
  });
  observer.observe({ type: 'gc' });
}
