import * as z from 'zod';

/** The command line checks the name against its registry of runners. */
export const RunnerName = z.string().regex(/^[a-z][a-z0-9-]{0,31}$/, 'the name of a runner, such as sim');
export type RunnerName = z.infer<typeof RunnerName>;
