/** Builds the programs once before all tests, so that no test has to wait for the build. */
import { currentBuild } from '../../../scripts/current-build.ts';

export default async function setUp(): Promise<void> {
  await currentBuild();
}
