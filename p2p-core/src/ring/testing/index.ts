/** A simulated ring for benchmarks and soak tests in other packages. */
export { type FalseVerdicts, falseVerdicts, type LongRunOptions } from './long-run.ts';
