/** Gives the property tests a fixed seed, so that they cannot fail by chance. `npm run soak -- properties` varies it. */
import fc from 'fast-check';

export const testSeed = Number(process.env.SKEP_TEST_SEED ?? 1);

fc.configureGlobal({ seed: testSeed });
