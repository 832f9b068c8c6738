/** Strategies: TypeScript files of the user's that replace decisions of the engine. */
import * as z from 'zod';
import { Script } from './script.ts';

export const strategyLimits = {
  /** Max real time of one call. */
  callMs: 10_000,
  /** Max number of metrics that one peer records. */
  metrics: 20,
  failureLength: 400,
  /** Max length of a value that is a text, such as a hash. */
  textLength: 128,
} as const;

export const StrategyFile = z
  .string()
  .max(200)
  .regex(/^.+\.ts$/, 'Write the path of a file whose name ends in .ts. For textbook, set cluster.strategy.');

export const StrategyParams = z.record(
  z.string().max(60),
  z.union([z.number(), z.boolean(), z.string().max(1_000)]),
);

export const Sources = z.record(StrategyFile, Script.shape.source.describe('The text of the file.'));

/** The strategy of one peer. */
export const StrategyConfig = z.strictObject({
  file: StrategyFile,
  source: z.string(),
  params: StrategyParams,
});
export type StrategyConfig = z.infer<typeof StrategyConfig>;

export const OwnMetricName = z.string().regex(/^[a-z]\w{0,39}$/);
export const OwnValue = z.union([z.number(), z.string().max(strategyLimits.textLength)]);
export type OwnValue = z.infer<typeof OwnValue>;

/** Bounds of a group's metric. Its nodes report each value that crosses one as an event, so no report hides it. */
export const Watches = z
  .array(
    z.strictObject({
      group: z.string().max(30).describe('The group whose nodes watch.'),
      name: OwnMetricName.describe('The name of the metric.'),
      atLeast: z.number().optional().describe('The lower bound.'),
      atMost: z.number().optional().describe('The upper bound.'),
    }),
  )
  .max(200);
export type Watches = z.infer<typeof Watches>;

export const OwnMetrics = z
  .record(OwnMetricName, OwnValue)
  .refine((metrics) => Object.keys(metrics).length <= strategyLimits.metrics, 'too many metrics');

export const StrategyStatus = z
  .object({
    metrics: OwnMetrics.describe('The latest value of each metric that the strategy has recorded.'),
    failure: z
      .string()
      .max(strategyLimits.failureLength)
      .optional()
      .describe("Why the strategy stopped. The node then uses Skep's defaults."),
  })
  .meta({ id: 'StrategyStatus' });
export type StrategyStatus = z.infer<typeof StrategyStatus>;
