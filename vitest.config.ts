import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { needTags } from './test/setup/needs.ts';
import { ByRecordedTime } from './test/setup/sequencer.ts';

const testsIn = (folders: string) => `{${folders}}/**/*.test.ts`;
const cores = availableParallelism();
export const notSources = ['**/node_modules/**', '**/dist/**'];

/** The projects besides `unit`, which has all other tests. CONTRIBUTING.md says what each one needs. */
export const projects = {
  smoke: ['test/smoke/*.test.ts'],
  system: [
    testsIn('test/api,test/aws,test/conformance,test/cli,test/containers'),
    testsIn('test/dashboard,test/engine,test/kernel,test/packages,test/server'),
    testsIn('test/bug-search/decoder-fuzzing,test/bug-search/process-faults,tools/aws-local'),
  ],
  interop: ['test/interop/**/*.test.ts'],
  kubernetes: ['test/kubernetes/!(drain).test.ts'],
  // A drain would evict the pods of other tests, and each project runs alone.
  drain: ['test/kubernetes/drain.test.ts'],
  simulation: [
    testsIn('sim,test/simulation,test/verdicts,test/bug-search/control-api-model'),
    testsIn('test/bug-search/index-replication,test/bug-search/simulated-faults'),
    '**/*.properties.test.ts',
  ],
};

/** The time of a simulation is virtual, so this timeout only ends a test that hangs. Do not set shorter ones. */
const SIMULATION_MS = 1_800_000;

export default defineConfig({
  test: {
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['**/*.test.ts'],
          exclude: Object.values(projects).flat(),
          // Many unit tests wait for sockets and timers, so it helps to have more workers than cores.
          maxWorkers: 4,
          // These workers share the cores with each other and with the installations of `.ci/run`.
          testTimeout: 300_000,
          // Validating a template takes longer than creating it. One test in infra/lib/cluster.test.ts validates.
          env: { CDK_VALIDATION: 'false' },
        },
      },
      ...Object.entries(projects).map(([name, include], index) => ({
        extends: true as const,
        test: {
          name,
          include,
          // These are only upper limits. `test/setup/core-queue.ts` decides how many files run at once.
          maxWorkers: name === 'simulation' ? cores : 3 * cores,
          env: { SKEP_TEST_QUEUE: '1' },
          sequence: { groupOrder: index + 1 },
          ...(name === 'simulation' && { testTimeout: SIMULATION_MS, hookTimeout: SIMULATION_MS }),
        },
      })),
    ],
    exclude: notSources,
    tags: [
      {
        name: 'slow',
        description: '`npm test` leaves out these unit tests. `.ci/run full` runs them.',
        timeout: SIMULATION_MS,
      },
      ...needTags,
    ],
    sequence: { sequencer: ByRecordedTime },
    // Build once, before parallel tests start `skep`.
    globalSetup: ['test/setup/build.ts', 'test/setup/shared-folders.ts'],
    setupFiles: [
      'test/setup/share-cores.ts',
      'test/setup/compare-bytes.ts',
      'test/setup/seed.ts',
      'test/setup/skip-unmet-needs.ts',
    ],
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // The default of one second is too short for a busy machine.
    expect: { poll: { timeout: 20_000 } },
    // Sharing loaded modules between test files saves about 90 seconds. It makes vi.mock depend on the order
    // of the files, so use vi.spyOn instead.
    isolate: false,
    // Child processes inherit these: no test contacts a public host, a test's terminal gets links as a person's does,
    // and Node compiles each module only once.
    env: {
      SKEP_OFFLINE: '1',
      CI: 'false',
      NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compiled'),
    },
    coverage: {
      include: ['*/{src,lib,app}/**/*.{ts,tsx}'],
      exclude: ['**/{testing,fixtures,compliance}/**', '**/*-compliance.ts'],
      reporter: ['text-summary', 'html'],
    },
  },
});
