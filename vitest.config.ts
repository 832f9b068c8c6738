import { join } from 'node:path';
import { defineConfig } from 'vitest/config';

/** CI sets it. Long tests run too, and a missing program makes its tests fail instead of being skipped. */
const runsAll = process.env.SKEP_TEST_ALL === '1';

export default defineConfig({
  test: {
    include: ['**/*.test.ts'],
    // Long tests search deeper for faults that the others mostly find as well.
    exclude: ['**/node_modules/**', '**/dist/**', ...(runsAll ? [] : ['**/*.long.test.ts'])],
    // Builds what `skep` runs from, before many processes want it at once.
    globalSetup: 'cli/src/testing/bundle.ts',
    setupFiles: 'test/compare-bytes.ts',
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // Many quick tests wait for processes and timers, so there may be more at a time than processors.
    maxWorkers: runsAll ? 2 : 4,
    // A worker runs many files, one after the other. To load their modules only once saves a minute and a half.
    isolate: false,
    // Child processes inherit both: no test contacts a public host, and Node compiles each module only once.
    env: { SKEP_OFFLINE: '1', NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compiled') },
  },
});
