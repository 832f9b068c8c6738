import { join } from 'node:path';
import { defineConfig } from 'vitest/config';

/** Set in CI. Enables the long tests, and makes tests fail instead of skip when a program is missing. */
const runsAll = process.env.SKEP_TEST_ALL === '1';

export default defineConfig({
  test: {
    include: ['**/*.test.ts'],
    // The quick tests find most of the bugs that the long tests find.
    exclude: ['**/node_modules/**', '**/dist/**', ...(runsAll ? [] : ['**/*.long.test.ts'])],
    // Build the CLI bundle once, before parallel tests start `skep`.
    globalSetup: 'cli/src/testing/bundle.ts',
    setupFiles: 'test/compare-bytes.ts',
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // Many quick tests wait for processes and timers, so it helps to have more workers than CPUs.
    maxWorkers: runsAll ? 2 : 4,
    // Sharing loaded modules between test files saves about 90 seconds.
    isolate: false,
    // Child processes inherit both: no test contacts a public host, and Node compiles each module only once.
    env: { SKEP_OFFLINE: '1', NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compiled') },
  },
});
