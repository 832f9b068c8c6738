/** All builds of a process share one esbuild child process. Stopping it leaves the running builds hanging. */

let runningBuilds = 0;

/** Runs `build`, which may use esbuild. Stops esbuild after the last build, so that it does not hold memory. */
export async function sharingEsbuild<T>(build: () => Promise<T>): Promise<T> {
  runningBuilds++;
  try {
    return await build();
  } finally {
    // The container image has no esbuild.
    const esbuild = await import('esbuild').catch(() => undefined);
    if (--runningBuilds === 0) await esbuild?.stop();
  }
}
