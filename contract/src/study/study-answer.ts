/** The results of a study in the form that the dashboard draws, and the scenarios that a user can start. */
import * as z from 'zod';
import { ExpectationOutcome, Verdict } from './bundle.ts';

export const StudyAnswer = z
  .object({
    question: z.string(),
    verdict: Verdict,
    headline: z.string().describe('The verdict with its reason, such as "All 30 runs passed."'),
    sentence: z.string().describe('The answer to the question, in numbers.'),
    warnings: z.array(z.string()).describe('Empty until the study has ended.'),
    expectations: z.array(ExpectationOutcome),
    scenario: z.string().describe('The text of the scenario file. Empty for viewers.'),
    command: z.string().describe('The command that runs the study again.'),
    metrics: z
      .array(
        z.object({
          name: z.string(),
          label: z.string(),
          limit: z.number().optional().describe('The limit for each run, if all variants have the same.'),
        }),
      )
      .describe('The metrics that answer the question, most important first.'),
    downloadLimitMs: z.number().optional().describe('The time within which all downloads must finish.'),
    variants: z.array(
      z.object({
        name: z.string(),
        estimates: z
          .record(z.string(), z.object({ median: z.string(), difference: z.string().optional() }))
          .describe('By metric, as text with 95 % intervals. The difference is from the first variant.'),
        curve: z
          .array(z.object({ share: z.number(), ms: z.number(), lowMs: z.number(), highMs: z.number() }))
          .describe(
            'The median time to finish each share of the downloads, with the range of 8 in 10 runs. It ' +
              'ends at the last share that most runs reached.',
          ),
        runs: z.array(
          z.object({
            id: z.string(),
            seed: z.string(),
            verdict: Verdict,
            values: z.record(z.string(), z.number()).describe('By metric. An unfinished value is absent.'),
          }),
        ),
      }),
    ),
  })
  .meta({ id: 'StudyAnswer' });
export type StudyAnswer = z.infer<typeof StudyAnswer>;

export const ScenarioView = z
  .object({
    name: z.string(),
    question: z.string(),
    text: z.string().describe('The scenario file.'),
    runs: z.int().describe('Number of runs of the whole study.'),
    runners: z.array(z.string()).describe('The runners of this control API that can perform it.'),
  })
  .meta({ id: 'ShippedScenario' });
export type ScenarioView = z.infer<typeof ScenarioView>;
