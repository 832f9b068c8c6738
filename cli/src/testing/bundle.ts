/** Builds the CLI bundle once before all tests, so that no test has to wait for the build. */
import { bundledCommandLine } from '../bundle.ts';

export default async function setUp(): Promise<void> {
  await bundledCommandLine();
}
